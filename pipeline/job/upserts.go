package job

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// upsertKeys are the sink keys that need mode: upsert. The first also applies to a new SQL table.
var upsertKeys = []string{"primary_key", "delete_missing", "version_column", "queue"}

// checkMode validates a sink's mode and adds the upsert settings to the backend's options. The
// capabilities that it returns let the job be checked even if the URL is invalid.
func (s *section) checkMode(backend *stage.Backend, options map[string]any, key []string, deleteMissing bool) stage.Capabilities {
	mode, _ := options["mode"].(string)
	isSQL := comparesVersions(*backend)
	keyOption := "primary_key"

	if options[features.OnCascade] != nil && !isSQL {
		s.problem(features.OnCascade, "the %s backend has no foreign keys; remove it", backend.Name)
		delete(options, features.OnCascade)
	}

	switch {
	case mode != "upsert" && s.d.captures && !hasMode(*backend, "append"):
		s.problem("to", "the %s backend cannot receive captured changes; write to %s, or to files", backend.Name, s.d.schemesThat(features.CanMirror))
		options["mode"] = backend.Modes()[0]
		return stage.Capabilities{}
	case mode != "upsert" && isSQL && options["create_table"] == true:
		s.forbid(upsertKeys[1:], advice.Textf("requires %s", advice.Value("mode", "upsert")))
		keyOption = "new_primary_key"
	case mode == "replace" && !hasMode(*backend, mode) && hasMode(*backend, "upsert"):
		s.problem("mode", "the %s backend does not support replace; %s", backend.Name, replacingRows(*backend))
		options["mode"] = backend.Modes()[0] // so that the backend does not report it again
		return stage.Capabilities{}
	case mode != "upsert":
		s.forbid(upsertKeys, advice.Textf("requires %s", advice.Value("mode", "upsert")))
		return backend.InMode(mode)
	case !hasMode(*backend, mode):
		modes := strings.Join(backend.Modes(), " or ")
		s.problem("mode", "the %s backend does not support upsert; use %s", backend.Name, modes)
		maps.DeleteFunc(options, func(name string, _ any) bool { return name == "mode" || slices.Contains(upsertKeys, name) })
		return stage.Capabilities{}
	case s.values["primary_key"] != nil, s.d.many, s.d.captures: // each source table's is the default, and a mirror may have none
	case s.d.oneTable:
		key = []string{tableset.SourceKey}
	case backend.Tables != nil:
		key = []string{tableset.DestinationKey}
	default:
		s.problem("mode", "upsert needs a primary key; set %s", advice.Key("primary_key"))
	}

	var list []any
	for i, name := range key {
		list = append(list, name)
		if slices.Contains(key[:i], name) {
			s.problem("primary_key", "has %s twice; remove one", name)
		}
		options[keyOption] = list
	}
	if mode != "upsert" {
		return backend.InMode(mode)
	}

	if deleteMissing {
		options["delete_missing"] = true
	}
	if s.d.captures {
		s.mirror(backend, options)
	}

	c := backend.InMode(mode)
	c.PrimaryKey = key
	c.DeleteMissing = deleteMissing

	if options["version_column"] != nil && !comparesVersions(*backend) {
		s.problem("version_column", "the %s backend cannot compare versions; remove it and sort the source so that a key's newest row comes last, or write to %s",
			backend.Name, s.d.schemesThat(comparesVersions))
		delete(options, "version_column")
	}
	return c
}

// guarantee returns the weakest guarantee that the job accepts.
func (d *decoding) guarantee(top *section) stage.Guarantee {
	choices := []string{string(stage.ExactlyOnce), string(stage.EffectivelyOnce), string(stage.AtLeastOnce)}
	top.take(setting.Key{Path: "guarantee", Choices: choices})

	asked := top.text("guarantee", "")
	if slices.Contains(choices, asked) {
		return stage.Guarantee(asked)
	}
	if asked != "" {
		top.problem("guarantee", "unsupported guarantee %q; use %s or omit it", asked, strings.Join(choices, ", "))
	}
	return stage.AtLeastOnce
}

// checkDelivery compares each table or topic with the job's guarantee, columns and commit mode.
func (d *decoding) checkDelivery(top *section, p *plan.Plan) {
	ofJob := d.guarantee(top)
	p.ExactlyOnce = ofJob == stage.ExactlyOnce
	if !p.Infer {
		p.AddRowKind()
	}

	sql, _ := top.values[sqlKey].(*binder)
	for i, s := range p.Sinks {
		c := s.Records
		path := fmt.Sprintf("sinks.%d", i)
		if c == nil {
			continue
		}

		required := ofJob
		if sql != nil {
			if asked, isSet := sql.guarantees[path]; isSet && asked.Meets(ofJob) {
				required = asked
			}
		}
		if !c.Guarantee.Meets(required) {
			var what any = "appending to this destination"
			if c.Guarantee == stage.EffectivelyOnce {
				what = advice.Value("mode", "upsert")
			}
			top.problem("guarantee", "%s cannot be met, because %s (%s) is %s; ask for that instead", required, what, path, c.Guarantee)
		}

		namesKey := len(c.PrimaryKey) > 0 && !tableset.IsPlaceholder(c.PrimaryKey)
		if schema, err := p.Schema(); err == nil && len(schema.Columns) > 0 && namesKey {
			for _, err := range stage.CheckChangelog(schema.Columns, c.PrimaryKey) {
				d.problem(path+".primary_key", "%v", err)
			}
		}

		if c.TombstoneKey != "" && (p.Rejects() || p.Where != "") {
			d.problem(path+".kafka.tombstones", "cannot be used with %s or where, which could drop a delete or half of an update; remove one of the two", advice.Value("on_bad_row", "reject"))
		}
		if c.DeleteMissing {
			d.checkDeleteMissing(path+".delete_missing", p)
		}
	}
}

// checkDeleteMissing rejects the settings under which a commit may lack rows that still exist.
func (d *decoding) checkDeleteMissing(path string, p *plan.Plan) {
	conflict := func(set bool, name any, rows string) {
		if set {
			d.problem(path, "cannot be used with %s, because it would delete %s; remove one of the two", name, rows)
		}
	}
	conflict(p.RejectsBadRows(), advice.Value("on_bad_row", "reject"), "the keys of rejected rows")
	conflict(p.RejectsViolations(), advice.Value("on_constraint", "reject"), "the keys of rejected rows")

	var incremental any = "an incremental export"
	if _, isImplied := d.supplied("incremental"); isImplied {
		incremental = advice.Textf("an incremental export, which %s makes this", advice.Key(mirrorKey))
	}
	conflict(p.Incremental != nil, incremental, "the rows of earlier runs")
	conflict(p.CommitCheckpoints, advice.Value("commit", "checkpoint"), "the rows of earlier checkpoints")
	conflict(p.OnEmpty == plan.EmptyWrite, advice.Value("on_empty", "write"), "every row if the source is empty")
}
