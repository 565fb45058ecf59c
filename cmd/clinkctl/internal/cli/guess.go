package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/csv"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// dialectSampleLines is the number of lines used to detect a CSV dialect.
const dialectSampleLines = 1000

func newGuessCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "guess [SOURCE]",
		Short: "Generate a job file from a sample of the source",
		Long: "Sample the source and print a job file with the inferred columns, types and CSV " +
			"dialect. SOURCE is a path, URL or quoted glob of files, a database URL, env:NAME, or - for " +
			"stdin. If the files cannot be exported as they " +
			"are, for example because they are not UTF-8, the error explains what to do.",
		Example: "  clinkctl guess 'orders-*.csv' > orders.yaml\n" +
			"  clinkctl guess 'orders-*.csv' --to lake/ --format ndjson\n" +
			"  clinkctl guess sqlite://app.db --from-tables '*' > app.yaml",
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return runGuess(a, cmd, args) },
	}

	addFlags(cmd.Flags(), guessOptions()...)
	cmd.Flags().Lookup("format").Usage = "Output format (default: parquet, or lines for plain text)"
	cmd.Flags().Lookup("to").Usage = "Destination path or URL (default: out/, or out/{table}/ with --from-tables)"
	cmd.Flags().StringArray(config.VarFlag, nil, "Define a template variable as `name=value`")
	cmd.Flags().Lookup("key").Usage = "Value of {key} while sampling"
	cmd.Flags().StringArray("set", nil, "Set any job file setting as `path=value`, such as source.s3.endpoint=https://host:9000")
	return cmd
}

// guessOptions are the job settings that guess accepts as flags.
func guessOptions() []config.Option {
	asked := []string{"source.path", "source.table", "source.tables", "source.exclude_tables", "source.query", "source.command", "source.format", "source.sample_rows", "source.xlsx.sheet",
		"source.ndjson.records", "source.csv.delimiter", "source.csv.skip", "source.csv.null", "source.csv.header", "source.csv.skip_after_header", "source.csv.skip_footer",
		"source.csv.repeated_headers", "source.csv.trailing_delimiter", "source.csv.mixed_line_ends", "source.csv.dump", "source.encoding", "source.compression", "sinks.0.to", "sinks.0.format"}
	return append(slices.DeleteFunc(config.JobOptions(), func(o config.Option) bool { return !slices.Contains(asked, o.Path) }), keyOption())
}

func runGuess(a *app, cmd *cobra.Command, args []string) error {
	s, err := a.readSettings("", cmd.Flags(), guessOptions())
	if err != nil {
		return err
	}
	a.flagsOnly = true
	if len(args) > 0 {
		if err := s.Set("source.path", args[0]); err != nil {
			return config.UsageErrorf("%w", err)
		}
	}
	section, _ := s.Values["source"].(map[string]any)
	if section["path"] == nil && section["command"] == nil {
		return config.UsageErrorf("no source; give a path or URL, or use --from-command")
	}

	env := a.jobEnv()
	env.Key, err = a.parseKey(cmd, s)
	if err != nil {
		return err
	}

	to := "out/"
	if section["tables"] != nil {
		to = "out/{table}/"
	}
	if err := s.SetDefault("sinks.0.to", to); err != nil {
		return err
	}

	// The source is sampled several times, so a pipe or a command must be rewindable.
	ctx, cancel := samplingContext(section["command"] != nil)
	defer cancel()
	var release func()
	a.wiring, release = a.wiring.Rewindable()
	defer release()

	if err := guessFormat(ctx, a, env, s.Values, section); err != nil {
		return err
	}
	if err := setDefaultSinkFormat(a, env, s, section); err != nil {
		return err
	}
	j, err := s.Decode(env)
	if err != nil {
		return err
	}

	var guess guessed
	if j.Plan.ManyTables() {
		guess, err = guessTables(ctx, a, s, env, j.Plan)
	} else {
		guess, err = guessColumns(ctx, a, j.Plan, env.Key)
	}
	if err != nil {
		return err
	}
	if guess.failure != "" {
		message.Warnf("invalid_settings", "the generated job would fail: %s", guess.failure).Log(a.log)
	}

	// Name the source as the user gave it, unless that would write a password to the job file.
	from, _ := section["path"].(string)
	if paths, ok := section["path"].([]any); ok {
		from = flowYAML(paths)
	}
	src := j.Plan.Source
	isDatabaseURL := src.Format == "" && !strings.HasPrefix(from, "env:")
	if isDatabaseURL && from != src.Path && strings.ContainsAny(from, "@=") && mayHaveSecret(env, src) {
		from = src.Path
		section["path"] = src.Path
		message.Warnf("omitted_secret", "the job file omits the URL's password and may omit its options; to use the full URL, put it in a variable and set path: env:NAME").
			Log(a.log)
	}
	return ui.WriteAll(a.streams.Out, renderGuessedJob(cmp.Or(from, "a command"), s.Values, guess))
}

// setDefaultSinkFormat chooses the format of a file destination that has none: that of its
// extension, or else Parquet, or lines if the source is plain text.
func setDefaultSinkFormat(a *app, env job.Env, s *config.Settings, source map[string]any) error {
	to := a.fileLocation(fmt.Sprint(config.ValueAt(s.Values, "sinks.0.to")))
	if takesRecords(env, to) {
		return nil
	}

	fallback := "parquet"
	if source["format"] == "lines" {
		fallback = "lines"
	}
	return s.SetDefault("sinks.0.format", cmp.Or(formatByName(a, to), fallback))
}

