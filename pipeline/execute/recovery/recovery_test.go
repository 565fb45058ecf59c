package recovery

import "testing"

func TestNext(t *testing.T) {
	lostUpserts := Facts{LostUpserts: true, Converges: true}
	lostChanges := Facts{LostChanges: true, OnlyMirrors: true}
	lostResync := Facts{LostChanges: true, OnlyMirrors: true, Resyncs: true}
	refused := Facts{RefusedByAll: true, OnlyMirrors: true}
	rejected := Facts{Rejected: true}
	unwanted := Facts{Unwanted: true}
	clean := &Evidence{Fenced: true, Retractable: true, Untouched: true, SourceIntact: true}

	for _, tt := range []struct {
		name     string
		facts    Facts
		evidence *Evidence
		want     Step
	}{
		{"any other failure", Facts{Converges: true, OnlyMirrors: true}, nil, Report},

		{"unwanted", unwanted, nil, FenceAll},
		{"unwanted and untouched", unwanted, clean, RetractUnwanted},
		{"unwanted, and written just before the fence", unwanted, &Evidence{Fenced: true, Retractable: true}, Keep},
		{"unwanted without a fence", unwanted, &Evidence{Retractable: true, Untouched: true}, Keep},
		{"unwanted files", Facts{Unwanted: true, Unprovable: true}, nil, Keep},
		{"unwanted, partly applied", Facts{Unwanted: true, Written: true}, nil, Keep},
		{"unwanted --resync", Facts{Unwanted: true, Resyncs: true}, nil, Keep},
		{"unwanted rows of a pipe", Facts{Unwanted: true, OnlyCopy: true}, nil, AskOperator},
		{"unwanted rows of a pipe, partly applied", Facts{Unwanted: true, OnlyCopy: true, Written: true}, nil, Keep},

		{"lost upserts", lostUpserts, nil, FenceTable},
		{"lost upserts, partly applied", lostUpserts, &Evidence{Fenced: true, Retractable: true}, RetractLost},
		{"lost upserts that another host has", lostUpserts, &Evidence{Elsewhere: true}, AwaitOwner},
		{"lost upserts without a fence", lostUpserts, &Evidence{Retractable: true}, Report},
		{"lost upserts beside published files", lostUpserts, &Evidence{Fenced: true}, Report},
		{"lost upserts that cannot be repeated", Facts{LostUpserts: true}, nil, Report},
		{"lost upserts and a rejection", Facts{LostUpserts: true, Converges: true, Rejected: true}, nil, FenceTable},

		{"lost changes", lostChanges, nil, FenceMirrors},
		{"lost changes that no mirror has", lostChanges, clean, RetractMirrors},
		{"lost changes that every mirror has", lostChanges, &Evidence{Elsewhere: true}, Finish},
		{"lost changes that one mirror has", lostChanges, &Evidence{Fenced: true}, DeclareLost},
		{"lost changes of --resync", lostResync, clean, DeclareLost},
		{"lost changes of a job that also writes files", Facts{LostChanges: true}, nil, Report},

		{"refused commit", refused, nil, FenceMirrors},
		{"refused commit, fenced", refused, clean, RetractMirrors},
		{"refused commit of --resync", Facts{RefusedByAll: true, OnlyMirrors: true, Resyncs: true}, nil, Report},
		{"refused commit of a replace", Facts{RefusedByAll: true}, nil, Report},

		{"rejection", rejected, nil, SuspendTables},
		{"rejection of the first batch", rejected, clean, RetractRejected},
		{"rejection of a later batch", rejected, &Evidence{Fenced: true, Retractable: true, SourceIntact: true}, StaySuspended},
		{"rejection after the source has changed", rejected, &Evidence{Fenced: true, Retractable: true, Untouched: true}, StaySuspended},
		{"rejection beside published files", rejected, &Evidence{Fenced: true, Untouched: true, SourceIntact: true}, StaySuspended},
		{"rejection that another process has continued", rejected, &Evidence{}, Report},
		{"rejection of other rows", Facts{Rejected: true, OtherRows: true}, clean, StaySuspended},
		{"stuck again", Facts{StuckAgain: true}, nil, SuspendTables},
		{"stuck again, suspended", Facts{StuckAgain: true}, clean, StaySuspended},
	} {
		tt.facts.Evidence = tt.evidence
		if got := Next(tt.facts); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// everyCombination calls visit with each assignment of the flags.
func everyCombination(flags []*bool, visit func()) {
	for bits := range 1 << len(flags) {
		for i, flag := range flags {
			*flag = bits>>i&1 == 1
		}
		visit()
	}
}

func TestNoCommitChangesBeforeItsFence(t *testing.T) {
	var f Facts
	var e Evidence
	facts := []*bool{&f.Unwanted, &f.Unprovable, &f.Written, &f.OnlyCopy,
		&f.LostUpserts, &f.LostChanges, &f.RefusedByAll, &f.Rejected, &f.OtherRows, &f.StuckAgain, &f.Converges, &f.OnlyMirrors, &f.Resyncs}
	evidence := []*bool{&e.Fenced, &e.Elsewhere, &e.Retractable, &e.Untouched, &e.SourceIntact}
	fences := map[Step]bool{FenceTable: true, FenceMirrors: true, SuspendTables: true, FenceAll: true}
	retracts := map[Step]bool{RetractLost: true, RetractMirrors: true, RetractRejected: true, RetractUnwanted: true}

	everyCombination(facts, func() {
		f.Evidence = nil
		if step := Next(f); retracts[step] || step == DeclareLost {
			t.Fatalf("%+v: %q without a fence", f, step)
		}

		f.Evidence = &e
		everyCombination(evidence, func() {
			if step := Next(f); fences[step] || retracts[step] && !e.Retractable {
				t.Fatalf("%+v with %+v: %q", f, e, step)
			}
		})
	})
}
