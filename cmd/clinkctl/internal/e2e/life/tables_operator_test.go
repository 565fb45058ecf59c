package life_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

// reading records that a command may take a snapshot for an export, and returns its arguments.
func (l *tablesLife) reading(x *export, args []string) []string {
	x.snapshots = append(x.snapshots, l.source.snapshot(x.excluded))
	x.replacing = x.replacing || slices.Contains(args, "--overwrite")
	return args
}

var (
	committedRun = regexp.MustCompile(`committed by run (\w+)`)
	takenTable   = regexp.MustCompile(`table (\w+): key .* leave the table out with --exclude-tables`)
	leftFiles    = regexp.MustCompile(`and (\S+) still contains ([^;]*); delete those files`)
	emptyFirst   = regexp.MustCompile(`table (\w+): destination .* empty the table's destinations`)
)

// export runs the job until it exits 0, following the advice of each failure, and then checks the rows.
func (l *tablesLife) export(x *export, flags ...string) {
	const patience = 12
	for range patience {
		args := l.runArguments(x, flags...)
		if l.Keyed {
			args = append(args, "--verbose") // for the ID of the key's run
		}
		r := l.call(l.reading(x, args)...)
		l.check()
		l.countStop(r)
		switch overwrites := len(flags) > 0; {
		case r.Code == 0 && !l.Keyed:
			l.checkCursor()
			return
		case l.Keyed && !overwrites && strings.Contains(r.text, "--overwrite") && !strings.Contains(r.text, "next: "):
			flags = []string{"--overwrite"} // a warning that files may be gone, or a partial export
		case r.Code == 0 && strings.Contains(r.text, "before the run had finished"): // the next run has advice
		case r.Code == 0:
			runs := committedRun.FindAllStringSubmatch(r.text, -1)
			if runs == nil {
				l.t.Fatal("exit 0 without a committed run")
			}
			set := l.checkKey(x, runstate.Token(runs[len(runs)-1][1]))
			if want := l.source.snapshot(x.excluded); overwrites && !x.interrupted && !maps.EqualFunc(set, want, slices.Equal) {
				l.t.Fatalf("the overwrite has %v, want %v", set, want)
			}
			x.interrupted = false
			x.replacing = x.replacing && !overwrites
			return
		case len(x.excluded) > 0 && strings.Contains(r.text, "no table matches"): // other jobs have them all
			return
		default:
			l.follow(x, r)
		}
	}
	l.t.Fatal("the advice does not lead to exit 0")
}

// follow does what a failure suggests, after telling the model what the message says that it does.
func (l *tablesLife) follow(x *export, failure result) {
	if taken := takenTable.FindStringSubmatch(failure.text); taken != nil {
		if !slices.Contains(x.shared, taken[1]) {
			l.t.Fatalf("no other job has table %s", taken[1])
		}
		x.excluded = append(x.excluded, taken[1])
		return
	}
	if left := leftFiles.FindStringSubmatch(failure.text); left != nil {
		for name := range strings.SplitSeq(left[2], ", ") {
			_ = os.Remove(filepath.Join(l.dir, strings.TrimPrefix(left[1], l.dir), name)) // the list may end with a count
		}
		return
	}
	args := suggestion(failure)
	if args == nil && failure.Code != 1 && failure.Code != 3 {
		l.t.Fatalf("exit %d without a command that leads out of it", failure.Code)
	} else if args == nil {
		return
	}
	for _, lost := range emptyFirst.FindAllStringSubmatch(failure.text, -1) {
		if slices.Contains(args, lost[1]) {
			for _, s := range l.stores {
				s.deleteDirectory(lost[1])
			}
		}
	}
	if strings.Contains(failure.text, "duplicates") {
		l.repeating(l.stores...)
	}
	r := l.call(l.reading(x, args)...)
	if r.Code == 64 && !takenTable.MatchString(r.text) {
		l.t.Fatal("the suggested command is refused")
	}
	if r.Code != 0 && r.text != failure.text && suggestion(r) != nil {
		l.follow(x, r)
	}
	for _, move := range rewinds(failure) {
		l.repeating(l.stores...)
		if r.Code == 0 && l.call(move...).Code != 0 {
			l.t.Fatal("the position cannot be moved back")
		}
	}
}

// suggestion returns the command that an operator who wants every row would take from a failure, or nil.
func suggestion(failure result) []string {
	failure.text = findingRemedy.ReplaceAllString(failure.text, "")
	if quarantine := gone.FindStringSubmatch(failure.text); quarantine != nil {
		return words(quarantine[1])
	}
	if next := nextLine.FindStringSubmatch(failure.text); next != nil {
		return words(next[1])
	}
	for _, offer := range offered.FindAllStringSubmatch(failure.text, -1) {
		if !strings.Contains(offer[1], "without the earlier rows") && !strings.Contains(offer[1], "without them") && !strings.Contains(offer[2], "VALUE") {
			return words(offer[2])
		}
	}
	return nil
}

// catchUp brings every export to exit 0.
func (l *tablesLife) catchUp() {
	for _, x := range l.exports {
		l.export(x)
	}
}
