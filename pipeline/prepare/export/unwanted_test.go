package export

import "testing"

func TestChooseAction(t *testing.T) {
	for _, tt := range []struct {
		name string
		at   situation
		want Action
	}{
		{"another export", situation{}, Leave},
		{"another export's only copy", situation{onlyCopy: true}, Leave},
		{"another export's published checkpoints", situation{partialKey: true}, Leave},
		{"the same export", situation{replaced: true}, Discard},
		{"the same export's only copy", situation{replaced: true, onlyCopy: true}, Refuse},
		{"the same key, partly published", situation{replaced: true, partialKey: true}, Refuse},
		{"--overwrite", situation{replaced: true, partialKey: true, onlyCopy: true, overwriting: true}, Discard},
		{"half a snapshot", situation{hopeless: true}, Discard},
		{"half of last night's snapshot", situation{hopeless: true, otherKey: true}, Finish},
		{"decided, to tables", situation{decided: true, mayTakeBack: true}, TakeBack},
		{"decided, to files", situation{decided: true, replaced: true}, Finish},
	} {
		if got := chooseAction(tt.at); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
