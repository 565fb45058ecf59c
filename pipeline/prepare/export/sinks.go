package export

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// prepareSinks probes the table's sinks, and readies them for its columns.
func (o *opened) prepareSinks(ctx context.Context, t *openTable) error {
	steps := []func(context.Context, *openTable) error{
		o.probe, o.recordDrops, o.alter, checkSchema, stampTables, o.checkLimits,
	}
	for _, step := range steps {
		if err := step(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// probe tests that the run can use the table's sinks and manifest locations. For a member (a table
// of many), the probe of its root covers the manifest location and an ordinary directory.
func (o *opened) probe(ctx context.Context, t *openTable) error {
	if t.Plan.File() { // the probes of one directory use the same names
		defer o.fileProbes.Lock(ctx)()
	}

	for i, s := range t.plans {
		sink := t.Open[i]
		member := s.Under != ""
		ordinaryDirectory := s.Records == nil && !s.File && s.Layout != plan.LayoutDir
		if member && ordinaryDirectory {
			if sink.ProbeSharer != nil {
				sink.ProbeSharer.UseProbeResult(o.root.Open[i].ProbeSharer.ProbeResult())
			}
			continue
		}

		if err := sinks.Probe(ctx, sink, t.Run); err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		if member {
			continue
		}
		if err := sinks.Probe(ctx, t.manifests[i], t.Run); err != nil {
			return outcome.DestinationFailure(s.ManifestTo.To, err)
		}
	}
	return nil
}

// recordDrops records that the exports to a missing destination table are lost, before the run
// creates the table again. It warns if more exports are lost than the run overwrites, unless the
// run reads the table from a position.
func (o *opened) recordDrops(ctx context.Context, t *openTable) error {
	ledger := o.ledgerOf(t)
	for i, s := range ledger.Plans {
		if s.Records == nil || s.ReplacesAll() || s.Tables != "" {
			continue
		}

		lost, err := ledger.RecordDrop(ctx, i)
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		if lost > 0 {
			t.dropped = append(t.dropped, s.To)
		}
		if lost > len(o.Supersedes) && t.Range == nil {
			message.Warnf("lost_export", "the table is missing, so the rows of its earlier exports are gone; run their keys again to see how to reload them").
				Log(t.Log, "destination", s.To, "exports", lost)
		}
	}
	return nil
}

// alter adds and widens the columns that the run needs, and opens those tables again.
func (o *opened) alter(ctx context.Context, t *openTable) error {
	if len(t.changes) == 0 {
		return nil
	}

	for i, s := range t.plans {
		altered, err := t.resolver.Alter(ctx, t.changes, s.To)
		if err != nil {
			return err
		}
		if !altered {
			continue
		}

		sink, err := o.openSink(ctx, t.Request, s)
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		_ = t.Open[i].Close() // nothing was staged
		t.Open[i] = sink
		if sink.Identity() != t.ids[i].Identity {
			return outcome.DestinationFailure(s.To, stage.ErrElsewhere)
		}
	}
	return nil
}

// noteAddedColumns records at the table's destinations which columns the run is about to add.
func noteAddedColumns(ctx context.Context, t *openTable) error {
	for i, s := range t.plans {
		if err := schema.WriteNotes(ctx, t.compared, s.To, t.Open[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkSchema lets tables and topics validate the columns.
func checkSchema(ctx context.Context, t *openTable) error {
	columns, err := t.Plan.Schema()
	unknown := t.Plan.Infer && len(t.Plan.Columns) == 0
	if err != nil || t.Input == nil || unknown {
		return err
	}

	for i, sink := range t.Open {
		if sink.Table == nil {
			continue
		}
		if err := sink.Table.CheckSchema(ctx, columns); err != nil {
			return tableFailure(t.plans[i].To, err)
		}
	}
	return nil
}

// tableFailure is outcome.DestinationFailure for a table, whose lock is no outage of its server.
func tableFailure(to string, err error) error {
	if errors.Is(err, stage.ErrBusy) {
		return outcome.Failf(outcome.Locked, nil, "destination %s: %w", to, err).Because(cause.DestinationLocked)
	}
	return outcome.DestinationFailure(to, err)
}

// checkLimits rejects a destination that may delete staged data before the run can finish. It sets the
// table's guarantee and deadline.
func (o *opened) checkLimits(ctx context.Context, t *openTable) error {
	p, now := t.Plan, t.Retry.Now()
	var expiry time.Duration // the shortest lifetime of commit records; 0 means unlimited
	for i, sink := range t.Open {
		s := t.plans[i]
		if c := sink.Conditional; c != nil {
			if err := sinks.CheckCondition(p, s, c.Condition()); err != nil {
				return err
			}
			t.guarantee = withCondition(t.guarantee, c.Condition())
		}
		if sink.Limited == nil {
			continue
		}

		// Hold is how long the sink is certain to keep staged data.
		limits, err := sink.Limited.Limits(ctx)
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}

		assumed := sinks.AssumptionsOf(p, s, limits)
		if err := assumed.Check(); err != nil {
			return err
		}
		t.guarantee = withCondition(t.guarantee, assumed.Condition())

		if err := sinks.CheckHold(p, limits, s.To); err != nil {
			return err
		}
		if limits.Hold > 0 {
			t.deadline = earliest(t.deadline, now.Add(limits.Hold))
		}

		if s.Under != "" {
			continue // its root has the commit records, and the same credentials
		}
		if err := o.checkLifecycle(t, s, limits); err != nil {
			return err
		}
		if limits.Expiry > 0 {
			expiry = min(cmp.Or(expiry, limits.Expiry), limits.Expiry)
		}
		if !limits.Access.IsZero() && limits.Access.Before(now.Add(time.Duration(p.MaxRun))) {
			message.Warnf("expiring_credentials", "the credentials may expire before the run ends; if they do, renew them and resume").
				Log(t.Log, "destination", s.To, "end", limits.Access.UTC().Format(time.RFC3339), "max_run", time.Duration(p.MaxRun))
		}
	}

	if expiry > 0 { // a lifecycle rule then deletes the evidence that the export was committed
		t.guarantee += sinks.RetriesWithin + days(expiry)
	}
	return nil
}

// days formats a duration in whole days, rounded down.
func days(d time.Duration) string { return outcome.Count(int64(d.Hours()/24), "day", "days") }

// checkLifecycle warns or fails if a bucket's lifecycle rules archive or delete a sink's commit
// records. An incremental job renews its position, so an expiration that leaves time for that gets
// a warning only when it is new.
func (o *opened) checkLifecycle(t *openTable, s plan.Sink, l stage.Limits) error {
	if s.Rejects {
		return nil
	}
	if l.Archive > 0 {
		message.Warnf("lifecycle", "commit records are archived, after which commands that read them fail; %s", sinks.KeepRecords).
			Log(t.Log, "destination", s.To, "after", days(l.Archive), "by", l.ArchiveBy)
	}

	previous := o.Previous
	switch {
	case l.Expiry > 0 && s.Numbered():
		return outcome.Failf(outcome.Usage, nil, "destination %s deletes commit records after %s (%s), so {part} could start again at 1; %s",
			s.To, days(l.Expiry), l.ExpiryBy, sinks.KeepRecords).Because(cause.ExpiringRecords)
	case l.Expiry == 0 || t.Plan.Incremental == nil:
		return nil
	case l.Expiry < position.MinExpiry:
		return outcome.Failf(outcome.Usage, nil, "destination %s deletes commit records after %s (%s), so an incremental job would lose its position; allow at least %s, %s",
			s.To, days(l.Expiry), l.ExpiryBy, days(position.MinExpiry), sinks.KeepRecords).
			Because(cause.ExpiringRecords)
	case previous == nil || !strings.Contains(previous.Begun.Guarantee, sinks.RetriesWithin):
		message.Warnf("lifecycle", "commit records expire, so the job must run at least every %s to renew its position; otherwise %s", days(l.Expiry/2), sinks.KeepRecords).
			Log(t.Log, "destination", s.To, "after", days(l.Expiry), "by", l.ExpiryBy)
	}
	return o.CheckExpired(s.To, l.Expiry)
}

// withCondition appends a condition to the text of a delivery guarantee, unless it is already
// there.
func withCondition(guarantee, condition string) string {
	condition = strings.TrimSpace(condition)
	if strings.Contains(guarantee, condition) {
		return guarantee
	}
	return guarantee + " " + condition
}

// earliest returns the earlier of two deadlines, where the zero time is none.
func earliest(a, b time.Time) time.Time {
	sooner := !b.IsZero() && b.Before(a)
	if a.IsZero() || sooner {
		return b
	}
	return a
}

// checkDistinctSinks fails if two of a run's sinks are the same destination or share a directory. Only
// different single files under the same root (one destination of many tables) may share one.
func checkDistinctSinks(b *runstate.Begun) error {
	byIdentity, byFolder := map[string]int{}, map[string]int{} // the index of the first sink with each
	for i, id := range b.Sinks {
		folder := stage.FolderOf(id.Identity)
		other, conflicts := byIdentity[id.Identity]
		first, sharesFolder := byFolder[folder]
		if !sharesFolder {
			byFolder[folder] = i
		}
		if sharesFolder && !conflicts {
			isDirectory := folder == id.Identity || folder == b.Sinks[first].Identity
			other = first
			conflicts = isDirectory || b.RootOf(first) != b.RootOf(i)
		}

		if conflicts {
			return outcome.Failf(outcome.Usage, nil,
				"%s and %s resolve to the same destination; choose another path, or exclude the table",
				b.Sinks[other].To, id.To).Because(cause.SameDestination)
		}
		byIdentity[id.Identity] = i
	}
	return nil
}

// checkLoadOrder fails if the foreign keys of a database keep the members from being loaded together.
func (o *opened) checkLoadOrder(ctx context.Context) error {
	for i, root := range o.root.Open {
		if root.JointLoader == nil || len(o.members) == 0 {
			continue
		}

		var tables []stage.Sink
		for _, t := range o.members {
			if t.Open[i].JointMirror == nil { // mirrors apply changes in the source's order
				tables = append(tables, t.Open[i].Sink)
			}
		}
		if _, err := root.JointLoader.Order(ctx, tables); err != nil {
			return outcome.DestinationFailure(o.root.plans[i].To, err)
		}
	}
	return nil
}

// checkQuarantined fails if a quarantined run of the same export still has published files.
func (o *opened) checkQuarantined(ctx context.Context) error {
	asides, err := o.Store.Asides(o.req.Plan.Name)
	if err != nil {
		return outcome.Fail(outcome.NeedsIntervention, nil, err).Because(cause.Occupied)
	}

	for _, a := range asides {
		// If nothing is known of the run, it matters only without a key, since a committed key would
		// have a commit record. Otherwise there is still no plan to compare, so any export of the
		// same source matches.
		mayBeRequested := o.req.Key == ""
		if b := a.Begun; b != nil {
			mayBeRequested = isRequested(o.req, &runstate.Begun{Key: b.Key, Again: b.Again, Fingerprint: b.Fingerprint})
		}
		if !mayBeRequested {
			continue
		}

		visible, err := sinks.VisibleIn(ctx, a.Run, o.openSinks(), o.outline().Sinks)
		if err != nil {
			return outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
		}
		if len(visible) > 0 {
			return outcome.Failf(outcome.NeedsIntervention, nil, "run %s of this key was quarantined (%s), and %s still contains %s; delete those files and retry",
				a.Run, a.Why, visible[0].To, strings.Join(visible[0].Names, ", ")).Because(cause.Occupied)
		}
	}
	return nil
}
