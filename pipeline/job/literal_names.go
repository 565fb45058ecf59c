package job

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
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

// These look like the extension of a single output file, but do not select one.
var (
	otherFormatExtensions = []string{"json", "tsv", "tab", "psv", "xls", "xlsx", "ods", "xml", "avro", "orc", "arrow", "pq", "sql", "sqlite", "zip"}
	neutralExtensions     = []string{"dat", "asc", "dsv", "edi"}
)

// warnAboutDirectory warns about a new directory that is named like a file.
func (d *decoding) warnAboutDirectory(at string, t target) {
	ext := format.Extension(strings.TrimPrefix(t.filled, storeOf(t.filled)))
	likeFile := slices.Contains(otherFormatExtensions, ext) || slices.Contains(neutralExtensions, ext)
	if likeFile && !d.env.Existing && !d.isDirectory(d.absolute(t.filled)) {
		d.warn(at, "%s will be a directory; add a trailing slash if that is intended, or write a single file with layout: file (--layout file)", t.written)
	}
}
