package cli

import (
	"regexp"
	"strings"
	"testing"
)

// -h fits on a screen, and --help lists every flag.
func TestBriefAndFullHelp(t *testing.T) {
	shown := ""
	for _, cmd := range allCommands() {
		if !takesJob(cmd.Flags()) {
			continue
		}
		code, brief, _ := call(cmd.Name(), "-h")
		if code != 0 || strings.Count(brief, "\n") > 23 || regexp.MustCompile(`.{81}`).MatchString(brief) || !strings.HasSuffix(brief, cmd.CommandPath()+" --help\n") {
			t.Errorf("%s -h: exit %d:\n%s", cmd.Name(), code, brief)
		}
		shown += brief
		for _, args := range [][]string{{cmd.Name(), "--help"}, {"help", cmd.Name()}} {
			_, full, _ := call(args...)
			for _, name := range flagNames(cmd.Flags()) {
				if !strings.Contains(full, " --"+name+" ") {
					t.Errorf("%s lacks --%s", args, name)
				}
			}
		}
	}
	for _, f := range commonFlags {
		if !strings.Contains(shown, "\n  --"+f.name+" ") {
			t.Errorf("no command has the common flag --%s", f.name)
		}
	}
}
