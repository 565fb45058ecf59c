package attempts

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/runstate"
)

// remediesForAll returns a function that gives one of a record's findings the remedy which also serves
// the other tables with its cause, or "".
func (l Log) remediesForAll(a Attempt) func(health.Finding) string {
	id, missing := a.missingTablesID()

	return func(f health.Finding) string {
		switch {
		case f.Kind == health.PostponedTable:
			return findings.RepairPostponed(f.Cause) + ", or give them up for good with --exclude-tables (source.exclude_tables)"
		case f.Kind == health.MissingTable && id != "":
			return fmt.Sprintf("Their exported data stays. Restore the tables, their names or their grants. To accept all %d missing tables, run `%s`",
				missing, l.Store.Command("abandon %s", id))
		}
		return ""
	}
}

// missingTablesID returns an ID that accepts all of a record's missing tables, and their number. It is
// derived from their own IDs, so it never covers a table that has gone since it was printed. It is ""
// unless there are several.
func (a Attempt) missingTablesID() (_ runstate.Token, tables int) {
	var ids []runstate.Token
	for _, s := range a.Findings {
		if s.Kind == health.MissingTable && !s.Accepted && s.ID != "" {
			ids = append(ids, s.ID)
		}
	}
	if len(ids) < 2 {
		return "", 0
	}

	// Keep the time of the first ID, and replace its hexadecimal digits.
	const digits = 8
	slices.Sort(ids)
	began := ids[0][:max(0, len(ids[0])-digits)]
	return began + runstate.Token(digest(ids)[:digits]), len(ids)
}
