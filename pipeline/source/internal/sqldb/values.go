package sqldb

import (
	"context"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
)

// checkValues fails if the cursor is NULL or invalid in any row. No range of cursor values contains
// such a row, so it would never be exported.
func (s *snapshot) checkValues(ctx context.Context, c Cursor) error {
	if found, err := s.exists(ctx, c.Invalid); err != nil || !found {
		return err
	}
	return &format.DataError{Offset: format.Unplaced, Column: s.plan.Source.Cursor.Column,
		Reason: advice.Plain("the cursor is NULL or invalid in some rows, which would never be exported"),
		Advice: advice.Textf("fix the rows where %s, or exclude them in --query; --where applies only after a row is read", c.Invalid)}
}

// checkUnique rejects an integer cursor that has a duplicate value at or above low. If values
// repeat, a new row may receive one that the job has passed, however long the job waits for commits.
// It checks rows instead of constraints, which views, queries and partitioned tables lack.
func (s *snapshot) checkUnique(ctx context.Context, low *columnar.Int128) error {
	c := s.cursor
	if c.kind != columnar.Int64 {
		return nil
	}

	where := ""
	if low != nil {
		where = c.compare(">=", low)
	}
	tie, err := s.first(ctx, c.Expression, where, " GROUP BY 1 HAVING count(*) > 1")
	if err != nil || tie == "" {
		return err
	}

	return Refusef("cursor column %s is not unique: %s occurs more than once; use an auto-increment or timestamp column%s",
		s.plan.Source.Cursor.Column, tie, s.unixAdvice(tie))
}

// unixAdvice returns a sentence for checkUnique's error on how to convert the cursor to a timestamp,
// if the duplicate value could be a time in Unix seconds. Otherwise it returns "".
func (s *snapshot) unixAdvice(value string) string {
	const year2001, year2100 = 1e9, 4.1e9
	if n, _ := strconv.ParseInt(value, 10, 64); n < year2001 || n > year2100 {
		return ""
	}

	column := s.cursor.FromUnix + " AS cursor_time"
	flags := " --cursor cursor_time --cursor-zone UTC"
	if s.relation.Table == "" {
		return ". If it holds Unix seconds, add " + column + " to the query's columns and use" + flags
	}
	return ". If it holds Unix seconds, replace the table with --query " + shell.Quote(s.relation.Select("*", column)) + flags
}
