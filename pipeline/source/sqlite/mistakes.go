package sqlite

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

var (
	numberedName  = regexp.MustCompile(`^(.*):\d+$`)
	missingModule = regexp.MustCompile(`no such module: (\w+)`)
)

// checkNames warns about a query with two columns of the same name. The query is run as a subquery,
// in which SQLite renames the second column to NAME:1. There is no warning if the query spells out
// that name, or if the job lists its columns, because the name is then not exported by accident.
func (db *database) checkNames(r sqldb.Relation, names []string) (warnings []stage.Check) {
	for _, name := range names {
		m := numberedName.FindStringSubmatch(name)
		mayBeRenamed := m != nil && r.Table == "" && !strings.Contains(r.Query, name)
		if !mayBeRenamed || !sqldb.WantedBy(db.plan).All {
			continue
		}

		original := m[1]
		if slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, original) }) {
			problem := fmt.Sprintf("two columns are named %q, so one is exported as %q", original, name)
			warnings = append(warnings, sqldb.Warning("column names", problem, "rename it with AS"))
		}
	}
	return warnings
}

// Review implements features.SourceReviewer. It returns the warnings of checkNames.
func (db *database) Review() []stage.Check { return db.warnings }

// Advise implements sqldb.Adviser. It adds a remedy to the error for a virtual table whose module
// is missing, and returns other errors unchanged.
func (db *database) Advise(err error) error {
	switch m := missingModule.FindStringSubmatch(err.Error()); {
	case m == nil:
		return err
	case strings.EqualFold(m[1], "fts3"), strings.EqualFold(m[1], "fts4"):
		return fmt.Errorf("%w; clinkctl cannot read FTS3 and FTS4 tables, so export the ordinary table that holds their text, whose name ends in _content", err)
	}
	return fmt.Errorf("%w; clinkctl cannot load extensions, so copy the virtual table to an ordinary one with a program that has this module", err)
}
