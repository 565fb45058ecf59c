package job

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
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

// likeFile matches a path whose last extension starts with a letter.
var likeFile = regexp.MustCompile(`[^/]\.(\pL[\pL\pN]*)$`)

// warnAboutDirectory warns about a new directory that is named like a file. name is the sink's format.
func (d *decoding) warnAboutDirectory(s *sink, name string) {
	at := strings.TrimPrefix(s.filled, storeOf(s.filled))
	m := likeFile.FindStringSubmatch(at)
	if m == nil || !likeFile.MatchString(s.written) {
		return
	}
	if s.isFile() || d.many || d.env.Existing {
		return
	}

	ext := cmp.Or(format.Extension(at), m[1])
	promised := d.outputFormatOf(ext)
	if d.isDirectory(d.absolute(s.filled)) {
		// An earlier run without the format may have created it.
		if mustBeNamed(promised) && promised == s.formatName() {
			d.warn(s.at("to"), "%s is a directory, so the files are written into it; add a trailing slash if that is intended, or delete it to write a single file", s.written)
		}
		return
	}

	const text = "%s will be a directory; add a trailing slash if that is intended"
	switch implied := textinput.FormatOf(ext); {
	case s.name != "":
		d.warn(s.at("to"), text+", or delete any such directory and write a single file with layout: file (--layout file)", s.written)
	case name == "": // the source's format is unknown, which is reported
	case mustBeNamed(promised):
		d.warn(s.at("to"), "%s will be a directory of %s files, because no format is set; for a single .%s file, delete any such directory and add format: %s (--format %[4]s); for a directory, add a trailing slash", s.written, name, ext, promised)
	case implied != ext && implied != textinput.Workbook:
		d.warn(s.at("to"), text+", or delete any such directory and write a single file with layout: file and format: %s (--layout file --format %[2]s)", s.written, implied)
	default:
		d.warn(s.at("to"), "%s will be a directory, because .%s is not an output format; for a single file, delete any such directory and use layout: file and format: %s (--layout file --format %[3]s)", s.written, ext, name)
	}
}
