package task

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// aggregator computes the aggregates of a plan's checks for one goroutine. A nil aggregator only decodes.
type aggregator struct {
	checks  *transform.Checks
	counted []transform.Verdict

	// If the plan copies records or row groups, a parser reads the columns that the checks need.
	undecoded []runstate.Column
	ctx       context.Context // for the parser, which outlives a unit's workers
	reader    source.Reader
	parser    sourcefiles.Parser
}

// newAggregator returns nil if the plan's checks need not see the rows. The caller closes the result.
func newAggregator(ctx context.Context, p plan.Plan) (*aggregator, error) {
	if !p.AggregatesRows() {
		return nil, nil
	}
	checks, err := rowchecks.Compile(p)
	if err != nil {
		return nil, err
	}
	return &aggregator{checks: checks, undecoded: rowchecks.UndecodedColumns(p), ctx: ctx}, nil
}

// startAggregators gives each worker an aggregator, if anyone wants the aggregates.
func (s *subtask) startAggregators() (err error) {
	if s.Aggregated == nil {
		return nil
	}
	for i := range s.workers {
		s.workers[i].aggregator, err = newAggregator(s.ctx, s.Plan)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *subtask) closeAggregators() error {
	var errs []error
	for i := range s.workers {
		errs = append(errs, s.workers[i].aggregator.close())
	}
	return errors.Join(errs...)
}

// emitAggregates passes on the aggregates of the current unit, if it has any.
func (s *subtask) emitAggregates() error {
	partials := s.partials
	if partials == nil {
		return nil
	}
	s.partials = nil
	return s.Aggregated(s.unit, partials)
}

// decode is Decoder.Decode, and also adds the rows in out to partials.
func (a *aggregator) decode(ctx context.Context, d *Decoder, block source.Block, out *columnar.Batch, partials *transform.Partials) ([]source.Rejected, error) {
	if a == nil {
		return d.Decode(ctx, block, out)
	}
	if len(a.undecoded) > 0 {
		if err := a.addUndecoded(ctx, d.reader, block, partials); err != nil {
			return nil, err
		}
		return d.Decode(ctx, block, out)
	}

	rejected, err := d.Decode(ctx, block, out)
	if err != nil {
		return nil, err
	}
	*partials, err = a.checks.Add(*partials, out, a.withoutDeletes(d))
	if err != nil {
		return nil, d.Place(ctx, err)
	}
	return rejected, nil
}

// addUndecoded adds the rows of a block that is exported as it is to partials.
func (a *aggregator) addUndecoded(ctx context.Context, reader source.Reader, block source.Block, partials *transform.Partials) error {
	if a.reader != reader {
		if err := a.useReader(reader); err != nil {
			return err
		}
	}

	return a.parser.Parse(ctx, block, func(b *columnar.Batch) (err error) {
		*partials, err = a.checks.Add(*partials, b, nil)
		return err
	})
}

// useReader replaces the parser with one for the blocks of another reader.
func (a *aggregator) useReader(reader source.Reader) error {
	if err := a.close(); err != nil {
		return err
	}

	parsable, ok := reader.(sourcefiles.ParsableReader)
	if !ok {
		return errors.New("the source cannot parse its records for the checks; declare its columns")
	}
	parser, err := parsable.NewParser(a.ctx, a.undecoded)
	if err != nil {
		return err
	}
	a.reader, a.parser = reader, parser
	return nil
}

// close closes the parser, if there is one.
func (a *aggregator) close() error {
	if a == nil || a.parser == nil {
		return nil
	}
	parser := a.parser
	a.reader, a.parser = nil, nil
	return parser.Close()
}

// withoutDeletes returns the verdicts that leave a changelog's deletes out of the decoder's last batch,
// or nil if the batch has no row kinds.
func (a *aggregator) withoutDeletes(d *Decoder) []transform.Verdict {
	if len(d.changes.kind) == 0 {
		return nil
	}

	a.counted = a.counted[:0]
	for _, r := range d.rows {
		verdict := transform.True
		if r.kind.deletes() {
			verdict = transform.False
		}
		a.counted = append(a.counted, verdict)
	}
	return a.counted
}

// merge returns p with the rows of other. It may be called while another goroutine decodes.
func (a *aggregator) merge(p, other transform.Partials) transform.Partials {
	if a == nil {
		return nil
	}
	return a.checks.Merge(p, other)
}
