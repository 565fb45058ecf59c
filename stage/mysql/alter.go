package mysql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	maxPrecision, maxScale = 65, 30 // digits of a DECIMAL, in total and after the point
	maxChar                = 255    // characters of a CHAR
	maxVarchar             = 4096   // longer text is stored outside the row, which has 64 KiB for all columns

	// The server's error numbers for a lock that another transaction holds.
	lockWaitTimeout = 1205
	deadlock        = 1213
)

// foreignKeyErrors are the numbers of the errors that mean that a foreign key prevents a change.
var foreignKeyErrors = []uint16{1005, 1025, 1553, 1829, 1832, 1833, 3780}

// indexErrors are the numbers of the errors that mean that an index cannot include a column's new
// type.
var indexErrors = []uint16{1071, 1089, 1170, 1283, 3152}

// tables implements stage.Tables: it reads and changes table definitions without an open sink.
type tables struct{ shared *pools }

var _ sqlsink.MirrorTables = tables{}

// Describe returns the table's columns in order, or nil if the table does not exist.
func (t tables) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	d, err := t.Definition(ctx, at)
	return d.Columns, err
}

// Definition implements features.Redefiner. It describes the table, and how each column compares
// with the column that a new table would have.
func (t tables) Definition(ctx context.Context, at stage.Place) (d features.Definition, err error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return d, err
	}
	defer s.Close()

	found, err := s.describe(ctx, commentQuery)
	all := found.columns
	d.Created = found.created

	// Only a VARCHAR or VARBINARY outside the primary key can have the type that wantedType chooses
	// for an indexed string, so tables without one skip the query.
	dependsOnIndex := func(c *column) bool { return !c.primary && strings.HasPrefix(c.base, "var") }
	if slices.ContainsFunc(all, dependsOnIndex) {
		err = cmp.Or(err, s.findIndexes(ctx, all))
	}
	if err != nil {
		return d, err
	}

	// A table with a surrogate counts as having no key, so that it can get the source's.
	surrogate, err := replaceableSurrogate(ctx, s, all)
	d.Collations = map[string]string{}
	for _, c := range all {
		d.Collations[c.name] = c.collation
		described := c.describe()
		described.MaxLength = c.maxKeyLength(all)
		described.Key = c.primary && c != surrogate
		d.Columns = append(d.Columns, described)
	}
	d.Columns = alter.Public(d.Columns)
	d.Inferred = inferredNames(all)
	d.Key = s.CreatedKey()
	d.NotNull = s.NotNull
	d.Fit = func(i int, c columnar.Column) features.Fit {
		return all[i].fit(s.wantedType(all[i], c, d.Key))
	}
	return d, err
}

// createdClause ends the definition of a table that a job creates.
const createdClause = " COMMENT '" + features.CreatedComment + "'"

// inferredClause ends the definition of a column whose type was inferred.
const inferredClause = " COMMENT '" + features.InferredComment + "'"

// inferredNames returns the names of the columns whose comment says that their type was inferred
// from text.
func inferredNames(columns []*column) (names []string) {
	for _, c := range columns {
		if c.inferred {
			names = append(names, c.name)
		}
	}
	return names
}

// Alter adds, widens and relaxes columns, and returns the statements that do so. With dryRun it
// only returns them.
func (t tables) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, dryRun bool) (statements []string, err error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return nil, err
	}
	defer s.Close()

	statements, err = s.alterSQL(ctx, changes)
	if err != nil || dryRun || statements == nil {
		return statements, err
	}

	// Each attempt builds the statements again, because another run may have altered the table.
	err = s.whileAltering(ctx, func(conn *sql.Conn) (err error) {
		statements, err = s.alter(ctx, conn, changes)
		return err
	})
	return statements, err
}

