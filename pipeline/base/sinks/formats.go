package sinks

import (
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// CheckWritable fails if a sink's format cannot represent the plan's columns.
func (opener *Opener) CheckWritable(p plan.Plan, head []byte) error {
	schema, err := p.Schema()
	if err != nil {
		return err
	}
	if p.Infer && len(p.Columns) == 0 {
		return nil // there is nothing to write
	}
	for _, s := range p.Sinks {
		if s.Records != nil {
			continue
		}
		w, err := opener.Writer(s)
		if err != nil {
			return err
		}
		if s.Rejects {
			continue
		}
		written, err := s.Partition(schema)
		if err != nil {
			return advice.Errorf("%s of %s %w", advice.Key("partition_by"), s.To, err)
		}
		if _, err := w.NewEncoder(io.Discard, format.Target{Schema: written, Head: head}); err != nil {
			return fmt.Errorf("%s cannot be written to %s: %w", s.Format, s.To, err)
		}
	}
	return nil
}

// WithStagers returns a plan's open sinks, each with a Stager. head is the header for passthrough mode.
func (opener *Opener) WithStagers(p plan.Plan, run runstate.Token, open []*features.Sink, head []byte) ([]*features.Sink, error) {
	all := slices.Clone(open)
	for i, s := range p.Sinks {
		if s.Rejects {
			head = nil // the rejects sink is last
		}
		if open[i].Stager != nil {
			continue
		}
		if open[i].Bytes == nil {
			return nil, fmt.Errorf("%s cannot be used as a destination", s.To)
		}
		w, err := opener.Writer(s)
		if err != nil {
			return nil, err
		}
		if retypesTimes(p, s) {
			return nil, cause.Tag(fmt.Errorf("clinkctl 0.1.0 began run %s with time columns, which compat now writes as strings; export its rows again",
				run), stage.ErrUnpublishable)
		}
		if s.PGP != nil {
			if all[i], err = opener.encrypting(p, s, open[i]); err != nil {
				return nil, err
			}
		}
		all[i] = all[i].Formatted(w, head)
	}
	return all, nil
}

// retypesTimes reports whether the first release began a run whose Parquet files have other types than
// it would get now. One export must not have both.
func retypesTimes(p plan.Plan, s plan.Sink) bool {
	if p.Revision > 0 || fmt.Sprint(s.Options["compat"]) != "true" {
		return false
	}
	schema, err := p.Schema()
	return err == nil && slices.ContainsFunc(schema.Columns, hasTime)
}

func hasTime(c columnar.Column) bool {
	return c.Type.Kind == columnar.Time || slices.ContainsFunc(c.Type.Fields, hasTime)
}

// Writer returns a sink's output format.
func (opener *Opener) Writer(p plan.Sink) (format.Writer, error) {
	f, err := opener.Catalog.Format(p.Format, p.Options)
	if err != nil {
		return nil, err
	}
	w, ok := f.(format.Writer)
	if !ok {
		return nil, fmt.Errorf("format %s cannot be written", p.Format)
	}
	return w, nil
}

// Warnings describes the columns of a plan that common readers of its output formats reject.
func (opener *Opener) Warnings(p plan.Plan) []message.Message {
	return message.Distinct(append(opener.FormatWarnings(p), p.Warnings()...))
}

// FormatWarnings returns the formats' share of Warnings for the tables of one job, as if all their
// columns were in one table. Those of several tables are named TABLE.COLUMN.
func (opener *Opener) FormatWarnings(tables ...plan.Plan) (warnings []message.Message) {
	if len(tables) == 0 {
		return nil
	}
	all := make([]columnar.Schema, len(tables[0].Sinks))
	for _, p := range tables {
		p.Copied = false
		schema, err := p.Schema()
		if err != nil {
			continue // validation reports invalid plans, here and below
		}
		for i, s := range p.Sinks {
			written, _ := s.Partition(schema)
			if written == nil {
				continue
			}
			for _, c := range written.Columns {
				if len(tables) > 1 {
					c.Name = p.Source.Table + "." + c.Name
				}
				all[i].Columns = append(all[i].Columns, c)
			}
		}
	}
	for i, s := range tables[0].Sinks {
		w, _ := opener.Writer(s)
		warnings = append(warnings, writerWarnings(w, &all[i], tables)...)
	}
	return warnings
}
