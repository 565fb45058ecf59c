package history

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// In a run of many tables, each destination of the job is a root, and the destinations of the single
// tables below it are its members.

// foundMember is a member of one run.
type foundMember struct {
	membership
	sink *plan.Sink
}

// pendingMember is a member that the survey has yet to open, with all of its runs.
type pendingMember struct {
	sink plan.Sink
	runs []membership
}

// addMembers opens the sites of some sets' tables, all together, and adds them to the sets and the survey.
func (v *Survey) addMembers(ctx context.Context, sets []*Set) {
	var members []foundMember
	for _, set := range sets {
		members = append(members, v.membersOf(set)...)
	}

	pending := v.unopened(members)
	if v.onlyLosses && len(pending) > 0 {
		pending = v.withoutIntact(ctx, pending)
	}

	opened := make([]*Site, len(pending))
	batch.Each(ctx, len(pending), batch.Width, func(ctx context.Context, i int) {
		// Without the member's settings, its layout must be detected.
		sink := pending[i].sink
		if sink.Format == "" {
			sink = v.withLayout(ctx, sink)
		}
		opened[i] = v.openAndList(ctx, sink, !v.deleting)
	})
	v.loadManifests(ctx, opened)
	for _, site := range opened {
		v.include(site)
	}

	for _, m := range members {
		if site := v.byAddress[v.addressOf(*m.sink)]; site != nil {
			site.memberOf[m.set.Run] = m.membership
			m.set.Members = append(m.set.Members, site)
		}
	}
}

// membersOf returns a set's members. If they cannot be determined, it records the root's manifest as damaged.
func (v *Survey) membersOf(set *Set) []foundMember {
	find := v.listedMembers
	if set.begun != nil {
		find = v.recordedMembers
	}

	members, err := find(set)
	if err != nil {
		set.Root.Damaged[runstate.ManifestName(set.Run)] = err
	}
	return members
}

// unopened returns the members that the survey does not have yet, each with the settings of its first run.
func (v *Survey) unopened(members []foundMember) (pending []*pendingMember) {
	byAddress := map[string]*pendingMember{}
	for _, m := range members {
		address := v.addressOf(*m.sink)
		if v.byAddress[address] != nil {
			continue
		}

		if byAddress[address] == nil {
			byAddress[address] = &pendingMember{sink: *m.sink}
			pending = append(pending, byAddress[address])
		}
		byAddress[address].runs = append(byAddress[address].runs, m.membership)
	}
	return pending
}

// recordedMembers returns the members that a run's journal or commit record names.
func (v *Survey) recordedMembers(set *Set) (members []foundMember, _ error) {
	b := set.begun
	seen := map[string]bool{b.Sinks[set.index].To: true}

	// The tables' sinks follow the run's own. Single files in one directory are one member.
	for i := len(b.OwnSinks()); i < len(b.Sinks); i++ {
		dir := directoryOf(b.Sinks[i])
		if b.RootOf(i) != set.index || seen[dir] {
			continue
		}
		seen[dir] = true

		s, err := v.memberSink(set, b.Sinks[i])
		if err != nil {
			return nil, err
		}
		members = append(members, foundMember{membership{set: set, index: i}, s})
	}
	return members, nil
}

// recordedMember identifies a member by what its runs record.
type recordedMember struct {
	root         *Site
	recordedRoot string // the address that the root had during the run
	to           string
}

// memberSink returns the sink by which one of a set's members is reached. It decodes the table's plan
// only for the first run that has the member.
func (v *Survey) memberSink(set *Set, id runstate.SinkID) (*plan.Sink, error) {
	key := recordedMember{set.Root, set.begun.Sinks[set.index].To, id.To}
	if known := v.memberSinks[key]; known != nil {
		return known, nil
	}

	s, err := sinks.SinkOf(set.begun, id)
	if err != nil {
		return nil, err
	}

	if set.Root.Records != nil {
		s, err = set.Root.memberTable(s, key.recordedRoot)
	} else {
		relativeDir := strings.TrimPrefix(directoryOf(id), strings.TrimSuffix(key.recordedRoot, "/")+"/")
		s, err = set.Root.memberDirectory(s, relativeDir, strings.TrimPrefix(fileOf(id), "/"))
	}
	if err != nil {
		return nil, err
	}

	v.memberSinks[key] = &s
	return &s, nil
}

