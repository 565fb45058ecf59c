package job

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Locations that are valid, but probably not what was meant.

// useKey is the advice for text that is not expanded.
const useKey = "for a date, use --key '{date-1}' (yesterday) or another key, and write {key} or {key:%Y%m%d} where it belongs"

func (d *decoding) warn(at, text string, args ...any) {
	if d.env.Warn != nil && !d.env.Loose {
		d.env.Warn(at + ": " + fmt.Sprintf(text, args...))
	}
}

// warnUnexpanded warns about text that looks like a date or variable but is taken literally. It is
// not an error, because a job may have been using that text all along.
func (d *decoding) warnUnexpanded(at, written string, in template.Context) {
	if in == template.InPath { // there, the values of the job's variables are no secret
		written = plan.Expand(written, func(name string) string { return d.own[name] })
	}

	found := literal{at: at, text: template.Unexpanded(written, in), fix: useKey}
	switch {
	case found.text == "":
		return
	case at == "state", strings.HasSuffix(at, metadataTo), strings.HasSuffix(at, ".staging"):
		found.fix = "all runs of a job share one fixed location"
	case in == template.InPath && strings.HasPrefix(found.text, "$"):
		found.fix = "use env:NAME for a whole location, or {name} with --var; " + useKey
	}
	d.warnLiteral(found)
}

// literal is unexpanded text in the setting at, with its advice.
type literal struct{ at, text, fix string }

// warnLiteral warns once about each text, however many settings have it.
func (d *decoding) warnLiteral(l literal) {
	if slices.ContainsFunc(d.literals, func(known literal) bool { return known.text == l.text }) {
		return
	}
	d.literals = append(d.literals, l)
	d.warn(l.at, "%s is not expanded, so it is the same on every run; %s", l.text, l.fix)
}

// checkUnexpandedPath is warnUnexpanded for a location that the job writes to. It rejects a local path
// with a shell variable, unless that directory exists. fix says how to use the variable instead.
func (d *decoding) checkUnexpandedPath(at, written, fix string) {
	prefix := template.ThroughShellVariable(written)
	isFixedLocalPath := prefix != "" && !scheme.MatchString(prefix) && len(plan.VariablesOf(prefix)) == 0
	if !isFixedLocalPath || d.env.Loose {
		d.warnUnexpanded(at, written, template.InPath)
		return
	}

	if _, err := d.env.Stat(d.absolute(prefix)); errors.Is(err, fs.ErrNotExist) {
		d.problem(at, "$ is not expanded in %q; %s. If that is the name of a directory, create it first", prefix, fix)
		return
	}
	d.warnUnexpanded(at, prefix, template.InValue)
	d.warnUnexpanded(at, strings.TrimPrefix(written, prefix), template.InPath)
}
