package main

import "testing"

// revokeWitness reports the ways in which a run can end, in place of violations.
type revokeWitness struct{ revokeModel }

const (
	endedFinished   = "finished"
	endedTakenBack  = "taken back"
	endedWithPrefix = "taken back with a prefix"
	endedLost       = "lost"
)

func (revokeWitness) violations(s *revokeState) []string {
	takenBack := s.slot == revokeTombstoned

	names := appendIf(nil, s.reportedFinished, endedFinished)
	names = appendIf(names, s.reportedLost, endedLost)
	names = appendIf(names, takenBack, endedTakenBack)
	return appendIf(names, takenBack && s.receipts[1].batches > 0, endedWithPrefix)
}

// A model that never took a run back would satisfy every invariant.
func TestRevokeReachesEveryOutcome(t *testing.T) {
	explore := func(model revokeModel) Result {
		return systemSize[revokeState]("revoke", revokeWitness{model}).Explore(Bounds{States: 5_000_000})
	}

	wantSeen(t, explore(revokeModel{procs: 2, atomic: 2}), endedFinished, endedTakenBack, endedLost)
	wantSeen(t, explore(revokeModel{procs: 2, stepped: 2}), endedFinished, endedTakenBack, endedWithPrefix)
}