// whileAltering repeats attempt for as long as it returns stage.ErrBusy, up to lock_timeout. The
// connection that it passes waits only briefly for locks, because readers queue behind a waiting
// ALTER TABLE. Other tables wait for their turn.
func (s *store) whileAltering(ctx context.Context, attempt func(*sql.Conn) error) error {
	defer s.altering.Lock(ctx)()

	conn, err := s.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer s.restoreSession(ctx, conn)

	if _, err := conn.ExecContext(ctx, "SET lock_wait_timeout = 1, wait_timeout = 60"); err != nil {
		return dbconn.Classify(err)
	}

	err = alter.LockPolicy(ctx, s.lockTimeout).Do(ctx, func() error { return attempt(conn) })
	if errors.Is(err, stage.ErrBusy) {
		err = advice.Errorf("alter table %s: %w; %s", s.name, err, upsert.LockAdvice(backendName))
	}
	return err
}

// restoreSession returns the connection of whileAltering to the pool, so that the next table needs no
// login. If its settings and named locks cannot be undone, it closes the connection, which discards them.
func (p *pool) restoreSession(ctx context.Context, conn *sql.Conn) {
	if _, err := conn.ExecContext(ctx, "SET "+p.key.timeouts()+"; DO RELEASE_ALL_LOCKS()"); err != nil {
		discard(conn)
		return
	}
	_ = conn.Close() // it only returns the connection
}

// alter makes the changes that the table still needs, and returns the statements that it ran. It
// takes a named lock first, so that it cannot narrow a column that another run has just widened.
func (s *store) alter(ctx context.Context, conn *sql.Conn, changes []stage.ColumnChange) ([]string, error) {
	var locked sql.NullBool
	name := fmt.Sprintf("clinkctl:%.16x", sha256.Sum256([]byte(strings.ToLower(s.name))))
	if err := conn.QueryRowContext(ctx, "SELECT GET_LOCK(?, 1)", name).Scan(&locked); err != nil {
		return nil, dbconn.Classify(err)
	}

	statements, err := s.alterSQL(ctx, changes)
	if err != nil || statements == nil {
		return nil, err
	}

	// Failing to get the lock matters only if there is something left to change.
	if !locked.Bool {
		return nil, stage.ErrBusy
	}

	if err := s.execAlter(ctx, conn, statements); err != nil {
		return nil, err
	}
	return statements, nil
}

// execAlter runs the single statement in statements, an ALTER TABLE or a CREATE INDEX. It
// returns stage.ErrBusy if the table is locked, and adds advice to the errors that a user must fix.
func (s *store) execAlter(ctx context.Context, conn *sql.Conn, statements []string) error {
	err := execSingle(ctx, conn, statements[0])

	switch number := errorNumber(err); {
	case s.IsBusy(err):
		return stage.ErrBusy
	case slices.Contains(foreignKeyErrors, number):
		return alter.InUse(s.name, err, statements)
	case slices.Contains(indexErrors, number):
		return alter.Misfit(s.name, err, statements)
	case slices.Contains(needsPrimaryKey, number): // the table is older than that rule
		return stage.Refuse(fmt.Errorf("alter table %s: %w; give it an invisible key: ALTER TABLE %[1]s %[3]s;", s.name, err, addSurrogate))
	case isRefusal(err):
		return alter.Denied(s.name, err, statements)
	case err != nil:
		return fmt.Errorf("alter table %s: %w", s.name, err)
	}
	return nil
}

// alterSQL reads the table's definition, and returns the ALTER TABLE statement for the changes that
// it still needs, or nil if it needs none.
func (s *store) alterSQL(ctx context.Context, changes []stage.ColumnChange) ([]string, error) {
	all, created, err := s.readDefinition(ctx)
	if err != nil {
		return nil, err
	}

	t := s.alterable(all)
	t.Add = func(to stage.ColumnChange) (string, error) { return s.addColumn(ctx, to) }
	t.Widen = func(i int, to stage.ColumnChange) (string, error) { return s.widen(all, all[i], to, created) }
	t.Relax = func(i int) (string, error) { return all[i].relax(created) }

	clauses, err := t.Clauses(changes)
	return alter.Statement(s.name, clauses), err
}

