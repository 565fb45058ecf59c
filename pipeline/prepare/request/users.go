package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// ErrOtherRows means that two database users are not known to read the same rows.
var ErrOtherRows = errors.New("it used another database user, who may see other rows")

// userTimeout bounds the comparison of two users, which can wait for a table's lock.
const userTimeout = 5 * time.Minute

// CheckUser fails with ErrOtherRows if the job made a run under another database user, and the source does
// not show that both read the same rows. It asks the source once per run, on a connection of its own.
func (req *Request) CheckUser(b *runstate.Begun) error {
	similar := req.Compare(b)
	if !similar.OtherUser {
		return nil
	}
	if err, checked := req.users[b.Run]; checked {
		return err
	}

	ctx, cancel := context.WithTimeout(req.ctx, userTimeout)
	defer cancel()
	now := plan.Plan{Source: req.Plan.Source, Infer: true, Vars: req.Plan.RunVars(req.Key, b.Export())}
	difference, err := req.compareAccess(ctx, now, similar.Plan)
	if err != nil {
		err = outcome.SourceFailure(err)
	} else if difference != "" {
		err = outcome.Failf(outcome.Usage, nil, "run %s does not count for this job, because %w: %s", b.Export(), ErrOtherRows, difference).
			Because(cause.OtherUser)
	}

	req.users[b.Run] = err
	return err
}

// compareAccess connects to the source of the plan now, and describes why its user may read other
// rows than the user of the earlier plan then. It returns "" if both read the same rows.
func (req *Request) compareAccess(ctx context.Context, now, then plan.Plan) (string, error) {
	const perUser = "row-level security applies, or the query or a view depends on the user"

	// If the earlier run's rows depended on its user, the source need not be asked.
	recorded := ownership.AccessOf(then)
	before := cmp.Or(recorded, &access.Access{})
	hadRowSecurity := then.Source.RowSecurity != "" && then.Source.RowSecurity != plan.RowSecurityNone
	if before.PerUser || hadRowSecurity {
		return perUser, nil
	}

	src, _, err := req.Catalog.Sources().Find(ctx, now)
	if err != nil {
		return "", err
	}
	defer source.Close(src)
	if locator, ok := src.(source.Locator); ok && then.Source.Reached != "" && locator.Reached() != then.Source.Reached {
		return "it read the database " + then.Source.Reached, nil
	}

	if tables, ok := src.(tableset.Source); ok {
		return req.compareTables(ctx, tables, now, then)
	}

	var found *access.Access
	if reporter, ok := src.(access.Reporter); ok {
		found, err = reporter.Access(ctx)
	}
	if found == nil || err != nil {
		return "the source cannot compare them", err
	}

	// If the earlier run recorded nothing about its access, a policy that this user bypasses may
	// have applied to that run.
	policyUnknown := recorded == nil && then.Source.RowSecurity == "" && found.Secured
	if found.PerUser || policyUnknown {
		return perUser, nil
	}

	// An unqualified table name can resolve to another schema for another user.
	if name := found.Moved(before.Schemas); name != "" {
		return fmt.Sprintf("table %s is now in schema %s, not %s", name, found.Schemas[name], before.Schemas[name]), nil
	}
	for _, name := range found.Ambiguous {
		if before.Schemas[name] == "" {
			return "several schemas have a table " + name, nil
		}
	}

	return "", nil
}

// compareTables describes why the current user may read other rows from any of the tables of an
// earlier run, or returns "". New tables make no difference, since they have no position.
func (req *Request) compareTables(ctx context.Context, src tableset.Source, now, then plan.Plan) (string, error) {
	listing, err := src.List(ctx)
	if err != nil {
		return "", err
	}

	selects := req.Plan.TableSelector()
	for _, r := range cmp.Or(then.History, &plan.History{}).Tables {
		if r.Missing != "" || r.Postponed != nil || !selects(r) {
			continue
		}

		// A listed table is the same for all users, unless it is a view or has row-level security.
		i := slices.IndexFunc(listing.Tables, func(t tableset.Table) bool { return t.Ref == r.Table })
		isListed := i >= 0
		if isListed && !listing.Tables[i].MayFilter {
			continue
		}

		// Check the table as if it were the job's only one. For a table that is not listed, this
		// shows whether it was dropped or is hidden from this user.
		now.Source.Table = r.Table
		now.Source.Tables = nil
		difference, err := req.compareAccess(ctx, now, plan.Plan{Source: plan.Source{RowSecurity: plan.RowSecurityNone}})
		reply, _ := errors.AsType[cause.Reply](err)
		switch {
		case reply.Cause == cause.MissingTable: // the table was dropped, which the run reports
		case !isListed && (err == nil || reply.Cause == cause.Privilege):
			return "this user does not find table " + r.Table, nil
		case difference != "" || err != nil:
			return "table " + r.Table + ": " + difference, err
		}
	}

	return "", nil
}
