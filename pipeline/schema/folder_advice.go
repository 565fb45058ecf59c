package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// unhideAdvice says how to keep the destination's directories from hiding some columns or partitions.
// taken has the names that neither can get instead.
func (r *resolution) unhideAdvice(hidden, taken []string) advice.Text {
	if canRenameColumns(r.Plan, hidden) {
		return advice.Textf("rename the directory, or rename the column with %s", advice.Verbatim(renameFlag(hidden, taken)))
	}

	if flags := r.folderFlags(hidden, taken); len(flags) > 0 {
		return advice.Textf("rename the column, or change the directory with %s, which leaves earlier files where they are",
			advice.Verbatim(strings.Join(flags, " ")))
	}
	return advice.Textf("rename the column, or rename the directory to %s=", freeName(hidden[0], "_dir", taken))
}

// canRenameColumns reports whether adding a select list is all it takes to rename some output columns. It
// is not if the job has one already, perhaps absorbed by its declared columns, or if other tables lack them.
func canRenameColumns(p plan.Plan, columns []string) bool {
	declaresColumns := !p.Infer && len(p.Columns) > 0
	if p.Select != "" || declaresColumns || p.InDuckDB() || isOneOfMany(p) {
		return false
	}

	// The keys of a table and the partitions of files refer to output columns by name.
	for _, s := range p.RowSinks() {
		if s.Records != nil {
			return false
		}
		for _, text := range s.PartitionBy {
			if f := plan.ParsePartitionField(text); containsFold(columns, f.Column) || containsFold(columns, f.Name) {
				return false
			}
		}
	}
	return true
}

// renameFlag returns the --select flag that gives some columns other names, and keeps the rest.
func renameFlag(columns, taken []string) string {
	star := &sqlparse.Expr{Op: sqlparse.Star}
	items := []sqlparse.Item{{Expr: star}}

	for _, name := range columns {
		renamed := freeName(name, "_value", taken)
		taken = append(slices.Clip(taken), renamed)
		star.Exclude = append(star.Exclude, sqlparse.Name{Text: name})
		items = append(items, sqlparse.Item{Expr: &sqlparse.Expr{Op: sqlparse.Column, Text: name}, Name: renamed})
	}
	return "--select " + shell.Quote(sqlparse.FormatItems(items))
}

// folderFlags returns the flags that rename the directories with the given names. It returns nil if the
// plan does not show how the job has written one of those paths.
func (r *resolution) folderFlags(names, taken []string) (flags []string) {
	sinks := r.Plan.RowSinks()
	if len(r.Rules) > 0 { // their paths still have the table variables
		sinks = r.Rules[0].Sinks
	}

	for i, s := range sinks {
		key := fmt.Sprintf("sinks.%d.to", i)
		path := cmp.Or(r.Plan.Templates[key], s.Template, s.To)
		renamed := withRenamedFolders(path, names, taken)
		if s.Records != nil || renamed == path {
			continue
		}
		if r.Plan.Templates[key] == "" && hasValueOfVariable(r.Plan, path) {
			return nil
		}

		if !s.File {
			renamed = strings.TrimSuffix(renamed, "/") + "/"
		}
		if i == 0 {
			flags = append(flags, "--to "+shell.Quote(renamed))
		} else {
			flags = append(flags, "--set "+shell.Quote(key+"="+renamed))
		}
	}
	return flags
}

// withRenamedFolders returns a path whose name=value directories no longer have the given names.
func withRenamedFolders(path string, names, taken []string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if name, value, ok := strings.Cut(segment, "="); ok && containsFold(names, name) {
			segments[i] = freeName(name, "_dir", taken) + "=" + value
		}
	}
	return strings.Join(segments, "/")
}

// hasValueOfVariable reports whether a path may have the present value of a user-defined variable. A flag
// with that path would send the runs with other values to the same directory.
func hasValueOfVariable(p plan.Plan, path string) bool {
	if p.Identity == nil {
		return false
	}

	for _, value := range p.Identity.Variables {
		if strings.Contains(path, value) {
			return true
		}
	}
	return false
}

// freeName returns a name with a suffix, which no reader confuses with one that is taken.
func freeName(name, suffix string, taken []string) string {
	next := name + suffix
	for n := 2; containsFold(taken, next); n++ {
		next = fmt.Sprintf("%s%s_%d", name, suffix, n)
	}
	return next
}
