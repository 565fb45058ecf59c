package main

import "testing"

// withdrawWitness reports the ways in which a run can end, in place of violations.
type withdrawWitness struct{ withdrawModel }

const (
	endedFinished   = "finished"
	endedTakenBack  = "taken back"
	endedWithPrefix = "taken back with a prefix"
	endedLost       = "lost"
)

func (withdrawWitness) violations(s *withdrawState) []string {
	takenBack := s.slot == withdrawTombstoned

	names := appendIf(nil, s.reportedFinished, endedFinished)
	names = appendIf(names, s.reportedLost, endedLost)
	names = appendIf(names, takenBack, endedTakenBack)
	return appendIf(names, takenBack && s.receipts[1].batches > 0, endedWithPrefix)
}

// A model that never took a run back would satisfy every invariant.
func TestWithdrawReachesEveryOutcome(t *testing.T) {
	explore := func(model withdrawModel) Result {
		return systemSize[withdrawState]("withdraw", withdrawWitness{model}).Explore(Bounds{States: 5_000_000})
	}

	wantSeen(t, explore(withdrawModel{procs: 2, atomic: 2}), endedFinished, endedTakenBack, endedLost)
	wantSeen(t, explore(withdrawModel{procs: 2, stepped: 2}), endedFinished, endedTakenBack, endedWithPrefix)
}
