package format

// WireRows are rows in the binary form in which a PostgreSQL server has sent them. Each value follows
// its length, which is a big-endian 32-bit integer, and -1 for NULL.
type WireRows struct {
	Types  []string // of the columns, by their names in pg_type
	Data   []byte
	Starts []uint32 // where each row begins; it ends where the next one does, or with Data
}

// Relay is a Part that may take rows without their being decoded.
type Relay interface {
	// Relay adds the rows just as Encode would add a batch of them, and keeps nothing. If it cannot, it
	// adds none and reports false.
	Relay(rows WireRows) bool
}
