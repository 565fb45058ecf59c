package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
)

// checkFlagValues rejects a flag whose value is another flag of the command, which the parser would
// accept. The usual cause is an unset shell variable, as in --key $DAY --quiet. The form --flag=value
// is always taken literally.
func checkFlagValues(root *cobra.Command, args []string) (*cobra.Command, error) {
	cmd, args, err := root.Find(args)
	if err != nil {
		return root, nil // reported when the command is executed
	}

	cmd.InitDefaultHelpFlag()
	for i := 0; i+1 < len(args) && args[i] != "--"; i++ {
		f := lookupFlag(cmd.Flags(), args[i])
		if f == nil || f.NoOptDefVal != "" {
			continue
		}

		next, _, _ := strings.Cut(args[i+1], "=") // its value may be secret
		if lookupFlag(cmd.Flags(), next) != nil {
			_ = cmd.ParseFlags(slices.Delete(slices.Clone(args), i, i+1)) // only so that --json applies to the error
			return cmd, config.UsageErrorf("%s needs a value, but is followed by the flag %s; add the value, or check for an unset shell variable "+
				"(to use a flag's name as the value, write %[1]s=%[2]s)", args[i], next)
		}
		i++ // skip the flag's value
	}
	return cmd, nil
}

// lookupFlag returns the flag that arg names, as --name or -n, or nil.
func lookupFlag(flags *pflag.FlagSet, arg string) *pflag.Flag {
	if name, ok := strings.CutPrefix(arg, "--"); ok {
		return flags.Lookup(name)
	}
	if name, ok := strings.CutPrefix(arg, "-"); ok && len(name) == 1 {
		return flags.ShorthandLookup(name)
	}
	return nil
}
