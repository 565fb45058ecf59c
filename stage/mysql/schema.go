package mysql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// packetOverhead is the allowance, in bytes, for everything in a request but its values.
const packetOverhead = 64 << 10

// column is a column of the destination table.
type column struct {
	name               string
	base               string         // the type's name, such as "varchar"
	declared           string         // the full type, such as "varchar(20)"
	charset, collation string         // "" unless the column has text
	kind               columnar.Kind  // selects the encoding; Int64 or Uint64 for every integer
	length             int            // a string's limit: characters for CHAR and VARCHAR, otherwise bytes
	precision, scale   int            // precision is in bits for integers
	labels             []string       // the labels of an ENUM or SET
	zone               *time.Location // the session's time zone; nil for UTC
	serverZone         string         // set if a time without an offset is ambiguous; see reviewZone

	notNull, hasDefault, autoIncrement, generated, primary, invisible bool

	hasSequence bool // its default takes a number from a sequence
	inferred    bool // the type was inferred from text; see features.InferredComment
	indexWidth  int  // the number of columns in the widest index on its whole value; see findIndexes

	// Layout sets these fields from the source column.
	fromMySQL   bool // the values come from another MySQL or MariaDB server
	ownType     bool // the source column has exactly this type
	fromDecimal bool // the values arrive as strings, but are decimals at the source
	fromEnum    bool // the source column is an ENUM, with any labels
	signedZero  bool // a float keeps -0
}

// integer parses a number from a query result or a type. It returns 0 for text that is not a
// number.
func integer(text string) int {
	n, _ := strconv.Atoi(text) // NULL is 0
	return n
}

