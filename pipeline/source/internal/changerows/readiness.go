package changerows

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// Unreadable returns why the role cannot read some tables of a listing. The errors are not attributed to
// their tables, so that a job which postpones tables still reports them with the server's problems.
func Unreadable(listing tableset.Listing) (problems []error) {
	for _, t := range listing.Tables {
		if t.Unreadable != nil {
			problems = append(problems, fmt.Errorf("table %s: %w", t.Ref, t.Unreadable))
		}
	}
	return problems
}

// NotReady combines everything that keeps a server from capturing changes into one configuration
// error, with a line for each problem. It returns nil if there are no problems.
func NotReady(problems []error) error {
	switch len(problems) {
	case 0:
		return nil
	case 1:
		return stage.Refuse(problems[0])
	}

	var args []any
	for _, problem := range problems {
		args = append(args, problem)
	}
	return stage.Refuse(advice.Errorf("the server is not ready for change capture"+strings.Repeat("\n%w", len(args)), args...))
}

// tableParameter matches the table parameter of a sink's URL. Its groups are the preceding separator
// and the escaped table name.
var tableParameter = regexp.MustCompile(`([?&])table=([^&]*)&?`)

// Destinations returns the tables that a job writes to on servers with the given URL scheme, so that
// a connector can check that the job does not write to its own source. The map's keys are connection
// URLs, and the names are spelled as in the destination's SQL.
func Destinations(members []*sqldb.Member, scheme string) map[string][]string {
	tables := map[string][]string{}
	for _, m := range members {
		for _, s := range m.Plan.RowSinks() {
			parameter := tableParameter.FindStringSubmatch(s.To)
			if parameter == nil || !strings.HasPrefix(s.To, scheme+"://") {
				continue
			}

			// Without the table parameter, the tables of one database have the same URL.
			connection := cmp.Or(s.URL, s.To)
			if tableParameter.MatchString(connection) {
				connection = strings.TrimRight(tableParameter.ReplaceAllString(connection, "$1"), "?&")
			}

			name, _ := url.QueryUnescape(parameter[2]) // the backend has escaped it
			tables[connection] = append(tables[connection], name)
		}
	}
	return tables
}

// OwnDestination returns the refusal of a job that would write to one of its source tables.
func OwnDestination(table string) error {
	return stage.Refuse(advice.Errorf("the destination is the source's own database, and the job would write to %s, which it also reads; "+
		"use another database, or keep them apart with %s and %s", table, advice.Key("source.tables"), advice.Key("sinks.0.table")))
}
