package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// maxRevertedRows is the size of the largest table that is copied to revert a column, which blocks its writers.
const maxRevertedRows = 1_000_000

// revert returns the clause that gives a column its original definition, or "" if it has that.
func (t *editedTable) revert(ctx context.Context, c *column, was features.Original) (string, error) {
	name := quoteName(c.name)
	if was.Declared == "" {
		t.Dropped = append(t.Dropped, name)
		return "DROP COLUMN " + name, t.refuseRows(ctx, c, name+" IS NOT NULL")
	}
	if was.Declared == c.declared && was.Collation == c.collation && (c.notNull || !was.NotNull) {
		return "", nil
	}

	if err := t.refuseLarge(ctx); err != nil {
		return "", err
	}

	attributes, found := c.attributes(t.created)
	if !found {
		return "", errors.New("SHOW CREATE TABLE does not have the definition of column " + name)
	}
	head := columnHead.FindStringSubmatch(attributes)
	definition := was.Declared

	// A strict session refuses a value that is too long or too large, but rounds numbers and times.
	var err error
	switch cast := castTo(was.Declared); {
	case was.Collation != "": // it implies the character set
		definition += " COLLATE " + quoteName(was.Collation)
	case cast == "":
	case c.charset != "":
		err = t.refuseRows(ctx, c, fmt.Sprintf("CAST(%s AS BINARY) <> CAST(CAST(%[1]s AS %s) AS BINARY)", name, cast))
	default:
		err = t.refuseRows(ctx, c, fmt.Sprintf("%s <> CAST(%[1]s AS %s)", name, cast))
	}

	if was.Declared != c.declared {
		t.Changed = append(t.Changed, name)
	}
	if was.NotNull || c.notNull {
		definition += " NOT"
	}
	return "MODIFY COLUMN " + name + " " + definition + " NULL" + attributes[len(head[0]):], err
}

// roundedType matches the name and the last argument of a type whose values the server rounds.
var roundedType = regexp.MustCompile(`^(\w*int|decimal|float|double|datetime|timestamp|date|time)\b(?:\((?:\d+,)?(\d+)\))?`)

// castTo returns the target of a CAST that rounds as a column of some type does, or "" if that does not round.
func castTo(declared string) string {
	match := roundedType.FindStringSubmatch(declared)
	if match == nil {
		return ""
	}

	switch base, digits := match[1], cmp.Or(match[2], "0"); base {
	case "decimal":
		return "DECIMAL(65," + digits + ")"
	case "datetime", "timestamp":
		return "DATETIME(" + digits + ")"
	case "time":
		return "TIME(" + digits + ")"
	case "float", "double", "date":
		return strings.ToUpper(base)
	}
	return "DECIMAL(65,0)"
}

// refuseLarge fails if the table has more than maxRevertedRows.
func (t *editedTable) refuseLarge(ctx context.Context) error {
	beyond, err := t.query(ctx, fmt.Sprintf("SELECT 1 FROM %s LIMIT 1 OFFSET %d", t.name, maxRevertedRows))
	if err != nil || beyond.Empty() {
		return err
	}
	return stage.Refuse(fmt.Errorf("table %s has over %d rows, so narrowing a column would block its writers for long", t.name, maxRevertedRows))
}

// refuseRows fails if a row meets a condition, which means that reverting a column would change its value.
func (t *editedTable) refuseRows(ctx context.Context, c *column, condition string) error {
	found, err := t.query(ctx, "SELECT 1 FROM "+t.name+" WHERE "+condition+" LIMIT 1")
	if err != nil || found.Empty() {
		return err
	}
	return stage.Refuse(fmt.Errorf("column %s of table %s has values that need its new definition", c.name, t.name))
}
