package job

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	maxNameBytes = 255
	maxFirstPart = 999_999_999_999_999
)

// validPart matches the name of {part}, with an optional width.
var validPart = regexp.MustCompile(`^part(:(0?[1-9]|1[0-8]))?$`)

// readFileName reads file_name, whose extension gives the default format and compression.
func (d *decoding) readFileName(s *sink) {
	s.fileName = s.text("file_name", "")
	if s.fileName == "" || s.isFile() {
		return
	}
	plain := s.plainName(s.fileName)
	file := sink{section: s.section, name: s.name, variant: s.variant, target: target{filled: plain, kind: d.fileKind(plain)}}
	d.formatByExtension(&file, plain)
	file.goByName()
	s.name, s.variant = file.name, file.variant
}

// naming plans file_name, first_part and a marker with variables, and checks the output's extension.
func (d *decoding) naming(s *sink, out *plan.Sink) {
	n := &out.Naming
	firstPart := s.whole("first_part", 1, 1, maxFirstPart)
	if s.fileName != "" {
		n.File = d.nameTemplate(s, "file_name", s.fileName, *out)
		if n.File == "" {
			return
		}
		d.checkFileName(s, *out)
	}
	d.checkExtension(s, *out)

	if out.Numbered() {
		n.Series = d.series(s.fileName)
		n.FirstPart = firstPart
	} else if s.values["first_part"] != nil {
		s.problem("first_part", "requires {part} in file_name")
	}

	if len(plan.VariablesOf(out.Marker)) > 0 {
		d.trigger(s, out)
	}
}

