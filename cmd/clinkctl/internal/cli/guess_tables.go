package cli

import (
	"context"
	"io"
	"log/slog"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// tableEntry is an element of a job's tables.
type tableEntry struct {
	match   string
	columns []columnar.Column
}

// guessTables is guessColumns for a job of many tables.
func guessTables(ctx context.Context, a *app, s *config.Settings, env job.Env, p plan.Plan) (guess guessed, _ error) {
	noState := stateLocation{fsys: vfs.NewMem(0), dir: "/"}
	tables, err := a.engine(noState).Exporter().GuessTables(ctx, p, env.Key)
	if err != nil {
		return guess, err
	}

	// A pattern needs its schema if several schemas have a table of that name.
	named := map[string]int{}
	for _, t := range tables {
		named[t.Name.Table]++
	}
	for _, t := range tables {
		match := literalPattern(t.Name.Table)
		if named[t.Name.Table] > 1 || strings.HasPrefix(t.Table, t.Name.Schema+".") {
			match = literalPattern(t.Name.Schema) + "." + match
		}
		guess.tables = append(guess.tables, tableEntry{match, t.Columns})
	}

	// Try the generated job without logging, because its warnings have been logged already.
	quiet := a.engine(noState)
	quiet.Log = slog.New(slog.DiscardHandler)
	env.Warn = nil
	if err := tryTables(ctx, a, quiet, s, env, guess.tables); err != nil {
		guess.failure = err.Error()
	}
	return guess, nil
}

// literalPattern returns the part of a pattern that matches only name.
func literalPattern(name string) string {
	if strings.ContainsAny(name, "*?.,\"` \t\n") {
		return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return name
}

// tryTables decodes the job with its entries, and reads the first rows of every table.
func tryTables(ctx context.Context, a *app, e *pipeline.Engine, s *config.Settings, env job.Env, entries []tableEntry) error {
	var list []any
	for _, t := range entries {
		var columns []any
		for _, c := range t.columns {
			columns = append(columns, declaration(c))
		}
		list = append(list, map[string]any{"match": t.match, "columns": columns})
	}

	s.Values["tables"] = list
	j, err := s.Decode(env)
	if err != nil {
		return err
	}

	shown, err := previewFormat(a, j.Plan.SinksUnder(0)[0])
	if err != nil {
		return err
	}
	discard := func(string, int) (io.Writer, error) { return io.Discard, nil }
	_, err = e.Exporter().PreviewTables(ctx, j.Plan, env.Key, export.TablePreview{Rows: plan.DefaultSampleRows, Format: shown, Begin: discard})
	return err
}
