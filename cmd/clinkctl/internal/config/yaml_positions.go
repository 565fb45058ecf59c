package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// yamlPositions maps the lower-case path of every setting in a job file to its position; "" is the
// file itself. Invalid YAML, duplicate keys and a root that is not a mapping yield
// *job.Problems, as does a file that exceeds the limits.
func yamlPositions(name string, data []byte) (map[string]job.Place, error) {
	l := &positionReader{file: filepath.Base(name), places: map[string]job.Place{}}
	l.places[""] = job.Place{Name: l.file}
	if len(data) > maxJobBytes {
		return nil, l.notAJob(0, name, fmt.Sprintf("larger than %d MiB", maxJobBytes>>20))
	}
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	var doc, second yaml.Node
	switch err := decoder.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return l.places, nil
	case err != nil:
		l.syntax(err, data)
		return nil, &job.Problems{List: l.problems}
	}
	root := doc.Content[0]
	if root.Kind != yaml.MappingNode {
		return nil, l.notAJob(root.Line, name, "expected a YAML mapping")
	}
	if line, err := new(yamlSize).add(root, 0); err != nil {
		return nil, l.notAJob(line, name, err.Error())
	}
	if err := decoder.Decode(&second); !errors.Is(err, io.EOF) {
		l.problem(second.Line, "", "unexpected second YAML document; use one file per job")
	}
	l.walk("", root)
	if len(l.problems) > 0 {
		return nil, &job.Problems{List: l.problems}
	}
	return l.places, nil
}

type positionReader struct {
	file     string
	places   map[string]job.Place
	problems []job.Problem
}

func (l *positionReader) problem(line int, path, text string, args ...any) {
	l.problems = append(l.problems, job.Problem{Place: job.Place{Name: l.file, Line: line}, Path: path, Text: advice.Textf(text, args...)})
}

// notAJob returns the error for a file that is probably data.
func (l *positionReader) notAJob(line int, name, why string) error {
	l.problem(line, "", "not a job file (%s); to export it, use --from %s, and quote any glob", why, ui.ShellQuote(name))
	return &job.Problems{List: l.problems}
}

// unquoted matches values, such as globs and templates, that YAML misreads without quotes.
var unquoted = regexp.MustCompile(":[ ]+([%@`]|\\*\\w*[^\\w\\s,}]|" + template.CodePattern + "[^,}\\s])[^\\s,}]*")

// strays are what pasting from a web page or a chat leaves in a file.
var strays = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile("(?m)^(```|~~~)"), "this line is a Markdown code fence; remove it and the one that closes it"},
	{regexp.MustCompile(`(?m)^[ -]*(\w+: *)?\x{a0}`), "this line has a no-break space (U+00A0); replace it with a plain space"},
}

// sensitive matches lines that an error must not quote.
var sensitive = regexp.MustCompile(`(?i)://|command|password|secret|token`)

// syntax records a YAML syntax error, naming its likely cause where possible. The parser has no
// error type for these, so the line number is taken from its message.
func (l *positionReader) syntax(err error, data []byte) {
	for _, stray := range strays {
		if at := stray.pattern.FindIndex(data); at != nil {
			l.problem(1+bytes.Count(data[:at[0]], []byte("\n")), "", "invalid YAML: %s", stray.problem)
			return
		}
	}
	if at := unquoted.FindIndex(data); at != nil {
		if line := bytes.Count(data[:at[0]], []byte("\n")); sensitive.Match(bytes.Split(data, []byte("\n"))[line]) {
			l.problem(1+line, "", "invalid YAML: the value must be quoted")
			return
		}
		text := strings.TrimLeft(string(data[at[0]+1:at[1]]), " ")
		l.problem(1+bytes.Count(data[:at[0]], []byte("\n")), "", "invalid YAML: %s starts with %s and must be quoted: '%s'", text, text[:1], text)
		return
	}
	if at := bytes.Index(append([]byte("\n"), data...), []byte("\n\t")); at >= 0 {
		l.problem(1+bytes.Count(data[:at], []byte("\n")), "", "invalid YAML: indent with spaces, not tabs")
		return
	}
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	line := 0
	if rest, ok := strings.CutPrefix(text, "line "); ok {
		number, after, _ := strings.Cut(rest, ": ")
		if n, err := strconv.Atoi(number); err == nil {
			line, text = n, after
		}
	}
	l.problem(line, "", "invalid YAML: %s; check the indentation and quotes near this line", text)
}

func (l *positionReader) walk(path string, n *yaml.Node) {
	switch n.Kind {
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			l.key(path, n.Content[i], n.Content[i+1])
		}
	case yaml.SequenceNode:
		for i, c := range n.Content {
			at := path + "." + strconv.Itoa(i)
			l.places[at] = job.Place{Name: l.file, Line: c.Line, Text: scalarText(c)}
			l.walk(at, c)
		}
	}
}

// plainKey matches every valid key in a job file.
var plainKey = regexp.MustCompile(`^[A-Za-z0-9_]+$`)

func (l *positionReader) key(path string, key, value *yaml.Node) {
	at := strings.TrimPrefix(path+"."+strings.ToLower(key.Value), ".")
	if !plainKey.MatchString(key.Value) { // viper would split some other keys
		l.problem(key.Line, at, "unknown key")
		return
	}
	if first, ok := l.places[at]; ok && at != "" {
		l.problem(key.Line, at, "duplicate setting; first set on line %d", first.Line)
		return
	}
	l.places[at] = job.Place{Name: l.file, Line: key.Line, Text: scalarText(value)}
	l.walk(at, value)
}

// scalarText returns a scalar as it was written.
func scalarText(n *yaml.Node) string {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Kind != yaml.ScalarNode {
		return ""
	}
	return n.Value
}

// CheckYAML checks that data is well formed and within the limits on a job file.
func CheckYAML(data []byte) error {
	_, err := yamlPositions("", data)
	return err
}