// alterable describes the table to package alter, which decides what has to change.
func (s *store) alterable(all []*column) alter.Table {
	t := alter.Table{Name: s.name, Stored: storedType, Inferred: inferredNames(all)}
	for _, c := range all {
		t.Columns = append(t.Columns, c.capacity())
	}
	return t
}

// integerKinds maps an integer's width in bits to the kinds that hold its values.
var integerKinds = map[int]struct{ signed, unsigned columnar.Kind }{
	8: {columnar.Int8, columnar.Uint8}, 16: {columnar.Int16, columnar.Uint16}, 24: {columnar.Int32, columnar.Uint32},
	32: {columnar.Int32, columnar.Uint32}, 64: {columnar.Int64, columnar.Uint64},
}

// integerKind returns the kind that has the given width, and is unsigned if the column is.
func (c *column) integerKind(bits int) columnar.Kind {
	if c.kind == columnar.Uint64 {
		return integerKinds[bits].unsigned
	}
	return integerKinds[bits].signed
}

// describe returns the column in the form that all connectors share. The type's kind is 0 if no
// columnar type is equivalent.
func (c *column) describe() stage.TableColumn {
	defaultsToFirstLabel := c.notNull && c.base == "enum"
	d := stage.TableColumn{
		Name:     c.name,
		Declared: c.declared,
		Type:     columnar.Type{Kind: c.kind},
		Nullable: !c.notNull,
		Key:      c.primary,
		Family:   c.base,
		Default:  c.autoIncrement || c.generated || c.hasDefault || defaultsToFirstLabel,
	}

	isOpaque := c.kind == columnar.String && c.charset == "" // such as a spatial type
	switch {
	case c.base == "timestamp":
		d.Family = "datetime"
	case c.base == "bit" || c.base == "year" || isOpaque:
		d.Type.Kind = 0
	case c.declared == "tinyint(1)":
		d.Type.Kind = columnar.Bool
	case integerBits[c.base] > 0:
		d.Type.Kind = c.integerKind(c.precision)
	case c.kind == columnar.Decimal:
		d.Type.Precision, d.Type.Scale = c.precision, c.scale
	case c.kind == columnar.String && c.labels == nil && c.base != "longtext":
		d.Length = c.length
	}
	return d
}

// maxKeyLength returns the characters that a string column of the primary key can have beside the key's
// other columns, which are among all. It returns 0 for any other column.
func (c *column) maxKeyLength(all []*column) int {
	const fixedCharacters = 8 // the room of any number or time, in characters of four bytes
	if !c.primary || c.charset != "utf8mb4" {
		return 0
	}

	room := maxKeyCharacters
	for _, other := range all {
		if other.primary && other != c {
			room -= max(other.length, fixedCharacters)
		}
	}
	return max(room, c.length)
}

// capacity describes the column by a type whose values all fit into it, to decide whether it must
// be widened. For example, describe calls a MEDIUMINT an int32, but only an int16 always fits.
func (c *column) capacity() stage.TableColumn {
	d := c.describe()
	switch {
	case d.Type.Kind == columnar.Bool:
		d.Type.Kind = columnar.Int8
	case c.base == "mediumint":
		d.Type.Kind = c.integerKind(16)
	case strings.HasSuffix(c.base, "text"): // its limit is in bytes, and a character takes up to four
		d.Length /= 4
	}
	return d
}

// storedType turns a boolean into an int8 and removes the time zone from a timestamp, because the
// server has no booleans, and a DATETIME has no time zone. It leaves other types unchanged.
func storedType(t columnar.Type) columnar.Type {
	switch t.Kind.Micros() {
	case columnar.Bool:
		t.Kind = columnar.Int8
	case columnar.TimestampTZ:
		t.Kind = columnar.Timestamp
	}
	return t
}

// changedType returns the SQL type of an added or widened column.
func changedType(to stage.ColumnChange) (string, error) {
	if to.Type.Precision > maxPrecision || to.Type.Scale > maxScale {
		return "", fmt.Errorf("a decimal has at most %d digits, %d of them after the point", maxPrecision, maxScale)
	}
	if to.Type.Kind == columnar.String && to.Length > 0 && to.Length <= maxVarchar {
		return fmt.Sprintf("varchar(%d)", to.Length), nil
	}
	return sqlType(to.Type), nil
}

