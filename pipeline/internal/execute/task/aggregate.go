package task

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// aggregator computes the aggregates of a plan's checks for one goroutine. A nil aggregator only decodes.
type aggregator struct {
	checks  *transform.Checks
	counted []transform.Verdict

	// In passthrough mode, the checks get their columns from a decoder of their own.
	isPassthrough bool
	reader        source.Reader
	decoder       source.Decoder
	batch         columnar.Batch
}

// newAggregator returns nil if the plan's checks need not see the rows.
func newAggregator(p plan.Plan) (*aggregator, error) {
	if !p.AggregatesRows() {
		return nil, nil
	}
	checks, err := p.CompileChecks()
	if err != nil {
		return nil, err
	}
	return &aggregator{checks: checks, isPassthrough: len(p.Checks.Columns) > 0}, nil
}

// startAggregators gives each worker an aggregator, if anyone wants the aggregates.
func (s *subtask) startAggregators() (err error) {
	if s.Aggregated == nil {
		return nil
	}
	for i := range s.workers {
		s.workers[i].aggregator, err = newAggregator(s.Plan)
		if err != nil {
			return err
		}
	}
	return nil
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
	if a.isPassthrough {
		if err := a.addRecords(ctx, d.reader, block, partials); err != nil {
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

// addRecords parses a block whose records are exported as they are, and adds them to partials.
func (a *aggregator) addRecords(ctx context.Context, reader source.Reader, block source.Block, partials *transform.Partials) (err error) {
	if a.reader != reader {
		parser, ok := reader.(sourcefiles.CheckReader)
		if !ok {
			return errors.New("the source cannot parse its records for the checks; declare its columns")
		}
		a.decoder, err = parser.NewCheckDecoder(ctx)
		if err != nil {
			return err
		}
		a.reader = reader
	}

	if _, err := a.decoder.Decode(ctx, block, &a.batch); err != nil {
		return err
	}
	*partials, err = a.checks.Add(*partials, &a.batch, nil)
	if err != nil {
		return a.decoder.Place(ctx, err)
	}
	return nil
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
