package job

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

var scheme = regexp.MustCompile(`^([a-zA-Z][a-zA-Z0-9+.-]*)://`)

// wildcards are the characters that make an element of a path a pattern.
const wildcards = `*?[\`

// usable refuses what no path can be.
func (d *decoding) usable(at, name string) bool {
	switch {
	case name == "~" || strings.HasPrefix(name, "~/"):
		d.problem(at, "~ is not expanded in %q; use the full path", name)
	case strings.ContainsRune(name, 0):
		d.problem(at, "contains a NUL byte")
	case !utf8.ValidString(name):
		d.problem(at, "%q is not valid UTF-8; rename it", name)
	default:
		return true
	}
	return false
}

// wellFormed reports a location that is a mistyped URL or holds a secret. After that, no problem may
// quote it.
func (d *decoding) wellFormed(at, text string) bool {
	masked, _ := template.MaskKeyFormats(plan.ExpandRun(text, d.next))
	err := location.Check(masked)
	if err != nil {
		d.problem(at, "%v", err)
	}
	return err == nil
}

// pattern gives a source's path: absolute, and with the symbolic links of its fixed part resolved. The last element is
// kept as it is: what it names may be another file tomorrow.
func (d *decoding) pattern(at, name string, src *plan.Source) string {
	if slices.ContainsFunc(split(name), func(s string) bool { return s != glob.Recursive && strings.Contains(s, glob.Recursive) }) {
		d.problem(at, "** must be a whole path segment, as in in/**/*.csv")
		return ""
	}
	if _, err := path.Match(name, ""); err != nil {
		d.problem(at, "invalid glob %q: unclosed [ or trailing \\", name)
		return ""
	}
	if !d.usable(at, name) || scheme.MatchString(name) {
		return name
	}
	dir, rest := fixedPart(d.absolute(name))
	real, err := d.env.Real(dir)
	if err != nil {
		d.fail(err)
		return ""
	}
	if literal := d.literalPart(name, dir, real); literal != "" {
		src.Literal = append(src.Literal, literal)
	}
	return path.Join(real, rest)
}

// literalPart returns the start of a source's path, up to the last wildcard character that comes from
// the working directory or a link's target, or "". dir is the fixed part of name, and real its target.
func (d *decoding) literalPart(name, dir, real string) string {
	if !path.IsAbs(name) {
		base := d.cwd
		for _, segment := range split(path.Clean(name)) {
			if segment == ".." {
				base = path.Dir(base)
			}
		}
		if below, ok := strings.CutPrefix(base, dir); ok {
			real = path.Join(real, below)
		}
	}
	for ; glob.HasWildcard(real); real = path.Dir(real) {
		if glob.HasWildcard(path.Base(real)) {
			return real
		}
	}
	return ""
}

// fixedPart cuts a clean pattern before its first element with a wildcard, or else before its last one.
func fixedPart(pattern string) (dir, rest string) {
	dir, rest = path.Split(pattern)
	for strings.ContainsAny(dir, wildcards) {
		var last string
		dir, last = path.Split(strings.TrimSuffix(dir, "/"))
		rest = path.Join(last, rest)
	}
	return path.Clean(dir), rest
}

func (d *decoding) absolute(name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(d.cwd, name)
}

// localFolder gives an absolute path, with symbolic links resolved.
func (d *decoding) localFolder(at, name string) string {
	if m := scheme.FindStringSubmatch(name); m != nil {
		d.problem(at, "must be a local directory, got a %s:// URL", m[1])
		return ""
	}
	if !d.usable(at, name) {
		return ""
	}
	real, err := d.env.Real(d.absolute(name))
	if err != nil {
		d.fail(err)
	}
	return real
}

// state gives the place of the state: a local folder, an address, or "sink", which is beside what is exported.
func (d *decoding) state(at string) string {
	if at = location.Local(at); !d.wellFormed("state", at) {
		return ""
	}
	if names := plan.VariablesOf(at); len(names) > 0 {
		d.problem("state", "cannot use {%s}; all runs of a job share one fixed state location", names[0])
		return ""
	}
	d.checkUnexpandedPath("state", at, "use the full path, or set CLINKCTL_STATE")
	m := scheme.FindStringSubmatch(at)
	if at == atSink || m != nil && slices.ContainsFunc(d.env.Backends, func(b stage.Backend) bool { return b.Scheme == m[1] && b.State != nil }) {
		return at
	}
	if m != nil {
		d.problem("state", "%s:// cannot hold state; use a local directory, sink, or a backend that can (see clinkctl backends)", m[1])
		return ""
	}
	return d.localFolder("state", at)
}

// atSink is the word for a state that is kept at the first sink.
const atSink = "sink"

// target is where a destination is said to be.
type target struct {
	declaredFile bool   // by layout: file
	written      string // as the job has it
	filled       string // with names in braces filled in, "" if something is wrong with it
	kind         string // the format that the name of one file says; "" for a folder
}

// target reads what a setting says of a destination.
func (d *decoding) target(at, written string) target {
	written = location.Local(written)
	t := target{written: written}
	switch written {
	case "":
	case "-":
		d.problem(at, "standard output (-) cannot be written exactly once; export to a file or directory, or make it the only destination of preview, or of run without --dry-run")
	case "/dev/stdout", "/dev/fd/1":
		d.problem(at, "is not a file or directory; to write to standard output, use --to -")
	default:
		for _, b := range d.env.Backends {
			if rest, ok := strings.CutPrefix(written, b.Scheme+":"); ok && b.Scheme != "" && !strings.HasPrefix(rest, "//") {
				if strings.ContainsAny(rest, "@=") { // it may hold a secret
					d.problem(at, "invalid URL; it must start with %s://", b.Scheme)
				} else {
					d.problem(at, "invalid URL %q; did you mean %s://%s?", written, b.Scheme, strings.TrimLeft(rest, "/"))
				}
				return target{}
			}
		}
		if t.filled = d.fill(at, written, false); !d.wellFormed(at, cmp.Or(t.filled, written)) {
			return target{}
		}
		d.checkUnexpandedPath(at, written, "use env:NAME for the whole location, {name} with --var, or {key} with --key '{date}'")
		t.kind = d.fileKind(t.filled)
	}
	return t
}

// destination gives the place of a target that the setting of a name says, with the options that a section has under the
// backend's name. largest is the bytes of source in an artifact.
func (d *decoding) destination(s *section, name string, t target, largest int64) stage.Place {
	if t.written == "" || t.written == "-" {
		return stage.Place{}
	}
	backend, ok := d.backend(s, name, t.written, "backend", func(b stage.Backend) bool { return name == "to" || b.Capabilities == nil })
	if t.filled == "" || !d.usable(s.at(name), t.filled) || !ok {
		return stage.Place{}
	}
	now := plan.ExpandRun(t.filled, d.next)
	if now != t.filled && d.env.Key != "" && name == "to" {
		s.problem(name, "%s changes with every run, so a retry could not find the key's commit record; use {key} instead", t.written)
	}
	place := stage.Place{}
	if backend.Scheme != "" {
		if place = d.expand(s, name, backend, now, largest); now != t.filled {
			place.To = strings.TrimRight(t.filled, "/")
		}
	} else {
		place.To = d.local(s.at(name), t)
	}
	d.remember(place.To, t.written)
	return place
}

// local gives the path of a local target. Of a file the last element is kept as it is.
func (d *decoding) local(at string, t target) string {
	folder, file := d.absolute(t.filled), ""
	if t.isFile() {
		folder, file = path.Split(folder)
	}
	real := d.localFolder(at, folder)
	if real == "" {
		return ""
	}
	d.folder(at, plan.ExpandRun(real, d.next))
	return path.Join(real, file)
}

// backend finds the backend of an address, among those that can do what is asked for. Options of other backends are refused.
func (d *decoding) backend(s *section, name, at, what string, can func(stage.Backend) bool) (stage.Backend, bool) {
	want := ""
	if m := scheme.FindStringSubmatch(at); m != nil {
		want = m[1]
	}
	i := slices.IndexFunc(d.env.Backends, func(b stage.Backend) bool { return b.Scheme == want && can(b) })
	for _, b := range d.env.Backends {
		if b.Expand == nil || b.Capabilities != nil && !can(b) {
			continue
		}
		if given := s.section(b.Name); given.given && b.Scheme != want {
			s.problem(b.Name, "these options apply to %s://, but %s is %s", b.Scheme, name, at)
		}
	}
	if i < 0 && slices.Contains(hadoopAzureSchemes, want) {
		s.problem(name, "%s:// needs the form %[1]s://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH, and works only as a source or sink; otherwise use az://CONTAINER/PATH", want)
		return stage.Backend{}, false
	}
	if i < 0 {
		supported := []string{d.places(can)}
		if s.path == "source" {
			supported = append(supported, d.databaseSchemes()...)
		}
		s.problem(name, "unsupported %s scheme %s://; supported: %s", what, want, strings.Join(supported, ", "))
		return stage.Backend{}, false
	}
	return d.env.Backends[i], true
}

// expand lets a backend check an address and its options.
func (d *decoding) expand(s *section, name string, b stage.Backend, at string, largest int64) stage.Place {
	if b.Expand == nil {
		return stage.Place{To: at}
	}
	given := s.section(b.Name)
	masked, restore := template.MaskKeyFormats(at) // they remain if the job is read without a key
	place, err := b.Expand(masked, given.values, largest)
	place.To = restore(place.To)
	if err != nil {
		d.optionProblems(s.at(name), given, err)
	}
	return place
}

func (d *decoding) places(can func(stage.Backend) bool) string {
	var names []string
	for _, b := range d.env.Backends {
		if !can(b) {
			continue
		}
		if b.Scheme == "" {
			names = append(names, "local paths")
		} else {
			names = append(names, b.Scheme+"://")
		}
	}
	return strings.Join(names, ", ")
}

// folder refuses what is no folder.
func (d *decoding) folder(at, to string) {
	info, err := d.env.Stat(to)
	switch {
	case err == nil && !info.Dir:
		d.problem(at, "%s is a file; expected a directory", to)
	case errors.Is(err, syscall.ENOTDIR):
		d.problem(at, "a parent of %s is a file; expected a directory", to)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		d.fail(err)
	}
}

// apart refuses a job whose source can match what its sinks hold, or whose sinks are one place.
func (d *decoding) apart(written *plan.Plan) {
	p := written.Of(d.next)
	for i, s := range p.Sinks {
		at := sinkPath(i)
		if s.Rejects {
			at = "rejects_to"
		}
		if s.To == "" {
			continue
		}
		for j, o := range p.Sinks[:i] {
			if here, there := s.Place().To, o.Place().To; here == there || hiddenInside(here, there) || hiddenInside(there, here) {
				d.problem(at, "is the same destination as %s: %s; give each destination its own directory or table", sinkPath(j), s.To)
			}
			if inFolders(s.To, o) || inFolders(o.To, s) {
				d.problem(at, "overlaps %s, and one of them is partitioned; use separate directories", sinkPath(j))
			}
		}
		if p.Source.Path == "" || !p.Source.Traits().Files || scheme.FindString(s.To) != scheme.FindString(p.Source.Path) {
			continue
		}
		for _, name := range d.namesOf(p.Source) {
			if what := matches(name, s, p.Subtasks); what != "" {
				d.problem("source.path", "can match %s of %s, which this job writes; use separate source and destination directories", what, advice.Key(at))
				break
			}
		}
	}
	d.setsApart(&p)
}
