package changerows

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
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

// NotReady returns one refusal with everything that a server lacks, or nil if that is nothing.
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

var tableParameter = regexp.MustCompile(`([?&])table=([^&]*)&?`)

// Destinations returns the tables that a job writes to on servers with a URL scheme, by the URL of their
// connection. Their names are as the destination's SQL spells them.
func Destinations(members []*sqldb.Member, scheme string) map[string][]string {
	tables := map[string][]string{}
	for _, m := range members {
		for _, s := range m.Plan.RowSinks() {
			parameter := tableParameter.FindStringSubmatch(s.To)
			if parameter == nil || !strings.HasPrefix(s.To, scheme+"://") {
				continue
			}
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
