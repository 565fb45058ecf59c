package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// allCommands returns the command tree, with complete flag descriptions.
func allCommands() (all []*cobra.Command) {
	a := &app{wiring: production.Wiring()}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		describeCommand(cmd, a.wiring)
		all = append(all, cmd)
		for _, c := range cmd.Commands() {
			visit(c)
		}
	}
	visit(newRootCommand(a))
	return all
}

func TestNoFlagTakesAnotherAsItsValue(t *testing.T) {
	inEmptyDir(t)
	for _, cmd := range allCommands() {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.NoOptDefVal != "" {
				return
			}
			args := append(strings.Fields(cmd.CommandPath())[1:], "--"+f.Name, "--help")
			if code, _, stderr := call(args...); code != 64 || !strings.Contains(stderr, "--"+f.Name+" needs a value") {
				t.Errorf("%s: exit %d: %s", args, code, stderr)
			}
		})
	}
}

func TestFlagPlaceholders(t *testing.T) {
	valid := regexp.MustCompile(`^(\w+([|=:]\w+)?)?$`)
	for _, cmd := range allCommands() {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if name, _ := pflag.UnquoteUsage(f); !valid.MatchString(name) || (name == "") != (f.NoOptDefVal != "") {
				t.Errorf("%s --%s shows its value as %q", cmd.CommandPath(), f.Name, name)
			}
		})
	}
}
