package job

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// forbidTableKeys reports the keys of a table or topic in a sink of files, each with an alternative.
func (s *sink) forbidTableKeys() {
	for _, name := range tableKeys {
		appliesToFile := name == "mode" && s.replacesFile()
		appliesToDirectory := name == "mode" && s.values[name] == "append" && !s.isFile()
		if s.values[name] == nil || appliesToFile || appliesToDirectory {
			continue
		}

		var advice string
		switch mode := s.values["mode"]; {
		case name == "replace_where":
			advice = "to replace the files of an earlier export, repeat its --key with --overwrite"
		case name == "mode" && mode == "replace":
			advice = "to replace the files of an earlier export, use --overwrite instead, with the same --key if it had one"
		case name == "mode" && mode == "append":
			advice = "a single file cannot be appended to, so remove it, or export to a directory"
		case name == "version_column":
			advice = "remove it, or write to " + s.d.schemesThat(comparesVersions)
		case slices.Contains(upsertKeys, name), name == "mode" && mode == "upsert":
			advice = "remove it, or write to " + s.d.schemesThat(func(b stage.Backend) bool { return hasMode(b, "upsert") })
		default:
			advice = "remove it, or write to a database, as in --to postgres://HOST/DATABASE"
		}
		s.forbid([]string{name}, "applies only to a table or topic, but the destination is a file or directory; "+advice)
	}
}

// forbidFileKeys reports the keys of files that a table or topic does not take, each with an alternative.
func (s *section) forbidFileKeys(backend stage.Backend) {
	for _, name := range slices.Concat(fileKeys, s.d.kindNames()) {
		if s.values[name] == nil || slices.Contains(backend.SinkKeys, name) {
			continue
		}

		fix := advice.Plain("remove it, or export to files")
		if others := s.d.schemesThat(func(b stage.Backend) bool { return slices.Contains(b.SinkKeys, name) }); others != "" {
			fix = advice.Textf("%s or %s", fix, others)
		} else if how := replacingRows(backend); name == "replace" && how.String() != "" {
			fix = how
		}
		s.forbid([]string{name}, advice.Textf("applies only to files, not to %s://; %s", backend.Scheme, fix))
	}
}

// warnIgnored warns about the options that a table accepts but cannot apply.
func (d *decoding) warnIgnored(p *plan.Plan) {
	for i, s := range p.Sinks {
		backend := d.recordBackend(s.URL)
		if backend == nil || d.env.Warn == nil {
			continue
		}
		if backend.NoCreate != "" && s.Reach["create_table"] == true {
			d.env.Warn(sinkPath(i) + ".create_table: has no effect, because " + backend.NoCreate + "; remove it")
		}
		if backend.NoAlter != "" && p.AddColumns {
			d.env.Warn("on_schema_change: has no effect on " + s.To + ", because " + backend.NoAlter + "; add new columns with ALTER TABLE")
		}
	}
}

// replacingRows says how an export can become a table's entire contents, if it can.
func replacingRows(b stage.Backend) advice.Text {
	switch {
	case hasMode(b, "replace"):
		return advice.Textf("to replace every row of the table, use %s", advice.Value("mode", "replace"))
	case hasMode(b, "upsert"):
		return advice.Textf("to delete every row that the export lacks, use %s with %s", advice.Value("mode", "upsert"), advice.Key("delete_missing"))
	}
	return advice.Text{}
}

// schemesThat lists the backends that have a feature, as in "postgres:// or mysql://".
func (d *decoding) schemesThat(has func(stage.Backend) bool) string {
	var schemes []string
	for _, b := range d.env.Backends {
		if has(b) {
			schemes = append(schemes, b.Scheme+"://")
		}
	}

	if last := len(schemes) - 1; last > 0 {
		return strings.Join(schemes[:last], ", ") + " or " + schemes[last]
	}
	return strings.Join(schemes, "")
}

func hasMode(b stage.Backend, mode string) bool { return slices.Contains(b.Modes(), mode) }

// comparesVersions reports whether a backend upserts into SQL tables, which version_column needs. Only
// those can also try rows against constraints before the commit, which Sifts reports.
func comparesVersions(b stage.Backend) bool { return b.InMode("upsert").Sifts }
