package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// release is the version of the changelog's first entry.
const release = "v0.7.0"

// versionOf returns the version to report, given the module version that Go has recorded. If no tag
// precedes the commit, Go records v0.0.0-TIME-COMMIT, whose time and commit become build metadata.
func versionOf(recorded string) string {
	if commit, untagged := strings.CutPrefix(recorded, "v0.0.0-"); untagged {
		return release + "+" + strings.ReplaceAll(commit, "+", ".")
	}
	if recorded == "" || recorded == "(devel)" {
		return release
	}
	return recorded
}

// build describes this binary.
type build struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Date     string `json:"date,omitempty"` // of the commit
	Modified bool   `json:"modified"`       // built with uncommitted changes
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func buildInfo() build {
	b := build{Version: release, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}

	b.Version = versionOf(info.Main.Version)
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.time":
			b.Date = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func newVersionCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  clinkctl version --json",
		Args:    usageArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wantsJSON(cmd) {
				return a.printJSON(buildInfo())
			}
			return printVersion(a)
		},
	}
	addJSON(cmd)
	return cmd
}

func printVersion(a *app) error {
	b := buildInfo()
	return ui.WriteAll(a.streams.Out, fmt.Sprintf("clinkctl %s %s %s\n", b.Version, b.Go, b.Platform))
}
