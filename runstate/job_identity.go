package runstate

// JobIdentity tells a job from others with the same name or source. Plans and manifests record it.
type JobIdentity struct {
	// Variables holds the user-defined variables that the job uses, except in credentials. A value
	// that appears in no path, table name or column is stored as a short digest.
	Variables     map[string]string `json:"variables,omitempty"`
	Filter        string            `json:"filter,omitempty"` // digest of the where condition
	Part          string            `json:"part,omitempty"`   // digest of the sheet or JSON path, if the job names one
	GeneratedName bool              `json:"generated_name,omitempty"`
}
