package mysql

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/stage"
)

// DiagnoseIndexes implements features.IndexDiagnoser. A missing privilege is a warning, as in a run.
func (t tables) DiagnoseIndexes(ctx context.Context, at stage.Place, d *stage.Diagnosis) {
	const name = "INDEX privilege"

	switch grant, err := t.missingIndexGrant(ctx, at); {
	case err != nil:
		d.Warn(name, err.Error(), "check it with SHOW GRANTS")
	case grant != "":
		d.Warn(name, "the user may not create the source's indexes", "have an administrator run: "+grant)
	default:
		d.Pass(name, "")
	}
}

// missingIndexGrant returns the statement that lets the user index the table, or "" if none is
// needed. It reads SHOW GRANTS, because preparing a CREATE INDEX checks no privileges, and
// information_schema omits those of roles.
func (t tables) missingIndexGrant(ctx context.Context, at stage.Place) (string, error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return "", err
	}
	defer s.Close()

	grants, err := batch.Do(ctx, s.pool, grantsRequest{}, s.pool.showGrants)
	if err != nil {
		return "", err
	}

	allows := func(grant string) bool { return allowsIndex(grant, s.foldName(s.database), s.foldName(s.bareName)) }
	if slices.ContainsFunc(grants, allows) {
		return "", nil
	}
	return s.grantStatement(ctx, "INDEX", quoteName(s.database)+".*")
}

// grantsRequest asks for the lines of SHOW GRANTS.
type grantsRequest struct{}

// showGrants is a batch.Sender that answers all tables with one statement.
func (p *pool) showGrants(ctx context.Context, requests []grantsRequest) []batch.Result[[]string] {
	rows, err := p.query(ctx, "SHOW GRANTS")
	return slices.Repeat([]batch.Result[[]string]{{Value: rows.Values(), Err: err}}, len(requests))
}

// grantedName matches * or a quoted name.
const grantedName = "(\\*|(?:`[^`]*`)+)"

var (
	// indexGrant matches a line of SHOW GRANTS that includes INDEX, and captures its database and table.
	indexGrant = regexp.MustCompile(`^GRANT (?:.*, )?(?:INDEX|ALL PRIVILEGES)(?:, .*)? ON ` + grantedName + `\.` + grantedName + ` TO `)

	// likeToRegexp translates a LIKE pattern that has passed through regexp.QuoteMeta.
	likeToRegexp = strings.NewReplacer(`\\\\`, `\\`, `\\_`, "_", `\\%`, "%", "_", ".", "%", ".*")
)

// allowsIndex reports whether a line of SHOW GRANTS gives the INDEX privilege on a table.
func allowsIndex(grant, database, table string) bool {
	match := indexGrant.FindStringSubmatch(grant)
	if match == nil {
		return false
	}
	onDatabase, onTable := match[1], match[2]

	if onDatabase == "*" {
		return true
	}
	if onTable != "*" {
		return onDatabase == quoteName(database) && onTable == quoteName(table)
	}

	// In a grant on a whole database, the name is a pattern.
	pattern := "^" + likeToRegexp.Replace(regexp.QuoteMeta(onDatabase)) + "$"
	matches, _ := regexp.MatchString(pattern, quoteName(database)) // only invalid UTF-8 is an error
	return matches
}
