package process

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Command returns a clinkctl command to suggest, with the flags that it must repeat. See shell.Format.
func (env *Env) Command(format string, args ...any) shell.Words {
	return shell.Format("clinkctl %s %s", shell.Format(format, args...), env.Flags)
}

// RunCommand returns the command that runs the job without some of its settings, and with more flags.
func (env *Env) RunCommand(without []string, format string, args ...any) shell.Words {
	return slices.Concat(env.Given.Without(without...).Run(), shell.Format(format, args...), env.Flags)
}

// OverwriteCommand is RunCommand for the command that overwrites the job's output.
func (env *Env) OverwriteCommand(p plan.Plan, without []string, flags shell.Words) shell.Words {
	removed, overwrite := advice.Overwriting(p.CommitCheckpoints)
	return env.RunCommand(slices.Concat(without, removed), "%s %s", overwrite, flags)
}

// OverwriteKeyCommand returns the command that exports a key again, with more flags.
func (env *Env) OverwriteKeyCommand(p plan.Plan, key string, flags shell.Words) shell.Words {
	without, overwrite := advice.Overwriting(p.CommitCheckpoints)
	return env.RunCommand(without, "--key %s %s %s", key, overwrite, flags)
}

// PositionCommand returns the position command for the job, with some flags.
func (env *Env) PositionCommand(format string, args ...any) shell.Words {
	return env.Command("position %s %s", env.Given.Words(), shell.Format(format, args...))
}

// SkipCommand returns the command that makes an incremental job pass some files.
func (env *Env) SkipCommand(files ...string) shell.Words {
	return env.PositionCommand("%s --yes", shell.Each("--skip-file %s", files))
}

// RedoCommand returns the dry run of exporting files again.
func (env *Env) RedoCommand(files ...string) shell.Words {
	return env.PositionCommand("%s", shell.Each("--redo-file %s", files))
}

// MoveCommand returns the command that moves the position of a member, or of the job if that is "".
func (env *Env) MoveCommand(member, value string) shell.Words {
	if member == "" {
		return env.PositionCommand("--move-to %s --yes", value)
	}
	return env.PositionCommand("--for-table %s --move-to %s --yes", member, value)
}
