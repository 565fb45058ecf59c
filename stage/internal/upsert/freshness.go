package upsert

import (
	"fmt"
	"regexp"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// FreshnessLockTimeout limits how long a write to a features.FreshnessTable waits for a lock.
const FreshnessLockTimeout = 5 * time.Second

// FreshnessColumns lists the columns of a features.FreshnessTable, of which the first two are its key.
const FreshnessColumns = "table_schema, table_name, state, complete_until, checked_at, job, source_table, commit_sequence, revision, takeovers"

// Assignment sets a column to an SQL expression.
type Assignment struct{ Column, Value string }

var proposedColumn = regexp.MustCompile(`new\.(\w+)`)

// FreshnessUpdate returns features.Freshness.Supersedes as an SQL condition, and the assignments for a
// row that meets it. proposed is how the server names the column $1 of the new row, as in "excluded.$1".
//
// MySQL evaluates each assignment on the result of the previous ones. Their order keeps the condition
// true throughout, and reads commit_sequence before it is changed.
func FreshnessUpdate(proposed string) (condition string, assignments []Assignment) {
	const (
		stored       = features.FreshnessTable
		resets       = "new.state = '" + string(features.MirrorIncomplete) + "'"
		sameSequence = "new.commit_sequence = " + stored + ".commit_sequence"
	)
	isClaimed := fmt.Sprint("new.takeovers <> ", features.Unclaimed)

	condition = "CASE WHEN " + sameSequence +
		" THEN " + resets + " OR new.revision >= " + stored + ".revision" +
		" ELSE " + isClaimed + " AND (" + resets + " OR new.takeovers >= " + stored + ".takeovers) END"

	keptTime := "CASE WHEN " + sameSequence + " AND NOT (" + resets + ") THEN " + stored + ".complete_until END"
	assignments = []Assignment{
		{"state", "new.state"},
		{"complete_until", "coalesce(new.complete_until, " + keptTime + ")"},
		{"checked_at", "new.checked_at"},
		{"job", "new.job"},
		{"source_table", "new.source_table"},
		{"takeovers", "CASE WHEN " + isClaimed + " THEN new.takeovers ELSE " + stored + ".takeovers END"},
		{"revision", "new.revision"},
		{"commit_sequence", "new.commit_sequence"},
	}

	for i, a := range assignments {
		assignments[i].Value = proposedColumn.ReplaceAllString(a.Value, proposed)
	}
	return proposedColumn.ReplaceAllString(condition, proposed), assignments
}
