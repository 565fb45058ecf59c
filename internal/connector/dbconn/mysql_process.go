package dbconn

// MySQLProcess is a row of SHOW PROCESSLIST. Do not read information_schema.PROCESSLIST instead: on MySQL 9,
// that fails while the statement of any visible session has binary data or a character outside utf8mb3.
type MySQLProcess struct {
	ID, Time                   int64
	User, Command, State, Info string
}
