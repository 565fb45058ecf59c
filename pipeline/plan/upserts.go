package plan

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Upserts reports whether the sink applies its rows as changes: by key, unless it is a mirror without one.
func (s Sink) Upserts() bool {
	return s.Records != nil && (len(s.Records.PrimaryKey) > 0 || s.Records.Mirrors)
}

// FollowsDatabase reports whether the job upserts from a log of changes or from a cursor.
func (p Plan) FollowsDatabase() bool {
	upserts := func(rule TableRule) bool { return slices.ContainsFunc(rule.Sinks, Sink.Upserts) }
	return p.Incremental != nil && !p.Source.Traits().Files && (upserts(RuleOf(p)) || slices.ContainsFunc(p.Rules, upserts))
}

// OnlyUpserts reports whether every row sink does.
func (p Plan) OnlyUpserts() bool {
	return len(p.Sinks) > 0 && !slices.ContainsFunc(p.Sinks, func(s Sink) bool { return !s.Rejects && !s.Upserts() })
}

// ReadsRowKind reports whether the source's row kinds are read or replaced.
func (p Plan) ReadsRowKind() bool {
	return slices.ContainsFunc(p.Columns, func(c runstate.Column) bool { return c.Name == stage.RowKind || c.From == stage.RowKind })
}

// UpsertKeys returns the primary key of each sink that upserts, including OtherSinks.
func (p Plan) UpsertKeys() (keys [][]string) {
	for _, sinks := range [][]Sink{p.Sinks, p.OtherSinks} {
		for _, s := range sinks {
			if s.Upserts() {
				keys = append(keys, s.Records.PrimaryKey)
			}
		}
	}
	return keys
}

// Changelog reports whether the rows have kinds that a sink applies.
func (p Plan) Changelog() bool {
	return len(p.UpsertKeys()) > 0 && (p.ReadsRowKind() || strings.Contains(p.Select, stage.RowKind))
}

// KeepsFlawed reports whether the source's decoders leave a record with invalid values in the batch,
// because it may be a delete, which needs only its key.
func (p Plan) KeepsFlawed() bool { return !p.Source.Strict && p.Changelog() }

// Pairs reports whether rows may be removed from a changelog. Whether one can be depends on its
// neighbours, so one goroutine reads the whole source in order.
func (p Plan) Pairs() bool { return (p.Rejects() || p.Where != "") && p.Changelog() }

// AddRowKind makes an upsert of NDJSON read row kinds, which may first appear in any record.
func (p *Plan) AddRowKind() {
	if p.OnlyChangelogs() && p.Source.Format == "ndjson" && p.Source.Options["missing"] != "fail" && p.Select == "" && len(p.Columns) > 0 && !p.ReadsRowKind() {
		p.Columns = append(slices.Clip(p.Columns), runstate.Column{Name: stage.RowKind, Type: "string"})
	}
}

// OnlyChangelogs reports whether every row sink upserts or sends tombstones.
func (p Plan) OnlyChangelogs() bool {
	return len(p.Sinks) > 0 && !slices.ContainsFunc(p.Sinks, func(s Sink) bool {
		return !s.Rejects && !s.Upserts() && (s.Records == nil || s.Records.TombstoneKey == "")
	})
}

// Appends reports whether the sink is a table or topic whose rows a later run cannot replace.
func (s Sink) Appends() bool { return s.Records != nil && !s.Records.Replaces && !s.Upserts() }