// mayHaveSecret reports whether the URL of a database source must not be written to a job file.
func mayHaveSecret(env job.Env, src plan.Source) bool {
	for _, c := range env.Connectors {
		if c.Name == src.Connector && c.ParseURL != nil {
			server, err := c.ParseURL(src.URL)
			return err != nil || server.HasSecret
		}
	}
	return true
}

// takesRecords reports whether a destination is a table or topic, and not files.
func takesRecords(env job.Env, to string) bool {
	scheme, _, isURL := strings.Cut(to, "://")
	return env.IsDatabase(to) || slices.ContainsFunc(env.Backends, func(b stage.Backend) bool {
		hasScheme := b.Scheme == scheme || slices.Contains(b.Aliases, scheme)
		return b.Capabilities != nil && isURL && hasScheme
	})
}

// guessed is what a sample of the source has shown.
type guessed struct {
	columns []columnar.Column
	tables  []tableEntry // instead of columns, if the job has many
	failure string       // the error that the sample caused, if any
}

func guessColumns(ctx context.Context, a *app, p plan.Plan, key string) (guessed, error) {
	p.Source.Detect = cmp.Or(p.Source.Detect, new(true)) // there is no state to consult
	run := plan.NextRun(a.wiring.Now())
	p.Vars = p.RunVars(key, run)
	found, _, err := a.wiring.Sources().Find(ctx, p.Of(run))
	if err != nil {
		return guessed{}, sourceError(err)
	}

	columns, err := a.engine(stateLocation{}).Exporter().Schema.GuessColumns(ctx, p, found)
	source.Close(found)
	if err != nil {
		return guessed{}, err
	}
	return guessed{columns: columns, failure: tryColumns(ctx, a, p, key, columns)}, nil
}

// tryColumns parses the first rows with the inferred columns and returns the error text, if any.
func tryColumns(ctx context.Context, a *app, p plan.Plan, key string, columns []columnar.Column) string {
	p.Infer = false
	p.Columns = nil
	for _, c := range columns {
		c.Type.Kind = cmp.Or(c.Type.Kind, columnar.String)
		p.Columns = append(p.Columns, runstate.Column{Name: c.Name, Type: c.Type.String(), Required: c.Required})
	}

	quiet := a.engine(stateLocation{})
	quiet.Log = slog.New(slog.DiscardHandler) // inference has logged what was detected
	shown, err := previewFormat(a, p.Sinks[0])
	if err == nil {
		_, err = quiet.Preview(ctx, p, key, plan.DefaultSampleRows, shown, io.Discard)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// jsonStart matches the start of a JSON object or array of objects.
var jsonStart = regexp.MustCompile(`^\s*(\[\s*)?\{`)

// guessFormat detects the source format from the extension or content, unless it was given.
func guessFormat(ctx context.Context, a *app, env job.Env, values, source map[string]any) error {
	from, _ := source["path"].(string)
	from = a.fileLocation(from)
	if source["table"] != nil || source["tables"] != nil || source["query"] != nil || env.IsDatabase(from) {
		return nil
	}

	// For a directory, an archive or a list, each run detects the format and each file's dialect.
	info, err := os.Stat(from)
	isDirectory := err == nil && info.IsDir()
	namesDirectory := strings.HasSuffix(from, "/") || strings.HasSuffix(from, glob.Recursive)
	isList := from == "" && source["command"] == nil
	if isDirectory || namesDirectory || format.Extension(from) == "zip" || isList {
		return nil
	}

	if source["format"] == nil {
		source["format"] = formatByName(a, from)
	}
	name := source["format"]
	if name != "" && name != "lines" && name != "csv" {
		return nil
	}

	start, err := firstLines(ctx, a, env, values, source)
	if err != nil {
		return err
	}
	given, _ := source["csv"].(map[string]any)
	dialect, isCSV := csv.GuessDialect(start, given)
	switch {
	case name != "csv" && jsonStart.Match(start):
		source["format"] = "ndjson"
	case name != "csv" && !isCSV:
		source["format"] = "lines"
	default:
		source["format"] = "csv"
		if len(dialect) > 0 {
			source["csv"] = dialect
		}
	}
	return nil
}

// formatByName returns the format for a file's extension, or "".
func formatByName(a *app, name string) string {
	name, _ = pgp.CutExtension(name)
	name, _ = format.CutCompression(name)
	for _, k := range a.wiring.Formats {
		if slices.ContainsFunc(k.Exts, func(ext string) bool { return strings.HasSuffix(strings.ToLower(name), "."+ext) }) {
			return k.Name
		}
	}
	return ""
}

// firstLines returns the first lines of the source, unparsed.
func firstLines(ctx context.Context, a *app, env job.Env, values, source map[string]any) ([]byte, error) {
	source = maps.Clone(source)
	source["format"] = "lines"
	delete(source, "column_names")
	for _, k := range a.wiring.Formats {
		delete(source, k.Name)
	}

	to := a.fileLocation(fmt.Sprint(config.ValueAt(values, "sinks.0.to")))
	if takesRecords(env, to) {
		to = "out/" // never written; a table would need its other settings
	} else if formatByName(a, to) != "" {
		to += ".d/" // never written; a file's extension would select another format
	}

	sink := map[string]any{"to": to}
	s := &config.Settings{Values: map[string]any{"source": source, "vars": values["vars"], "sinks": []any{sink}}}
	j, err := s.Decode(env)
	if err != nil {
		return nil, err
	}
	lines, err := previewFormat(a, j.Plan.Sinks[0])
	if err != nil {
		return nil, err
	}

	var start bytes.Buffer
	_, err = a.engine(stateLocation{}).Preview(ctx, j.Plan, env.Key, dialectSampleLines, lines, &start)
	return start.Bytes(), err
}
