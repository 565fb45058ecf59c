package cause

// These reasons of a format.DataError show that its Value is not simply one of its Column.
const (
	UndeclaredKey = "is an undeclared key"       // it is the name of a JSON key
	FieldTooLong  = "starts a field longer than" // it may be the rest of a line; the limit follows
)
