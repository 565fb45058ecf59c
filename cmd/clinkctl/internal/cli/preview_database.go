package cli

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
)

// namesOnlyDatabase reports whether the source is a database, and has no setting that selects its rows.
func namesOnlyDatabase(a *app, s *config.Settings) bool {
	source, _ := s.Values["source"].(map[string]any)
	path, _ := source["path"].(string)
	return source["table"] == nil && source["tables"] == nil && source["query"] == nil && a.jobEnv().IsDatabase(path)
}

// assignPreviewedTables makes --table select the source's tables, as it does in an export to standard output.
func assignPreviewedTables(s *config.Settings) {
	printed := &shorthand{ends: []string{"-"}}
	printed.assignTables(s, ends{fromDatabase: true})
}

// listTables prints the tables and views of a request's database.
func listTables(a *app, o request) error {
	ctx, cancel := samplingContext(false)
	defer cancel()
	tables, err := a.engine(o.session.state).Exporter().ListTables(ctx, o.job.Plan)
	if err != nil {
		return err
	}
	if len(tables) == 0 {
		message.Warnf("empty_source", "the database has no table that this user can see").Log(a.log)
		return nil
	}

	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "TABLE\tCOLUMNS\tESTIMATED ROWS")
	for _, t := range tables {
		rows := fmt.Sprint(t.Rows)
		if t.IsView {
			rows = "(view)"
		}
		if t.Unreadable != nil {
			rows += " (cannot be read)"
		}
		fmt.Fprintf(w, "%s\t%d\t%s\n", ui.EscapeLine(t.Name), t.Columns, rows)
	}
	_ = w.Flush() // a strings.Builder does not fail

	a.log.Info("to see the rows of one, add --table NAME")
	return ui.WriteAll(a.streams.Out, text.String())
}
