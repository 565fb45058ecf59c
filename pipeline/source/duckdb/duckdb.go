package duckdb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Env is what the connector takes from the rest of the program.
type Env struct {
	Sources func() source.Opener // opens the declared tables and the result
	Formats func(name string, options map[string]any) (format.Format, error)
	Host    vfs.Host // locks the temporary directory
}

// Connector returns the connector that runs Source.Query over Plan.Inputs.
func Connector(env Env) source.Connector {
	return source.Connector{
		Name:  plan.ConnectorDuckDB,
		Check: check,
		Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			removeAbandoned(env.Host, filepath.ToSlash(tempDir(p)))
			return &snapshot{Env: env, ctx: ctx, plan: p}, nil
		},
	}
}

// snapshot implements source.Snapshot. The query runs when its only split is opened.
type snapshot struct {
	Env
	ctx      context.Context
	plan     plan.Plan
	inputs   []*table       // the tables that the query reads
	opened   int            // how many of the inputs have their columns and splits
	result   []resultColumn // the query's columns; nil until the inputs are open
	convert  conversion
	warnings []stage.Check
	rejected []source.Rejected // the bad records of the inputs
}

// Bind opens the inputs, so that a missing file or column is reported before the run starts.
func (s *snapshot) Bind(_ context.Context, p plan.Plan) (err error) {
	p.Inputs = s.plan.Inputs // keep any columns that were inferred for the inputs
	s.plan = p

	if err := s.openInputs(); err != nil {
		return err
	}
	s.convert, err = newConversion(p, s.result)
	return err
}

// Review implements features.SourceReviewer. It returns the warnings about the inputs' columns and
// the conversion of the result.
func (s *snapshot) Review() []stage.Check {
	checks := slices.Clone(s.warnings)
	for _, w := range s.convert.read.Warnings() {
		checks = append(checks, stage.Check{Name: "columns", Detail: w.Text, Fix: w.Fix, Warning: true})
	}
	return checks
}

// Open copies the inputs to a temporary directory, runs the query there, and returns a reader of the
// result. Closing the reader removes the directory.
func (s *snapshot) Open(ctx context.Context, _ runstate.Range) (_ source.Reader, err error) {
	// The copies and the query stop when either ctx or the snapshot's context ends.
	queryCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(s.ctx, cancel)
	defer stop()

	dir, err := newWorkDir(s.Host, tempDir(s.plan))
	if err != nil {
		return nil, spill.Advise(fmt.Errorf("create a temporary directory for DuckDB: %w", err))
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, dir.Close())
		}
	}()

	for i, t := range s.inputs {
		if err := s.copyInput(queryCtx, t, path.Join(dir.path, inputFile(i))); err != nil {
			return nil, fmt.Errorf("table %s: %w", s.plan.Inputs[i].Name, err)
		}
	}
	s.closeInputs()

	if err := execute(queryCtx, s.plan, len(s.result), s.convert.written, dir.path); err != nil {
		return nil, err
	}

	// Read the result like any Parquet source, with the job's rules for bad rows.
	spec := s.convert.read
	spec.Source = plan.Source{Path: path.Join(dir.path, resultFile), Literal: []string{dir.path}, Format: "parquet", Hive: new(false)}
	spec.Sinks = slices.DeleteFunc(slices.Clone(s.plan.Sinks), func(s plan.Sink) bool { return !s.Rejects })
	spec.FailBadRows = s.plan.FailBadRows
	spec.Subtasks = 1

	result, err := findTable(ctx, s.Sources(), spec)
	if err == nil {
		result.secret = callsGetenv(s.plan)
		if err = result.open(nil); err != nil {
			_ = result.Close() // read-only
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read DuckDB's result: %w", err)
	}

	return &reader{table: result, dir: dir, rejected: s.rejected}, nil
}

// copyInput writes a table's rows to a Parquet file and keeps its rejected records.
func (s *snapshot) copyInput(ctx context.Context, t *table, name string) (err error) {
	parquet, err := s.Formats("parquet", map[string]any{"compression": "snappy"})
	if err != nil {
		return err
	}
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()

	encoder, err := parquet.(format.Writer).NewEncoder(file, format.Target{Schema: t.schema})
	for err == nil {
		err = s.copyRowGroup(ctx, t, encoder)
	}
	if err != io.EOF {
		return err
	}

	// Make sure that the source has not changed while it was read.
	if _, err := t.source.Check(ctx, t.read); err != nil {
		return err
	}
	return encoder.Close()
}

const rowGroupBytes = 16 << 20

// copyRowGroup encodes about rowGroupBytes of a table's rows as one row group. It returns io.EOF
// after the table's last rows.
func (s *snapshot) copyRowGroup(ctx context.Context, t *table, encoder format.Encoder) (end error) {
	var d decoder
	var batch columnar.Batch

	// Two blocks take turns. The part may still refer to the block that was encoded last, so only
	// the spare block's memory can be reused.
	var spare, encoded source.Block
	part := encoder.NewPart()
	for size := int64(0); size < rowGroupBytes; {
		spare, end = t.next(ctx, format.Limit{}, spare)
		if end != nil {
			break
		}

		rejected, err := d.Decode(ctx, spare, &batch)
		s.rejected = append(s.rejected, rejected...)
		if err == nil && len(rejected) > 0 {
			err = s.plan.CheckRejects(int64(len(s.rejected)), s.rejected[0].Err)
		}
		if err != nil {
			return err
		}
		if batch.Rows == 0 {
			continue
		}

		t.unpad(&batch)
		if err := t.checkComparisons(&batch); err != nil {
			return d.Place(ctx, err)
		}
		if err := part.Encode(&batch); err != nil {
			return d.Place(ctx, err)
		}
		spare, encoded = encoded, spare
		size += batch.Size()
	}

	if encoded == nil { // there were no rows
		return end
	}
	if err := part.End(); err != nil {
		return err
	}
	if err := encoder.Append(part); err != nil {
		return err
	}
	return end
}

func (s *snapshot) closeInputs() {
	for _, t := range s.inputs {
		_ = t.Close() // read-only
	}
	s.inputs = nil
}

func (s *snapshot) Close() error {
	s.closeInputs()
	return nil
}

// Split implements source.Source. The result is a single split, whose length is unknown until the
// query has run.
func (s *snapshot) Split(context.Context) ([]runstate.Split, error) {
	return []runstate.Split{{Part: s.plan.Source.Path, To: runstate.Unknown, Unit: "blocks"}}, nil
}

// Infer implements source.Source. It returns the job's declared columns or, without any, the columns
// of the query's result.
func (s *snapshot) Infer(context.Context) (columns []columnar.Column, err error) {
	if !s.plan.Infer {
		scope, err := s.plan.Scope()
		return scope.Columns, err
	}

	err = s.openInputs()
	for _, c := range s.result {
		columns = append(columns, c.inferred())
	}
	return columns, err
}

// The other methods of source.Source concern stored files, and do not apply to a query's result.

func (s *snapshot) Size(runstate.Range) int64            { return 0 }
func (s *snapshot) Head(context.Context) ([]byte, error) { return nil, nil }
func (s *snapshot) Copies(context.Context) (bool, error) { return false, nil }
func (s *snapshot) Check(context.Context, []runstate.Range) ([]message.Message, error) {
	return nil, nil
}