// listedMembers returns the members that the root's manifest lists, for a run whose journal and
// commit record are unknown. It also derives the manifest that each member should have.
func (v *Survey) listedMembers(set *Set) (members []foundMember, err error) {
	_, rule := v.ruleOf(set.Root)
	byAddress := map[string]*publish.Manifest{}
	for _, t := range set.listed.Tables {
		if t.To == "." {
			continue // the table is a single file in the root itself
		}

		m := byAddress[t.To]
		if m == nil {
			// Start from a copy of the root's manifest, without the other tables and the totals.
			m = new(*set.listed)
			m.Table, m.Position = t.Table, t.Position
			m.Tables = nil
			m.Artifacts, m.Lost = nil, nil
			m.Rows, m.Bytes = 0, 0

			s := rule
			if set.Root.Records != nil {
				s.To = t.To
				s.Shape = set.Root.Shape
				s.Records = cmp.Or(s.Records, set.Root.Records)
				s, err = set.Root.memberTable(s, "")
			} else {
				s, err = set.Root.memberDirectory(s, t.To, singleFile(t))
			}
			if err != nil {
				return nil, err
			}

			byAddress[t.To] = m
			members = append(members, foundMember{membership{set: set, index: -1, listed: m}, &s})
		} else {
			// Single files in one directory share a manifest, which lists all their tables.
			t.To = "."
			m.Tables = append(TablesOf(m), t)
			m.Table = ""
			m.Position = set.listed.Position
		}

		m.Artifacts = append(m.Artifacts, t.Artifacts...)
		m.Lost = append(m.Lost, t.Lost...)
		m.Rows += t.Rows
		m.Bytes += t.Bytes
	}
	return members, nil
}

// singleFile returns the name of a table's only file, or "" if the table has a directory.
func singleFile(t publish.ManifestTable) string {
	switch {
	case len(t.Artifacts) > 0:
		return t.Artifacts[0].As
	case len(t.Lost) > 0:
		return t.Lost[0].As
	}
	return ""
}

// The records at a destination can be edited, so a member is reached only through its root: below
// its directory or on its server, and with its connection options.

// memberDirectory returns a table's sink with its address set to dir, which is relative to the root
// s. file names the table's single file, or is "". A path that leaves the root is an error.
func (s *Site) memberDirectory(member plan.Sink, dir, file string) (plan.Sink, error) {
	if !fs.ValidPath(dir) || strings.Contains(file, "/") {
		return member, fmt.Errorf("it names a table outside the destination, in %s", dir)
	}

	member.To = below(s.At.To, dir)
	member.Under = s.At.To
	member.Template = ""
	member.Reach = s.Reach
	member.File = file != ""
	if member.File {
		member.To = below(member.To, file)
	}

	member.ManifestTo = nil
	if s.ManifestTo != nil {
		member.ManifestTo = new(*s.ManifestTo)
		member.ManifestTo.To = below(s.ManifestTo.To, dir)
	}
	return member, nil
}

// memberTable returns a table's sink on the server of the root s, with the root's connection
// settings. recordedRoot is the address that the root had during the run, or "" if that is unknown.
// A table that was recorded on another server than its root is an error.
func (s *Site) memberTable(member plan.Sink, recordedRoot string) (plan.Sink, error) {
	serverOf := func(address string) string {
		address, _, _ = strings.Cut(address, "?") // a catalog's URL may have no path
		return location.Server(address)
	}

	server := serverOf(member.To)
	if server != serverOf(cmp.Or(recordedRoot, member.To)) || server == "" {
		return member, fmt.Errorf("it names a table outside the destination, %s", member.To)
	}

	member.To = serverOf(s.To) + strings.TrimPrefix(member.To, server)
	member.Under = s.To
	member.Tables = ""
	member.Reach = s.Reach
	member.Staging = s.Staging
	member.URL, member.URLEnv = s.URL, s.URLEnv
	return member, nil
}

// below appends a relative name to a directory's address. Unlike path.Join, it keeps the "//" of a
// URL.
func below(dir, name string) string {
	if name == "." {
		return dir
	}
	return strings.TrimSuffix(dir, "/") + "/" + name
}
