package cli

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// A message suggests a flag for the end that it has in run. If the shorthand would apply the flag at the
// other end, the suggestion is spelled with --set, which names its end.

// flagMoves returns a function that reports whether assignSides would move the flag of a path, either as
// the command has it or with a new value. given is the settings before assignSides.
func (a *app) flagMoves(given *config.Settings) func(path, value string) bool {
	short := *a.shorthand
	wiring, backends := a.wiring, a.backends

	moves := func(s *config.Settings, path string) bool {
		if config.ValueAt(s.Values, path) == nil {
			return false
		}

		// assignSides also leaves hints in its app and shorthand.
		trial := &app{wiring: wiring, console: console{backends: backends, shorthand: new(short)}}
		trial.assignSides(s)
		return config.ValueAt(s.Values, path) == nil
	}

	return func(path, value string) bool {
		changed := given.Clone()
		_ = changed.Set(path, value) // fails only in a job that the decoder rejects
		changed.Attribute(path, "the suggested flag")
		return moves(given.Clone(), path) || moves(changed, path)
	}
}

// asSetFlags returns the flags for a setting, with --set in place of those that would move. It returns ""
// if none would. short may be nil.
//
// The options of a format need no such care: their flags move only if the source has another format.
func (short *shorthand) asSetFlags(s advice.Setting) string {
	if short == nil || short.movesFlag == nil || s.Owner != "" {
		return ""
	}
	if option, isJobKey := jobKey(s.Name); isJobKey {
		return short.asSetFlag(option, s.Value)
	}

	options := config.JobOptions()
	flags := slices.Clone(s.Flags)
	for i, flag := range flags {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), " ")
		at := slices.IndexFunc(options, func(o config.Option) bool { return o.Name() == name })
		if at < 0 {
			continue
		}
		if words := short.asSetFlag(options[at], unquoteWord(value)); words != "" {
			flags[i] = words
		}
	}

	if slices.Equal(flags, s.Flags) {
		return ""
	}
	return strings.Join(flags, " ")
}

// asSetFlag is asSetFlags for one option. An empty value is one that the user chooses.
func (short *shorthand) asSetFlag(option config.Option, value string) string {
	switch {
	case !short.movesFlag(option.Path, value):
		return ""
	case value == "":
		return config.SetFlag(option.Path, nil)
	}
	return config.SetFlag(option.Path, value)
}

// unquoteWord removes the single quotes that shell.Quote puts around printable text.
func unquoteWord(word string) string {
	quoted, isQuoted := strings.CutPrefix(word, "'")
	if !isQuoted {
		return word
	}
	return strings.ReplaceAll(strings.TrimSuffix(quoted, "'"), `'\''`, "'")
}
