package local_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// sales is a workspace whose source ends with a total, so that a run with a filter advises --skip-footer 1.
type sales struct{ *harness.Workspace }

func newSales(t *testing.T) sales {
	t.Parallel()
	s := sales{harness.NewWorkspace(t)}
	s.WriteFile("s.csv", "region,eur\nNorth,10\nSouth,20\nTotal,30\n")
	return s
}

func (s sales) call(args ...string) harness.Result {
	s.T.Helper()
	return s.Call(production.Wiring(), args...).Exits(0, "")
}

// try runs the export with some flags, whatever its exit code.
func (s sales) try(flags string) harness.Result {
	s.T.Helper()
	if !strings.Contains(flags, "--from") {
		flags += " --from DIR/s.csv"
	}
	return s.Call(production.Wiring(), strings.Fields(strings.ReplaceAll("run -q --to DIR/out/ "+flags, "DIR", s.Dir))...)
}

func (s sales) run(flags string) harness.Result {
	s.T.Helper()
	return s.try(flags).Exits(0, "")
}

// replaceAfter runs the first of a refusal's two commands, which replaces the earlier export.
func (s sales) replaceAfter(refused harness.Result) {
	s.T.Helper()
	refused.Exits(64, "").Says("to replace")
	refused.Err, _, _ = strings.Cut(refused.Err, "to add the rows anyway")
	s.call(s.Suggested(refused)...)
}

// hasOneCopy checks that the destination has each row once, and no total.
func (s sales) hasOneCopy() {
	s.T.Helper()
	names, _ := filepath.Glob(s.Path("out") + "/sub*")
	text := ""
	for _, name := range names {
		text += s.ReadFile("out/" + filepath.Base(name))
	}
	if strings.Count(text, "North") != 1 || strings.Count(text, "South") != 1 || strings.Contains(text, "Total") {
		s.T.Fatalf("the destination has:\n%s", text)
	}
	s.call("verify", s.Path("out"))
}

// secondAttempts are the flags of a first run, and those that a second has beside --skip-footer 1.
var secondAttempts = map[string][2]string{
	"same name":   {"", ""},
	"filter":      {"", "--where eur>0"},
	"named":       {"", "--name n"},
	"renamed":     {"--name m", "--name n"},
	"rejects":     {"", "--on-bad-row reject --rejects-to DIR/r"},
	"no rejects":  {"--on-bad-row reject --rejects-to DIR/r", ""},
	"format":      {"", "--format ndjson"},
	"glob":        {"", "--from DIR/?.csv"},
	"lost state":  {"--state DIR/lost", ""},
	"key":         {"", "--key k"},
	"checkpoints": {"--commit checkpoint --checkpoint-rows 1", "--name n"},
}

func TestSecondAttemptSuggestsAReplacement(t *testing.T) {
	for name, flags := range secondAttempts {
		t.Run(name, func(t *testing.T) {
			s := newSales(t)
			s.run("--skip-footer 0 " + flags[0])
			s.replaceAfter(s.try("--skip-footer 1 " + flags[1]))
			s.hasOneCopy()
		})
	}
}

func TestAppendedAttemptSuggestsAReplacement(t *testing.T) {
	for name, flags := range secondAttempts {
		if name == "filter" || name == "key" { // these are other rows, which --mode append adds
			continue
		}

		t.Run(name, func(t *testing.T) {
			s := newSales(t)
			s.run("--skip-footer 0 " + flags[0])
			refused := s.try("--skip-footer 1 --mode append " + flags[1]).Says("with other settings")

			if r := s.Call(production.Wiring(), s.Suggested(refused)...); name == "renamed" {
				s.replaceAfter(r)
			} else {
				r.Exits(0, "")
			}
			s.hasOneCopy()
		})
	}
}

func TestAdviceIncludesTheWayToReplace(t *testing.T) {
	hint := regexp.MustCompile(`add (--overwrite[^,]*), which replaces`)
	check := func(name, first, second string) {
		t.Run(name, func(t *testing.T) {
			s := newSales(t)
			const filter = " --where {row}<>'' " // which detection cannot evaluate, so that the footer is only a warning
			advised := s.run(filter + first).Says("--skip-footer 1").Says("which replaces")
			if !strings.Contains(second, "--where") {
				second += filter
			}

			r := s.try("--skip-footer 1 " + second + " " + hint.FindStringSubmatch(advised.Err)[1])
			if name == "key" || name == "renamed" { // the advice was for another job
				s.replaceAfter(r)
			} else {
				r.Exits(0, "")
			}
			s.hasOneCopy()
		})
	}

	for name, flags := range secondAttempts {
		check(name, flags[0], flags[1])
	}
	check("same key", "--key k", "--key k --where eur>0")
}

func TestOtherRowsAreNoSecondAttempt(t *testing.T) {
	s := newSales(t)
	warnings := s.run("--skip-footer 1 --name small --where eur<15").Err
	warnings += s.run("--skip-footer 1 --name large --mode append --where eur>15").Err
	for day := range 2 {
		s.WriteFile("s.csv", fmt.Sprintf("region,eur\nWest,%d\n", day))
		warnings += s.run(fmt.Sprint("--mode append --state DIR/state", day)).Err
	}

	if warnings != "" {
		t.Error(warnings)
	}
}