// addColumn returns an ADD COLUMN clause. A column from a MySQL or MariaDB source keeps its own
// type if the server supports it.
func (s *store) addColumn(ctx context.Context, to stage.ColumnChange) (string, error) {
	if native := s.nativeType(to.Native); native.base != "" {
		definition, err := s.definitionOf(ctx, native)
		return "ADD COLUMN " + quoteName(to.Name) + " " + definition, err
	}

	definition, err := changedType(to)
	if to.Type.Kind == columnar.String { // the table's default character set may lack some characters
		definition += " CHARACTER SET utf8mb4"
	}
	if to.Native == features.InferredOrigin {
		definition += inferredClause
	}
	return "ADD COLUMN " + quoteName(to.Name) + " " + definition, err
}

// widen returns the MODIFY clause that widens c, which is one of all the table's columns. A column
// that becomes text gets the type that it would have in a new table. created is the output of SHOW
// CREATE TABLE.
func (s *store) widen(all []*column, c *column, to stage.ColumnChange, created string) (string, error) {
	attributes, found := c.attributes(created)
	if !found || to.Type.Kind != columnar.String || c.kind == columnar.String {
		return c.widen(to, created)
	}

	definition := sqlType(to.Type) + " CHARACTER SET utf8mb4"
	if c.primary {
		key := slices.DeleteFunc(slices.Clone(all), func(c *column) bool { return !c.primary })
		definition = s.keyType(to.Type, len(key))
	}
	return "MODIFY COLUMN " + quoteName(c.name) + " " + definition + attributes, nil
}

// widen returns the MODIFY clause that gives the column a wider type, or an error that says why it
// cannot have one. MODIFY replaces the whole definition, so everything but the type is copied from
// created, the output of SHOW CREATE TABLE.
func (c *column) widen(to stage.ColumnChange, created string) (string, error) {
	// The new type was derived from capacity, which understates the values that a MEDIUMINT has.
	if c.base == "mediumint" {
		to.Type, _ = widen.Number(to.Type, c.describe().Type)
	}

	definition, err := changedType(to)
	attributes, found := c.attributes(created)
	switch {
	case !found:
		err = errors.New("SHOW CREATE TABLE does not have its definition")
	case strings.Contains(c.declared, "zerofill"):
		err = errors.New("the padding of its values would change")
	case c.kind == columnar.Float32 && c.primary:
		err = errors.New("keys such as 0.1 would no longer match their rows")
	case c.base == "char" && to.Length <= maxChar:
		definition = fmt.Sprintf("char(%d)", to.Length)
	case strings.HasSuffix(c.base, "text"):
		definition = "longtext"
	case integerBits[c.base] == 0 && strings.Contains(c.declared, "unsigned"):
		definition += " unsigned"
	}
	return "MODIFY COLUMN " + quoteName(c.name) + " " + definition + attributes, err
}

// relax returns a MODIFY clause that keeps all of the column's definition but NOT NULL. created is
// the output of SHOW CREATE TABLE.
func (c *column) relax(created string) (string, error) {
	attributes, _ := c.attributes(created)
	before, after, found := strings.Cut(attributes, " NOT NULL") // the first match precedes any default or comment
	if !found {
		return "", errors.New("SHOW CREATE TABLE does not have its definition")
	}
	return "MODIFY COLUMN " + quoteName(c.name) + " " + c.declared + before + " NULL" + after, nil
}

// attributes returns what follows the column's type in created, the output of SHOW CREATE TABLE. An
// example is " NOT NULL DEFAULT '0'".
func (c *column) attributes(created string) (_ string, found bool) {
	_, rest, found := strings.Cut(created, "\n  "+quoteName(c.name)+" "+c.declared)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSuffix(line, ","), found
}
