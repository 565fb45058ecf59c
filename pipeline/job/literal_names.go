package job

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Locations that are valid, but probably not what was meant.

var (
	// shellVariable matches a path to the end of the first segment with $NAME, ${NAME}, $(command) or a
	// leading $name.
	shellVariable = regexp.MustCompile(`^.*?(?:\$[A-Z{(]|(?:^|/)\$[a-z])[^/]*`)
	// variableInURL is narrower, because a password may contain a dollar sign.
	variableInURL = regexp.MustCompile(`\$\{[A-Z_][A-Z0-9_]*\}|[/:@=]\$[A-Z_][A-Z0-9_]*([/:@?&]|$)`)
)

func (d *decoding) warn(at, text string, args ...any) {
	if d.env.Warn != nil && !d.env.Loose {
		d.env.Warn(at + ": " + fmt.Sprintf(text, args...))
	}
}

// checkShellVariable rejects a new path that has a shell variable in it. It only warns about a URL or
// a template, to which a job may have been writing all along.
func (d *decoding) checkShellVariable(at, written, fix string) {
	prefix := shellVariable.FindString(written)
	if prefix == "" || d.env.Loose {
		return
	}
	const text = "$ is not expanded in %q; %s"
	if scheme.MatchString(prefix) || len(plan.VariablesOf(prefix)) > 0 {
		d.warn(at, text, prefix, fix)
	} else if _, err := d.env.Stat(d.absolute(prefix)); errors.Is(err, fs.ErrNotExist) {
		d.problem(at, text+". If that is the name of a directory, create it first", prefix, fix)
	}
}

// likeFile matches a path whose last extension starts with a letter.
var likeFile = regexp.MustCompile(`[^/]\.(\pL[\pL\pN]*)$`)

// warnAboutDirectory warns about a new directory that is named like a file. name is the sink's format.
func (d *decoding) warnAboutDirectory(s *sink, name string) {
	at := strings.TrimPrefix(s.filled, storeOf(s.filled))
	m := likeFile.FindStringSubmatch(at)
	if m == nil || s.isFile() || d.many || d.env.Existing || !likeFile.MatchString(s.written) || d.isDirectory(d.absolute(s.filled)) {
		return
	}
	ext := cmp.Or(format.Extension(at), m[1])
	const text = "%s will be a directory; add a trailing slash if that is intended"
	switch implied := textinput.FormatOf(ext); {
	case s.name != "", textinput.TabSeparated(ext):
		d.warn(s.at("to"), text+", or remove it and write a single file with layout: file (--layout file)", s.written)
	case implied != ext && implied != textinput.Workbook:
		d.warn(s.at("to"), text+", or remove it and write a single file with layout: file and format: %s (--layout file --format %[2]s)", s.written, implied)
	case name != "":
		d.warn(s.at("to"), text+". For a single file, remove it, and note that .%s is not an output format: use the extension of one of %s, or write %s under this name with layout: file and that format (--layout file --format %[4]s)",
			s.written, ext, d.writers(), name)
	}
}
