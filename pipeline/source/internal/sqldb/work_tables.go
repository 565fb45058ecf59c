package sqldb

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// workTableName matches the names that gh-ost and pt-online-schema-change give the work tables of a
// migration. Its group is the migrated table's name, after one or more underscores.
var workTableName = regexp.MustCompile(`^(_.+?)(?:_\d{14})?_(?:gho|ghc|del|new|old)$`)

// markWorkTables sets IsWorkTable. The migrated table need not be selected, because the work table of
// an excluded one has the same rows.
func (s *Selector) markWorkTables(tables []tableset.Table) {
	exists := map[tablename.Name]bool{}
	for _, e := range s.seen {
		exists[e.Name] = true
	}

	for i, t := range tables {
		parts := workTableName.FindStringSubmatch(t.Table)
		isSpelledOut := func(p tablename.Pattern) bool { return p.Literal() && p.Match(t.Name) }
		if parts == nil || slices.ContainsFunc(s.include, isSpelledOut) {
			continue
		}

		// pt-online-schema-change adds underscores until the name is free.
		for name := parts[1]; strings.HasPrefix(name, "_"); name = name[1:] {
			if exists[tablename.Name{Schema: t.Schema, Table: name[1:]}] {
				tables[i].IsWorkTable = true
			}
		}
	}
}