var (
	// quotedLabel matches each label in the declared type of an ENUM or SET.
	quotedLabel   = regexp.MustCompile(`'((?:[^']|'')*)'`)
	unescapeLabel = strings.NewReplacer("''", "'", `\\`, `\`, `\0`, "\x00", `\n`, "\n", `\r`, "\r")
)

// columnRow is the catalog's description of a column.
type columnRow struct {
	ColumnName, DataType, ColumnType string
	CharacterSetName, CollationName  string
	CharacterMaximumLength           int64
	NumericPrecision, Scale          int
	IsNullable, HasDefault           bool
	HasSequence                      bool
	Extra, GenerationExpression      string
	ColumnKey, ColumnComment         string
}

// decodeColumns interprets the catalog's rows. checks has the clauses of the table's CHECK constraints.
func (s *store) decodeColumns(rows []columnRow, checks []string) (columns []*column) {
	for _, row := range rows {
		c := &column{
			name:          row.ColumnName,
			base:          row.DataType,
			declared:      row.ColumnType,
			charset:       row.CharacterSetName,
			collation:     row.CollationName,
			kind:          cmp.Or(kinds[row.DataType], columnar.String),
			length:        int(min(row.CharacterMaximumLength, math.MaxInt)),
			precision:     cmp.Or(integerBits[row.DataType], row.NumericPrecision),
			scale:         row.Scale,
			notNull:       !row.IsNullable,
			hasDefault:    row.HasDefault,
			hasSequence:   row.HasSequence,
			autoIncrement: strings.Contains(row.Extra, "auto_increment"),
			invisible:     strings.Contains(row.Extra, "INVISIBLE"),
			generated:     row.GenerationExpression != "",
			primary:       row.ColumnKey == "PRI",
			zone:          s.zone,
			inferred:      strings.Contains(row.ColumnComment, features.InferredComment),
		}

		switch {
		case integerBits[c.base] > 0 && strings.Contains(c.declared, "unsigned"):
			c.kind = columnar.Uint64
		case integerBits[c.base] > 0:
			c.kind = columnar.Int64
		case slices.Contains(checks, "json_valid("+quoteName(c.name)+")"):
			c.kind = columnar.JSON
		}

		for _, m := range quotedLabel.FindAllStringSubmatch(c.declared, -1) {
			c.labels = append(c.labels, unescapeLabel.Replace(m[1]))
		}
		columns = append(columns, c)
	}
	return columns
}

// missing returns the error for a table that the catalog does not show.
func (s *store) missing() error {
	return stage.Refuse(cause.MissingTable.Mark(advice.Errorf("table %s does not exist, or the user has no privileges on it; create it, or use %s", s.name, advice.Flags("--create-table"))))
}

// match returns, for each source column, the one of all the table's columns that receives it.
func (s *store) match(all []*column, source []columnar.Column) ([]*column, error) {
	if all == nil {
		return nil, s.missing()
	}
	return upsert.Match(s.name, all, func(c *column) string { return c.name }, source)
}

// sourceColumns implements stage.Backend.Columns. It overwrites the types that were inferred for a
// text source with those that suit the table's columns. It returns nil if the table does not exist.
func (shared *pools) sourceColumns(ctx context.Context, at stage.Place, inferred []columnar.Column) ([]columnar.Column, error) {
	s, err := connect(ctx, shared, at)
	if err != nil {
		return nil, err
	}
	defer s.Close()

	all, err := s.columns(ctx)
	if err != nil || all == nil {
		return nil, err
	}

	if len(inferred) == 0 && s.Mode == "replace" { // an empty source can still replace the table's rows
		for _, c := range all {
			inferred = append(inferred, columnar.Column{Name: c.name})
		}
	}

	matched, err := s.match(all, inferred)
	for i, c := range matched {
		inferred[i] = columnar.Column{Name: inferred[i].Name, Type: c.sourceType(inferred[i].Type)}
	}
	return inferred, err
}

// columnType returns the type of a column of a new table, given the names of its key columns. It
// prefers the source's own MySQL type, and otherwise derives one from the columnar type.
func (s *store) columnType(c columnar.Column, key []string) nativeType {
	if slices.Contains(key, c.Name) {
		return cmp.Or(s.nativeKeyType(c, len(key)), parseType(s.keyType(c.Type, len(key))))
	}
	return cmp.Or(s.nativeType(c.Native), parseType(sqlType(c.Type)))
}

// createTable builds the CREATE TABLE statement for a source and passes it to run, which either
// executes it or only checks it.
func (s *store) createTable(ctx context.Context, source upsert.Source, run func(context.Context, string) error) error {
	if err := s.checkNoSimilarTable(ctx); err != nil {
		return err
	}

	key := s.CreatedKey()
	types := make([]nativeType, len(source.Columns))
	for i, c := range source.Columns {
		types[i] = s.columnType(c, key)
	}
	definitions, err := s.definitionsOf(ctx, types)
	if err != nil {
		return err
	}

	for i, c := range source.Columns {
		definition := definitions[i]
		if s.IsRequired(c) {
			definition += " NOT NULL"
		}
		if c.Inferred {
			definition += inferredClause
		}
		definitions[i] = quoteName(c.Name) + " " + definition
	}

	if len(key) > 0 {
		definitions = append(definitions, "PRIMARY KEY ("+nameList(key)+")")
	} else {
		policy, err := readKeyPolicy(ctx, s)
		if err != nil {
			return err
		}
		if policy.required && !policy.generated {
			definitions = append(definitions, surrogateColumn)
		}
	}
	return run(ctx, "CREATE TABLE IF NOT EXISTS "+s.name+" ("+strings.Join(definitions, ", ")+") ENGINE = InnoDB CHARACTER SET utf8mb4"+createdClause)
}

// Layout implements upsert.Store. It maps the source's columns to the table's, and refuses a table
// that cannot take the rows. With create, it first creates a missing table. It leaves its warnings
// in s.lostScales.
func (s *store) Layout(ctx context.Context, source upsert.Source, create bool) (upsert.Layout, error) {
	l, err := s.layout(ctx, source, create)
	return l, s.ExplainBusy(err)
}

// layout does the work of Layout.
func (s *store) layout(ctx context.Context, source upsert.Source, create bool) (l upsert.Layout, err error) {
	parts := []catalogQuery{engineQuery, uniqueQuery, triggersQuery}
	d, err := s.describe(ctx, parts...)
	if err == nil && d.columns == nil && create {
		err = s.createTable(ctx, source, s.exec)
		if slices.Contains(tooWide, errorNumber(err)) {
			err = s.createTable(ctx, withoutLengths(source), s.exec)
		}
		if isRefusal(err) {
			err = stage.Refuse(err)
		}
		if err != nil {
			return l, dbconn.Classify(fmt.Errorf("create table %s: %w", s.name, err))
		}

		s.lostScales = s.scaleWarning(source.Columns)
		d, err = s.describe(ctx, parts...)
	}
	if err == nil && d.columns == nil {
		err = s.checkHidden(ctx)
	}
	if err != nil {
		return l, err
	}

	all := d.columns
	matched, err := s.match(all, source.Columns)
	if err != nil {
		return l, err
	}
	err = s.reviewZone(ctx, source.Columns, matched)
	if err == nil && s.Mode == "replace" {
		_, err = s.checkRemoval(ctx)
	}
	if err != nil {
		return l, err
	}

	// A BEFORE INSERT trigger may supply the value of any NOT NULL column.
	mayBeSupplied := slices.ContainsFunc(d.triggers, func(t trigger) bool { return t.BeforeInsert })

	// Make a field of each column that the source writes, and list the required columns that it
	// omits.
	fields := make([]upsert.Field, len(matched))
	var omitted []string
	for _, c := range all {
		needsValue := c.notNull && !c.autoIncrement && !mayBeSupplied
		switch i := slices.Index(matched, c); {
		case c.generated: // the server computes it
		case i >= 0:
			native := source.Columns[i].Native
			c.fromMySQL = native.Server == backendName
			c.ownType = parseNative(native).String() == c.declared
			c.fromDecimal = features.IsDecimalText(source.Columns[i])
			c.fromEnum = parseNative(native).base == "enum"
			c.signedZero = c.fromMySQL && c.isFloat() && !slices.Contains(source.Key, i)
			fields[i] = upsert.Field{
				Name:    c.name,
				NotNull: needsValue,
				Encode:  c.encode,
				Verify:  func(ctx context.Context, values [][]byte) error { return s.verifyCharset(ctx, c, values) },
			}
		case needsValue && !c.hasDefault && c.base != "enum": // an ENUM defaults to its first label
			omitted = append(omitted, c.name)
		}
	}
	l = source.Layout(fields)

	// Check the statements that will write these fields.
	t := &table{store: s}
	for _, i := range source.Key {
		t.key = append(t.key, matched[i])
	}
	for _, f := range l.Values {
		t.values = append(t.values, matched[f.Source])
	}
	l.Check, err = t.rowCheck(ctx, d, omitted)
	if err == nil && s.Changes {
		err = t.checkMirror(source, d.triggers)
	}
	return l, s.adviseGrant(ctx, err)
}

// rowCheck validates the table and the user's privileges, and returns a function that rejects the
// rows that cannot be written. omitted names the required columns that the source lacks.
func (t *table) rowCheck(ctx context.Context, d description, omitted []string) (func(upsert.Op) error, error) {
	statements := []string{t.statement(upsertRows, 1)}
	if len(t.key) > 0 {
		statements = append(statements, t.statement(deleteRows, 1))
	}
	errs := t.checkAll(ctx, statements...)
	if err := errors.Join(t.checkDefinition(ctx, d), errs[0]); err != nil {
		return nil, err
	}

	// Unless the job deletes missing keys, it needs the DELETE privilege only once a row is a delete.
	var denied error
	if len(t.key) > 0 {
		denied = errs[1]
		if denied != nil && (t.DeleteMissing || !errors.Is(denied, stage.ErrRefused)) {
			return nil, denied
		}
	}

	return func(op upsert.Op) error {
		if op.Delete && denied != nil {
			return fmt.Errorf("the row is a delete; grant the DELETE privilege on %s", t.name)
		}
		if size := len(op.Key) + len(op.Values); size+packetOverhead > t.maxPacket {
			return fmt.Errorf("the row has %d bytes, but a request is limited to %d; raise the server's max_allowed_packet, up to 64 MiB", size, t.maxPacket)
		}
		if len(t.key) == 0 && len(omitted) > 0 { // an upsert needs those columns only for a new key
			return errors.New(upsert.Omitted(omitted[0]))
		}
		return nil
	}, nil
}

// checkDefinition refuses a table that has no transactions, or no unique index on exactly the key.
// If there is a key, it also calls chooseStatements, which sets how t upserts.
func (t *table) checkDefinition(ctx context.Context, d description) error {
	if !d.isInnoDB {
		return stage.Refuse(fmt.Errorf("%s is not an InnoDB table, so a batch would not be atomic; run ALTER TABLE ... ENGINE = InnoDB", t.name))
	}
	if len(t.key) == 0 {
		return nil
	}
	all := d.columns

	// Compare each unique index with the key.
	width := map[string]int{}     // the number of its columns
	covered := map[string]int{}   // how many of them are key columns
	numbered := map[string]bool{} // it has an AUTO_INCREMENT column that the run does not write
	for _, part := range d.unique {
		isPart := func(c *column) bool {
			return strings.EqualFold(c.name, part.ColumnName) && !c.generated && part.SubPart == ""
		}
		width[part.IndexName]++
		if slices.ContainsFunc(t.key, isPart) {
			covered[part.IndexName]++
		} else if i := slices.IndexFunc(all, isPart); i >= 0 && all[i].autoIncrement && !slices.ContainsFunc(t.values, isPart) {
			numbered[part.IndexName] = true
		}
	}

	indexes := slices.Sorted(maps.Keys(width))
	isOnKey := func(index string) bool { return width[index] == len(t.key) && covered[index] == len(t.key) }
	if !slices.ContainsFunc(indexes, isOnKey) {
		return stage.Refuse(fmt.Errorf("table %s has no unique index on exactly (%s), without prefixes or generated columns; add a primary key, or correct --primary-key", t.name, columnList(t.key)))
	}

	// An index cannot match another row if it includes the key, or a column that the server numbers.
	mayMatchOtherRow := func(index string) bool { return covered[index] < len(t.key) && !numbered[index] }
	return t.chooseStatements(ctx, all, slices.ContainsFunc(indexes, mayMatchOtherRow))
}

// verifyCharset asks the server whether the column's character set has all characters of the
// values. For a missing character, MySQL returns an error, and MariaDB substitutes a question mark.
func (s *store) verifyCharset(ctx context.Context, c *column, values [][]byte) error {
	text := string(bytes.Join(values, nil))
	rows, err := s.query(ctx, "SELECT CONVERT(? USING "+quoteName(c.charset)+")", text)
	substituted := err == nil && rows.Value() != text
	if substituted || errorNumber(err) == unconvertible {
		return upsert.BadValue(values[0], "cannot be stored in the character set %s; convert the column to utf8mb4", c.charset)
	}
	return err
}
