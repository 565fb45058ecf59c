package verify

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// upserted reports whether an export's rows were applied as changes, so that no file need hold them.
func (v *verifier) upserted(x *exportCheck) bool {
	p, i := v.planFor(x)
	return i >= 0 && p.Sinks[i].Upserts()
}

// compareChangelog checks that a table reflects the last change of each key in an export's source.
// It ignores the table's other keys, which belong to other exports. The sink must be a
// stage.TableComparer.
func (v *verifier) compareChangelog(ctx context.Context, x *exportCheck) error {
	var sink *features.Sink
	var comparison stage.Comparison
	defer func() {
		if comparison != nil {
			comparison.Close()
		}
		_ = sinks.CloseAll([]*features.Sink{sink}) // it has only read
	}()

	open := func(r *replay, _ string) (*features.Sink, error) {
		columns, err := r.Plan.Schema()
		if err != nil {
			return nil, err
		}

		at := x.site.At
		at.Shape = r.Plan.Sinks[0].Shape
		sink, err = v.Sinks.Open(ctx, at, false)
		if err != nil {
			return nil, err
		}

		v.Activity.Begin("reading the rows of "+x.To, 0)
		comparison, err = sink.TableComparer.CompareTable(ctx, columns, nil)
		return &features.Sink{Stager: comparison, Screener: sink.Screener}, err
	}

	compare := func(*replay, []runstate.Handle) error {
		found, err := comparison.Result(ctx)
		if err != nil {
			return err
		}

		diff := stage.RowDiff{Missing: found.Missing.Rows, Altered: found.Altered.Rows, Extra: found.Undeleted.Rows, Mutable: true}
		example := func(s stage.KeySample, problem string) {
			if len(s.Keys) > 0 {
				diff.Examples = append(diff.Examples, fmt.Sprintf("key %s %s", s.Keys[0], problem))
			}
		}
		example(found.Missing, "is missing")
		example(found.Altered, "has other values")
		example(found.Undeleted, "should have been deleted")

		v.judgeRows(x, diff)
		return nil
	}

	return v.restage(ctx, x, open, compare)
}
