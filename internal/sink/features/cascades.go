package features

// The sink setting on_cascade, and its value that lets a load change the rows of other tables.
const (
	OnCascade    = "on_cascade"
	AllowCascade = "allow"
)
