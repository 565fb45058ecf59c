package cli

import (
	"regexp"
	"strings"
	"testing"
)

// -h and --help are short, and every flag is in --help or in a topic that it names.
func TestBriefAndFullHelp(t *testing.T) {
	shown := ""
	for _, cmd := range allCommands() {
		if !takesJob(cmd.Flags()) || shorthandFlags[cmd.Name()] != nil {
			continue
		}
		code, brief, _ := call(cmd.Name(), "-h")
		if code != 0 || strings.Count(brief, "\n") > 28 || regexp.MustCompile(`.{81}`).MatchString(brief) || !strings.HasSuffix(brief, cmd.CommandPath()+" --help\n") {
			t.Errorf("%s -h: exit %d:\n%s", cmd.Name(), code, brief)
		}
		shown += brief
		for _, args := range [][]string{{cmd.Name(), "--help"}, {"help", cmd.Name()}} {
			_, full, _ := call(args...)
			if lines := strings.Count(full, "\n"); lines > 170 {
				t.Errorf("%s has %d lines", args, lines)
			}
			for _, topic := range regexp.MustCompile(`(?m)^  (\w+)  .* flags$`).FindAllStringSubmatch(full, -1) {
				_, more, _ := call("help", topic[1])
				full += more
			}
			_, completions, _ := call("__complete", cmd.Name(), "--")
			for _, name := range flagNames(cmd.Flags()) {
				listed := regexp.MustCompile(`(?m)^ {2,6}(-\w, )?--`+name+" ").MatchString(full) && strings.Contains(completions, "--"+name+"\t")
				if !listed && (cmd.Name() == "run" && name != "defaults" || !cmd.Flags().Lookup(name).Hidden) {
					t.Errorf("%s or completion lacks --%s", args, name)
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

func TestHelpListsBooleanFlagsWithoutValues(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"status", "--help"}, {"export", "--help"}, {"run", "--help"}, {"help", allTopics}} {
		code, text, _ := call(args...)
		if code != 0 || strings.Contains(text, "[=true") || strings.Contains(text, "(default false)") {
			t.Errorf("%s: exit %d:\n%s", args, code, text)
		}
	}
}