// nameTemplate expands the variables that are known before a run begins. It returns "" after a problem.
func (d *decoding) nameTemplate(s *sink, setting, written string, out plan.Sink) filename.Template {
	before := len(d.problems)
	_, shadowed := d.own[filename.Part]
	head, part, tail := template.Cut(written, filename.Part)
	switch {
	case d.many:
		s.problem(setting, "a name template cannot be used with many tables; name their files in the destination, as in out/{table}_{key}.csv, or use one job per table")
	case out.Layout == plan.LayoutDir:
		s.problem(setting, "a name template cannot be used with %s; remove one of them", advice.Value("layout", "dir"))
	case part == "":
	case filename.Template(tail).Numbered() || !validPart.MatchString(part):
		s.problem(setting, "expected one {part}, or one {part:N} for a number that is padded with zeros to N digits, from 1 to 18")
	case shadowed:
		s.problem(setting, "{part} is the file's number here; rename the variable part")
	}
	if len(d.problems) > before {
		return ""
	}

	filled := d.fill(s.at(setting), head, false)
	if part != "" {
		filled += "{" + part + "}" + d.fill(s.at(setting), tail, false)
	}
	if len(d.problems) > before {
		return ""
	}

	d.warnUnexpanded(s.at(setting), written, template.InPath)
	d.noteKey(filled, written)
	name := d.sampleName(filename.Template(filled))
	unmatchedBrace := strings.ContainsAny(plan.Expand(written, func(string) string { return "x" }), "{}")
	switch {
	case unmatchedBrace || strings.ContainsAny(name, `/\`) || strings.ContainsFunc(name, unicode.IsControl) || len(name) > maxNameBytes:
		s.problem(setting, "invalid file name %q; use at most %d bytes, without slashes, control characters or stray braces", name, maxNameBytes)
	case stage.CheckFinal(name) != nil || stage.CheckNote(name, "tmp-", "probe-", stage.Hidden) != nil:
		s.problem(setting, "%q is reserved by clinkctl; start the name with other text", name)
	}
	return filename.Template(filled)
}

// sampleName returns the first name of a run that would begin now.
func (d *decoding) sampleName(t filename.Template) string { return plan.ExpandRun(t.Name(1), d.next) }

func (d *decoding) checkFileName(s *sink, out plan.Sink) {
	_, implied := format.CutCompression(s.plainName(s.fileName))
	_, actual := format.CutCompression("x." + out.Ext)
	hasRun := strings.Contains(s.fileName, "{run}")
	switch {
	case out.File:
		s.problem("file_name", "requires a directory, but %s is a single file; remove one of the two names", s.written)
	case len(s.partition.by) > 0:
		s.problem("file_name", "cannot be used with %s; remove one of them", advice.Key("partition_by"))
	case implied != format.Uncompressed && implied != actual:
		s.problem("file_name", "the extension implies compression %s but the setting is %s; make them match", implied, actual)
	case !hasRun && !out.Numbered():
		s.problem("file_name", "could give two files one name; add {part} or {run}. For one file per key, put the name in the destination and set %s", advice.Value("layout", layoutFile))
	case !hasRun && d.ambiguous(s.fileName):
		s.problem("file_name", "could give two files one name, because {part} adjoins a value whose length varies; separate them, as in {key}_{part}")
	}
}

// ambiguous reports whether a name does not show where its number starts or ends, as with part 11 of
// key 1 and part 1 of key 11.
func (d *decoding) ambiguous(written string) bool {
	literals, names := template.Split(plan.Expand(written, func(name string) string {
		if strings.Contains(name, "%-") { // a date that is not padded
			return "{key}"
		}
		return plan.RunVariable(name, d.next) + d.own[name]
	}))

	for i := 1; i < len(names); i++ {
		keyThenPart := names[i-1] == plan.VarKey && template.Base(names[i]) == filename.Part
		partThenKey := names[i] == plan.VarKey && template.Base(names[i-1]) == filename.Part
		onlyDigitsBetween := strings.Trim(literals[i], "0123456789") == ""
		if (keyThenPart || partThenKey) && onlyDigitsBetween {
			return true
		}
	}
	return false
}

// series returns what identifies a template's counter: the text that all of its names have.
func (d *decoding) series(written string) string {
	for _, name := range plan.VariablesOf(written) {
		value := d.own[name]
		if name == plan.VarJob {
			value = d.named
		}
		written = strings.Replace(written, "{"+name+"}", value, 1)
	}
	return written
}

// trigger turns a marker with variables into the trigger file of each delivery.
func (d *decoding) trigger(s *sink, out *plan.Sink) {
	n := &out.Naming
	variables := plan.VariablesOf(out.Marker)
	n.Trigger = d.nameTemplate(s, "marker", out.Marker, *out)
	n.SharedTrigger = !n.Trigger.Numbered() && !slices.Contains(variables, plan.VarKey) && !slices.Contains(variables, plan.VarRun)
	out.Marker = ""

	data := filename.Template("x." + out.Ext)
	if out.Named() {
		data = n.File
	} else if out.File {
		data = filename.Template(out.Place().File)
	}

	switch name := d.sampleName(n.Trigger); {
	case name == "":
	case out.Replace == plan.ReplaceOurs && out.Reach["upload"] == "direct":
		s.problem("marker", "cannot use variables when a direct upload replaces the file, because an earlier trigger would announce a partial file; use a fixed name, such as stock.done")
	case n.Trigger.Numbered() && !out.Numbered():
		s.problem("marker", "uses {part}, which requires {part} in file_name")
	case path.Ext(name) == path.Ext(d.sampleName(data)):
		s.problem("marker", "%q has the extension of the output files and would be read as data; use another, such as .done", name)
	}
}

// checkNamedSinks rejects the settings that conflict with the single checkpoint of a run with file_name.
func (d *decoding) checkNamedSinks(p *plan.Plan, checkpoint *section) {
	for i, s := range p.Sinks {
		severalFiles := s.MaxFileBytes > 0 || p.CommitCheckpoints
		if s.Named() && !s.Numbered() && severalFiles {
			d.problem(strings.TrimSuffix(sinkPath(i), "to")+"file_name", "could give two files one name, because %s and %s write several per export; add {part}",
				advice.Key("max_file_bytes"), advice.Value("commit", "checkpoint"))
		}
	}

	if p.Subtasks > 1 {
		d.problem("subtasks", "cannot be used with file_name, whose files are written in order; remove it")
	}
	if !p.CommitCheckpoints {
		checkpoint.forbid([]string{"bytes", "rows", "interval"}, advice.Textf("has no effect with file_name; to write several files, set %s or %s",
			advice.Key("max_file_bytes"), advice.Value("commit", "checkpoint")))
	}
}
