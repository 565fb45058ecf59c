package sinks

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Assumptions are what a job takes for granted at a destination whose lifecycle rules it cannot read.
type Assumptions struct {
	plan   plan.Plan
	sink   plan.Sink
	hold   stage.UnreadRules // of the bucket that has the staged files
	expiry stage.UnreadRules // of the bucket that has the commit records
}

// AssumptionsOf returns the assumptions in the limits of one of a plan's sinks.
func AssumptionsOf(p plan.Plan, s plan.Sink, l stage.Limits) Assumptions {
	a := Assumptions{plan: p, sink: s}
	if l.Hold > 0 {
		a.hold = l.HoldAssumed
	}

	hasCommitRecords := !s.Rejects && s.Under == ""
	if hasCommitRecords {
		a.expiry = l.ExpiryAssumed
	}
	return a
}

func (a Assumptions) ofHold() bool   { return a.hold != stage.UnreadRules{} }
func (a Assumptions) ofExpiry() bool { return a.expiry != stage.UnreadRules{} }

// Condition returns the assumptions as a qualification of the guarantee, or "" if there are none.
func (a Assumptions) Condition() string {
	if !a.ofHold() && !a.ofExpiry() {
		return ""
	}
	return "assuming that " + a.claims(features.AssumedHold)
}

func (a Assumptions) claims(hold time.Duration) string {
	var claims []string
	if a.ofHold() {
		claims = append(claims, fmt.Sprintf("staged files last %.0fh", hold.Hours()))
	}
	if a.ofExpiry() {
		claims = append(claims, "commit records do not expire")
	}
	return strings.Join(claims, " and ")
}

// Objection returns why the job must not rely on the assumptions, or "" if it may.
func (a Assumptions) Objection() string {
	switch p := a.plan; {
	case a.Condition() != "" && p.ExactlyOnce:
		return "the job requires guarantee: " + ExactlyOnce
	case a.ofExpiry() && p.Incremental != nil:
		return "one of them could delete the job's position"
	case a.ofExpiry() && a.sink.Numbered():
		return "one of them could make {part} start again at 1"
	case a.ofHold() && neededHold(p) >= features.AssumedHold:
		return fmt.Sprintf("a run may need its staged files for %s", neededHold(p))
	}
	return ""
}

// Check fails if the job must not rely on the assumptions.
func (a Assumptions) Check() error {
	objection := a.Objection()
	if objection == "" {
		return nil
	}
	return outcome.Failf(outcome.Usage, nil, "destination %s: cannot read the bucket's lifecycle rules, and %s; %s", a.sink.To, objection, a.Remedy()).
		Because(cause.UnreadableLifecycle)
}

// Remedy says how to do without the assumptions. It uses --set, which works with and without a job
// file, and can tell one sink's options from those of another sink or of the source.
func (a Assumptions) Remedy() string {
	var permissions, sections []string
	if a.ofHold() {
		permissions = append(permissions, a.hold.Permission)
		sections = append(sections, a.hold.Backend)
	}
	if a.ofExpiry() {
		permissions = append(permissions, a.expiry.Permission)
		sections = append(sections, a.recordsSection())
	}
	allow := "allow " + strings.Join(slices.Compact(permissions), " and ")
	if !a.takesHolds() {
		return allow
	}

	const day = 24 * time.Hour
	hold := neededHold(a.plan).Truncate(day) + day
	index := slices.IndexFunc(a.plan.Sinks, func(s plan.Sink) bool { return s.To == a.sink.To || s.To == a.sink.Under })
	var flags []string
	for _, section := range slices.Compact(sections) {
		flags = append(flags, fmt.Sprintf("--set sinks.%d.%s.holds=%.0fh", max(index, 0), section, hold.Hours()))
	}
	return fmt.Sprintf("%s, or make sure that %s, and add %s", allow, a.claims(hold), strings.Join(flags, " "))
}

// takesHolds reports whether the job can give options to the bucket. It cannot for rejects, or for the
// metadata_to of a file backend that keeps its records elsewhere by itself, as SFTP does.
func (a Assumptions) takesHolds() bool {
	hasOwnMetadataTo := a.sink.Records == nil && !a.ofHold() && splitsink.Base(a.sink.Reach).To == ""
	return !a.sink.Rejects && !hasOwnMetadataTo
}

// recordsSection returns the key of the sink's options for the bucket of its commit records. A
// metadata_to shares the destination's options unless the job gives it others.
func (a Assumptions) recordsSection() string {
	records := splitsink.Base(a.sink.Reach)
	if records.To == "" {
		return a.expiry.Backend
	}

	data := splitsink.Data(a.sink.Place())
	scheme, _, _ := strings.Cut(records.To, "://")
	sharesOptions := strings.HasPrefix(data.To, scheme+"://") && maps.EqualFunc(data.Reach, records.Reach, reflect.DeepEqual)
	if sharesOptions {
		return a.expiry.Backend
	}
	return "metadata_options"
}
