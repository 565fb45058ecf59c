package doctor

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// checkLog checks the source of a change capture job.
func (d *doctor) checkLog(ctx context.Context, x *Examined, p plan.Plan, again int) {
	report, err := d.examiner.InspectLog(ctx, p, again)
	if err = cmp.Or(report.Problem, err); err != nil && outcome.FailedResult(err).Next != nil {
		x.Fail("log", err.Error(), "run "+outcome.FailedResult(err).Next.String())
	} else {
		tryAll(ctx, x, "log", err)
	}
	for _, warning := range report.Warnings {
		x.WarnOf("log", warning, "")
	}
	x.Checks = append(x.Checks, report.Checks...)
	switch s := report.Status; {
	case s == nil, s.Lost: // a lost log has been reported as a problem or a warning
	case s.Retention != nil:
		x.Pass("retention", s.String())
	case s.Margin == nil:
		x.Warn("slot", s.String()+", so a job that stops can fill the server's disk", "set max_slot_wal_keep_size")
	default:
		x.Pass("slot", s.String())
	}
}
