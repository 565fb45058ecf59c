package job

import (
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// The settings for the directories that source files are moved to.
const (
	archiveTo = "archive_to"
	failedTo  = "failed_to"
)

// moveDirectories reads source.archive_to and source.failed_to.
func (d *decoding) moveDirectories(s *section, src *plan.Source) {
	src.ArchiveTo = d.moveDirectory(s, archiveTo, *src)
	src.FailedTo = d.moveDirectory(s, failedTo, *src)

	hasBoth := src.ArchiveTo != "" && src.FailedTo != ""
	if hasBoth && (isWithin(src.ArchiveTo, src.FailedTo) || isWithin(src.FailedTo, src.ArchiveTo)) {
		s.problem(failedTo, "must be apart from %s; use two directories side by side", advice.Key("source."+archiveTo))
	}
}

func (d *decoding) moveDirectory(s *section, name string, src plan.Source) string {
	at, written := s.at(name), location.Local(s.text(name, ""))
	if written == "" || src.Path == "" || !d.wellFormed(at, written) {
		return ""
	}

	variesByRun := func(name string) bool { return template.IsKey(name) || plan.RunVariable(name, d.next) != "" }
	switch {
	case !src.Traits().Files && src.Connector != "" || d.env.IsDatabase(src.Path):
		s.problem(name, "applies only to a source of files; remove it")
	case src.DownloadTo != "":
		s.problem(name, "cannot be used with %s, whose server removes its files itself", advice.Key("source."+downloadTo))
	case slices.ContainsFunc(plan.VariablesOf(written), variesByRun):
		s.problem(name, "cannot change from run to run, because each must find the earlier files; use a fixed directory")
	case storeOf(written) != storeOf(src.Path):
		parent := glob.Root(src.Path)
		s.problem(name, "must be on the source's own store, as in %s/%s/", parent[:max(strings.LastIndexByte(parent, '/'), len(storeOf(parent)))], strings.TrimSuffix(name, "_to"))
	default:
		return d.placeMoveDirectory(s, name, d.fill(at, written, true), src)
	}
	return ""
}

// placeMoveDirectory returns the full path of a directory, without a final slash.
func (d *decoding) placeMoveDirectory(s *section, name, dir string, src plan.Source) string {
	if store := storeOf(dir); store != "" {
		dir = strings.TrimSuffix(store+path.Clean("/"+dir[len(store):]), "/")
	} else {
		dir = d.localFolder(s.at(name), dir)
	}

	if dir != "" && slices.ContainsFunc(src.Paths(), func(pattern string) bool { return isWithin(pattern, dir) }) {
		s.problem(name, "must not contain the source; use a directory beside or below it")
	}
	return dir
}

func isWithin(name, dir string) bool {
	return strings.HasPrefix(name+"/", strings.TrimSuffix(dir, "/")+"/")
}

// checkInbox checks those directories, and replace_where with {file}, against the job's mode and sinks.
func (d *decoding) checkInbox(top *section, p *plan.Plan) {
	if d.env.Loose && p.Incremental == nil {
		return
	}

	src, needs := p.Source, advice.Value("incremental", "files")
	switch {
	case src.FailedTo != "" && p.Incremental == nil:
		top.problem("source."+failedTo, "requires %s, so that a corrected file can be exported later", needs)
	case src.FailedTo != "" && p.CommitCheckpoints:
		top.problem("source."+failedTo, "cannot be used with %s, which may publish a part of a bad file", advice.Value("commit", "checkpoint"))
	case src.ArchiveTo != "" && p.Incremental == nil && d.env.Key == "":
		top.problem("source."+archiveTo, "requires %s or --key, so that a retry can tell which files are exported", needs)
	}

	switch {
	case d.fileScope == "":
	case p.Incremental == nil || !src.Traits().Files:
		d.problem(d.fileScope, "can use {file} or {path} only with %s", needs)
	case slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return len(s.ScopeVariables()) == 0 }):
		d.problem(d.fileScope, "uses {file} or {path}, so every destination must; the others would get a corrected file twice")
	default:
		p.Incremental.ReplacesFiles = true
		if top.values["on_changed_file"] == nil {
			p.Incremental.OnChanged = plan.ChangedExport
		}
	}
}
