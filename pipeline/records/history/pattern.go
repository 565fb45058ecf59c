package history

import (
	"cmp"
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// pattern matches the directories that a destination's template can expand to. For example, the
// pattern of /out/dt={key} matches /out/dt=2026-11-30.
type pattern struct {
	segments []segment
	names    []string // the variables that the segments capture, in order
}

// segment matches one name of a path.
type segment struct {
	prefix  string // the text before the first variable, or all text if there is none
	literal bool   // the segment has no variable
	expr    string // a regular expression with one group for each variable
}

// dateField matches one number or word of a formatted date.
var dateField = regexp.MustCompile(`[ 0-9]+|[A-Za-z]+`)

// patternOf returns the pattern of s.To, without a single file's name. No variable's value contains
// a slash, so each segment of the path is matched separately.
func patternOf(s plan.Sink) (p pattern) {
	for text := range strings.SplitSeq(strings.TrimSuffix(s.Place().To, "/"), "/") {
		literals, names := template.Split(text)
		seg := segment{prefix: literals[0], literal: len(names) == 0}
		seg.expr = template.Regexp(text, regexp.QuoteMeta, func(name string) string { return "(" + valuesOf(name) + ")" })

		p.segments = append(p.segments, seg)
		p.names = append(p.names, names...)
	}
	return p
}

// valuesOf returns a regular expression for the values that a variable can have.
func valuesOf(name string) string {
	if format, ok := template.KeyFormat(name); ok {
		name = plan.VarDate + ":" + format
	}
	if _, date := plan.DateFormat(name); !date {
		return ".+"
	}

	// Format an arbitrary date, and then allow any number or word where the sample has one.
	sample := plan.RunVariable(name, plan.NextRun(time.Unix(0, 0)))
	return dateField.ReplaceAllStringFunc(regexp.QuoteMeta(sample), func(field string) string {
		if field[0] <= '9' { // a digit or a padding space
			return "[ 0-9]+"
		}
		return "[A-Za-z]+"
	})
}

// firstVariable returns the index of the first segment with a variable, or -1 if there is none.
func (p pattern) firstVariable() int {
	return slices.IndexFunc(p.segments, func(s segment) bool { return !s.literal })
}

// match reports whether the pattern can expand to dir, and returns the variables' values by name.
func (p pattern) match(dir string) (values map[string]string, ok bool) {
	names := strings.Split(strings.TrimSuffix(dir, "/"), "/")
	if len(names) != len(p.segments) {
		return nil, false
	}

	var captured []string
	for i, s := range p.segments {
		if s.literal && s.prefix == names[i] {
			continue
		}
		m := s.matcher()(names[i])
		if m == nil {
			return nil, false
		}
		captured = append(captured, m[1:]...)
	}

	values = map[string]string{}
	for i, value := range captured {
		values[p.names[i]] = value
	}
	return values, true
}

// matcher compiles the segment. The resulting function returns a matching name followed by the
// values of its variables, or nil if the name does not match.
func (s segment) matcher() func(name string) []string {
	re, err := regexp.Compile("^(?s:" + s.expr + ")$")
	if err != nil { // the template is not UTF-8
		return func(string) []string { return nil }
	}
	return re.FindStringSubmatch
}

// Match reports whether an export would go to dir if it were written to s. It returns the values
// that this implies for the variables that are still unset.
func Match(s plan.Sink, dir, key string, export runstate.Token) (values map[string]string, ok bool) {
	s.To = plan.Expand(s.To, func(name string) string {
		return cmp.Or(template.KeyValue(name, key), plan.RunVariable(name, export))
	})
	return patternOf(s).match(dir)
}

// unexpanded returns s with {key}, {date} and {run} back in its address.
func unexpanded(s plan.Sink) plan.Sink {
	s.To = cmp.Or(s.Template, s.To)
	return s
}

// errEnough ends a search early.
var errEnough = errors.New("enough directories were searched")

// search is a walk through the directories that match a sink's pattern.
type search struct {
	pattern
	sink     plan.Sink // the sink whose address is the template
	root     string    // the address of the directory before the first variable
	browser  stage.Directory
	listings int // how many more directories may be listed; negative is unlimited
	visit    func(plan.Sink) error
}

// eachDirectory calls visit with a copy of s for each directory that may match the template s.To,
// the greatest names first. It lists only directories that can lead to a match, and at most listings
// of them unless that number is negative. visit can return errEnough to end the search without an
// error. Nothing is visited for a table, a topic or an address without variables.
func (scanner *Scanner) eachDirectory(ctx context.Context, s plan.Sink, listings int, visit func(plan.Sink) error) error {
	w := search{pattern: patternOf(s), sink: s, listings: listings, visit: visit}
	first := w.pattern.firstVariable()
	if first < 0 || s.Records != nil {
		return nil
	}

	at := rootOf(s)
	root, err := scanner.Sinks.Open(ctx, at, false)
	if err != nil {
		return err
	}
	defer root.Close() // read-only

	w.root = strings.TrimSuffix(at.To, "/")
	w.browser = root.Directory
	if w.browser == nil {
		return errors.ErrUnsupported
	}

	if err = w.walk(ctx, "", w.segments[first:]); errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// rootOf returns the directory before the first variable of s.To, for reading.
func rootOf(s plan.Sink) stage.Place {
	s.Template, s.File = "", false
	at := s.Root()
	at.Passive = true
	return at
}

// walk visits the directories below dir that match the remaining segments, and stops at the first
// error. dir is relative to the search's root.
func (w *search) walk(ctx context.Context, dir string, rest []segment) error {
	if len(rest) == 0 {
		return w.visit(w.sinkAt(w.root + "/" + dir))
	}

	names, err := w.candidates(ctx, dir, rest[0], len(rest) == 1)
	for _, name := range names {
		if err == nil {
			err = w.walk(ctx, path.Join(dir, name), rest[1:])
		}
	}
	return err
}

// candidates returns the names in dir that match a segment. Longer names come first, so that 10
// precedes 9. last says that the segment ends the pattern.
func (w *search) candidates(ctx context.Context, dir string, s segment, last bool) ([]string, error) {
	if s.literal {
		return []string{s.prefix}, nil
	}

	if w.listings == 0 {
		return nil, errEnough
	}
	w.listings--
	names, err := w.browser.Subdirectories(ctx, dir, s.prefix)

	// An atomic directory (layout: dir) keeps its records in its parent, where they outlive it.
	if err == nil && last && w.sink.Layout == plan.LayoutDir {
		var sets []string
		sets, err = w.browser.Subdirectories(ctx, path.Join(dir, stage.Hidden), setPrefix+s.prefix)
		for _, name := range sets {
			names = append(names, strings.TrimPrefix(name, setPrefix))
		}
	}

	match := s.matcher()
	names = slices.DeleteFunc(names, func(name string) bool {
		return name == stage.Hidden || name == "." || name == ".." || match(name) == nil
	})
	slices.SortFunc(names, longestFirst)
	return slices.Compact(names), err
}

// longestFirst orders names by descending length, and then in reverse lexical order. Names that
// differ only in a number are thus ordered from the highest number down.
func longestFirst(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(b, a)) }

// setPrefix starts the name of an atomic directory's records, in the hidden directory of its parent.
const setPrefix = "set-"

// sinkAt returns the sink as it was when it wrote to dir. The variables in its file name and in
// manifest_to get the values that dir implies.
func (w *search) sinkAt(dir string) plan.Sink {
	s := w.sink
	values, _ := w.match(dir)
	fill := func(text string) string {
		return plan.Expand(text, func(name string) string {
			return cmp.Or(template.KeyValue(name, values[plan.VarKey]), values[name])
		})
	}

	s.To = dir
	if s.File {
		s.To += "/" + fill(w.sink.Place().File)
	}
	if s.ManifestTo != nil {
		s.ManifestTo = new(*s.ManifestTo)
		s.ManifestTo.To = fill(s.ManifestTo.To)
	}
	return s
}
