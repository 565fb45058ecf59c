package export

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// minTablesForBase is the number of tables from which an incremental job stores its plans as deltas.
const minTablesForBase = 16

// maxBaseAge is how long new runs refer to a base that a lifecycle rule might delete. A commit is needed
// for at most three quarters of such a rule's period, which leaves one quarter.
const maxBaseAge = position.MinExpiry / 4

// baseFor returns the base against which a new run stores its plan, or nil for none. previous is the
// job's latest commit, if any. It comes from the destination, so a job without a state shares bases too.
func baseFor(b *runstate.Begun, tables int, previous *runstate.State) (*runstate.Base, error) {
	if b.Position == nil || tables < minTablesForBase {
		return nil, nil
	}

	// The state and the destination have the same base.
	b, err := sinks.Redact(b)
	if err != nil {
		return nil, err
	}

	if previous == nil || !mayShareBase(b, previous.Begun) {
		return runstate.ChooseBase(b, nil), nil
	}
	return runstate.ChooseBase(b, previous.Begun.Base), nil
}

// mayShareBase reports whether an earlier run has a base that will last as long as a new run needs it.
func mayShareBase(b, earlier *runstate.Begun) bool {
	if earlier.Base == nil || earlier.Run != b.Follows || publish.SequenceID(earlier) != publish.SequenceID(b) {
		return false
	}

	mayExpire := slices.ContainsFunc(b.OwnSinks(), func(id runstate.SinkID) bool {
		return !id.Rejects && !strings.HasPrefix(id.Identity, "db:")
	})
	creator, _ := earlier.Base.ID.Origin()
	return !mayExpire || b.Run.Began().Sub(creator.Began()) < maxBaseAge
}
