package mysql

import (
	"context"
	"errors"
	"reflect"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

var (
	columnsQuery = catalogQuery{
		view: "columns",
		output: `column_name, data_type, column_type, character_set_name, collation_name,
			character_maximum_length, numeric_precision, coalesce(numeric_scale, datetime_precision) AS scale, is_nullable,
			column_default IS NOT NULL AND NOT (is_nullable = 'YES' AND column_default = 'NULL') AS has_default,
			column_default LIKE '%nextval(%' AS has_sequence, extra, generation_expression, column_key, column_comment`,
		rest: "ORDER BY ordinal_position",
	}
	checksQuery  = catalogQuery{view: "check_constraints", output: "check_clause", databaseColumn: "constraint_schema"}
	engineQuery  = catalogQuery{view: "tables", output: "engine"}
	commentQuery = catalogQuery{view: "tables", output: "table_comment"}
	uniqueQuery  = catalogQuery{
		view:   "statistics",
		output: "index_name, lower(column_name) AS column_name, sub_part",
		rest:   "AND non_unique = 0",
	}
	triggersQuery = catalogQuery{
		view:           "triggers",
		output:         "trigger_name, action_timing = 'BEFORE' AND event_manipulation = 'INSERT' AS before_insert",
		rest:           "ORDER BY trigger_name",
		databaseColumn: "event_object_schema",
		tableColumn:    "event_object_table",
	}
)

// description is what the catalog says about a table.
type description struct {
	columns  []*column    // nil if the table does not exist, or the user has no privileges on it
	isInnoDB bool         // from engineQuery
	created  bool         // from commentQuery
	unique   []uniquePart // from uniqueQuery
	triggers []trigger    // from triggersQuery
}

// uniquePart is one column of a unique index. SubPart is the length of its prefix, or "".
type uniquePart struct{ IndexName, ColumnName, SubPart string }

// trigger is a trigger on a table.
type trigger struct {
	TriggerName  string
	BeforeInsert bool
}

// describe reads the table's columns, and the parts of its description that the given queries supply.
func (s *store) describe(ctx context.Context, parts ...catalogQuery) (description, error) {
	// MariaDB's JSON type is a LONGTEXT with a constraint, so only the constraints reveal it.
	queries := append([]catalogQuery{columnsQuery}, parts...)
	if s.mariaDB {
		queries = append(queries, checksQuery)
	}
	rows, err := s.readCatalog(ctx, queries...)
	if err != nil {
		return description{}, dbconn.Refuse(err)
	}

	columns, columnsErr := dbconn.Collect[columnRow](rows[columnsQuery], nil)
	unique, uniqueErr := dbconn.Collect[uniquePart](rows[uniqueQuery], nil)
	triggers, triggersErr := dbconn.Collect[trigger](rows[triggersQuery], nil)
	engine := rows[engineQuery]
	comment := rows[commentQuery]

	d := description{
		columns:  s.decodeColumns(columns, rows[checksQuery].Values()),
		isInnoDB: !engine.Empty() && engine.Value() == "InnoDB",
		created:  !comment.Empty() && strings.Contains(comment.Value(), features.CreatedComment),
		unique:   unique,
		triggers: triggers,
	}
	return d, errors.Join(columnsErr, uniqueErr, triggersErr)
}

// columns reads the table's columns from the catalog, in order. It returns nil if the table does
// not exist, or the user has no privileges on it.
func (s *store) columns(ctx context.Context) ([]*column, error) {
	d, err := s.describe(ctx)
	return d.columns, err
}

// readDefinition returns the columns and the output of SHOW CREATE TABLE for one version of the
// table, which must exist. Another session may alter the table between the two requests, so they are
// repeated until the columns are the same before and after.
func (s *store) readDefinition(ctx context.Context) (columns []*column, created string, err error) {
	columns, err = s.columns(ctx)
	if err != nil {
		return nil, "", err
	}

	for columns != nil {
		created, err = dbconn.MySQLDefinition(s.query(ctx, "SHOW CREATE TABLE "+s.name))
		if err != nil {
			return nil, "", dbconn.Refuse(err)
		}

		after, err := s.columns(ctx)
		if err != nil {
			return nil, "", err
		}
		if reflect.DeepEqual(columns, after) {
			return columns, created, nil
		}
		columns = after
	}
	return nil, "", s.missing()
}
