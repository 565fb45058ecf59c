package load

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// sortByCommit orders a backlog by run ID, except that no export precedes the commit that it follows.
func (o *outbox) sortByCommit(ctx context.Context, b *backlog) error {
	follows, err := o.predecessors(ctx, b.exports)
	if err != nil {
		return err
	}

	waiting := map[runstate.Token]*export{}
	for _, x := range b.exports {
		waiting[x.Run] = x
	}

	b.exports = nil
	for _, run := range slices.Sorted(maps.Keys(waiting)) {
		var chain []*export // the run and its predecessors that are still waiting, the latest first
		for ; waiting[run] != nil; run = follows[run] {
			chain = append(chain, waiting[run])
			delete(waiting, run)
		}
		slices.Reverse(chain)
		b.exports = append(b.exports, chain...)
	}
	return nil
}

// predecessors returns the commit that each export follows, where that is known. The manifests of earlier
// releases do not say, so it is read from the commit records beside them.
func (o *outbox) predecessors(ctx context.Context, exports []*export) (map[runstate.Token]runstate.Token, error) {
	follows := map[runstate.Token]runstate.Token{}
	unordered := map[string]int{} // by directory
	for _, x := range exports {
		m := x.manifest
		if m == nil {
			continue
		}
		follows[x.Run] = m.Follows
		if m.Follows == "" && (m.Position != "" || m.Export != "") {
			unordered[x.filesDir]++
		}
	}

	for dir, count := range unordered {
		if count == 1 { // the first commit follows none
			continue
		}

		at := o.home
		at.To = dir
		recorded, err := o.Predecessors(ctx, at)
		if err != nil {
			return nil, outcome.DestinationFailure(dir, err)
		}
		for run := range follows {
			follows[run] = cmp.Or(follows[run], recorded[run])
		}
	}
	return follows, nil
}

// through returns the exports up to the last one that an earlier listing has shown too.
func (b *backlog) through(earlier *backlog) []*export {
	for i, x := range slices.Backward(b.exports) {
		if earlier.listed[x.Run] {
			return b.exports[:i+1]
		}
	}
	return nil
}

// lastWriters returns the run that has last written each single file of the backlog, by the file's address.
// With replace: ours, the manifests of the runs before it may stay, although their rows are gone.
func (b *backlog) lastWriters() map[string]runstate.Token {
	writers := map[string]runstate.Token{}
	for _, x := range b.exports {
		for _, t := range x.tables() {
			if t.singleFile != "" {
				writers[t.singleFile] = x.Run
			}
		}
	}
	return writers
}
