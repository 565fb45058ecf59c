package job

import (
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// draft is a job whose settings have not been decoded, so that defaults can still be added. Its methods
// are the conditions of the defaults. They tolerate invalid settings, which decoding reports.
type draft struct {
	*section
	sinks []*draftSink

	sourcePath string          // "" if there are several
	database   databaseAddress // of the source
	isDatabase bool            // also if its URL is unset

	plan plan.Plan // see decode
}

// newDraft returns a draft with a copy of the settings.
func (d *decoding) newDraft(settings map[string]any) *draft {
	j := &draft{section: &section{d: d, values: maps.Clone(settings)}}

	j.sourcePath, _ = valueAt(settings, "source.path").(string)
	j.isDatabase = d.env.IsDatabase(j.sourcePath)
	url, _ := d.urlOf(j.sourcePath)
	j.database = addressOf(d.env.connectorFor(url), url)

	list, isList := settings["sinks"].([]any)
	if !isList {
		return j
	}
	list = slices.Clone(list)
	j.values["sinks"] = list
	for i, x := range list {
		if values, isMapping := x.(map[string]any); isMapping {
			s := &section{d: d, path: fmt.Sprintf("sinks.%d", i), values: maps.Clone(values)}
			list[i] = s.values
			j.sinks = append(j.sinks, j.newSink(s))
		}
	}
	return j
}

// decode sets the plan that the draft has so far. It reports nothing, since the job is decoded again.
func (j *draft) decode() {
	trial := j.d.fork(j.d.where)
	j.plan = trial.anyJob(j.values).Plan
	for i, s := range j.sinks {
		if i < len(j.plan.Sinks) {
			s.format = j.plan.Sinks[i].Format
		}
	}
}

func (j *draft) anySink(matches func(*draftSink) bool) bool {
	return slices.ContainsFunc(j.sinks, matches)
}

func (j *draft) isMirror() bool {
	on, _ := decode.Bool(j.values[mirrorKey])
	return on
}

func (j *draft) captures() bool { return j.values["incremental"] == byChanges }

func (j *draft) hasManyTables() bool { return j.has("source.tables") }

// readsStreamOfNoFormat reports whether the source is a pipe or command whose options imply no format.
func (j *draft) readsStreamOfNoFormat() bool {
	isStream := j.has("source.command") || j.sourcePath == "-" || descriptor.MatchString(j.sourcePath)
	return isStream && !slices.ContainsFunc(j.d.kindNames(), func(name string) bool { return j.has("source." + name) })
}

// impliesAllTables reports whether the job selects no rows of a database, but has a place for each table.
func (j *draft) impliesAllTables() bool {
	selects := j.has("source.table") || j.has("source.query")
	return j.isDatabase && !selects && !j.has("vars."+plan.VarTable) && j.anySink((*draftSink).isPerTable)
}

func (j *draft) allTables() any { return j.database.allTables() }

// mirrorName returns the generated name of a mirror of all tables. A mirror that has it stays the same job,
// with the same replication slot, when its choice of tables changes.
func (j *draft) mirrorName() any {
	whole := &section{d: j.d, values: without(j.values, "tables")}
	from := whole.editable("source")
	from.values["tables"] = j.database.allTables()
	delete(from.values, "exclude_tables")
	return j.d.fork(j.d.where).anyJob(whole.values).Plan.Name
}

func (j *draft) postponesTables() bool { return j.values["on_table_error"] == "postpone" }

// hasCursor reports whether the job, or one of its tables, has a cursor.
func (j *draft) hasCursor() bool {
	entries, _ := j.values["tables"].([]any)
	inEntry := slices.ContainsFunc(entries, func(entry any) bool { return valueAt(entry, "cursor") != nil })
	return inEntry || j.has("cursor") || j.values["incremental"] == byCursor
}

// hasKeyOrPosition reports whether something other than its source tells the job's exports apart.
func (j *draft) hasKeyOrPosition() bool {
	return j.d.env.Key != "" || j.has("incremental") || j.hasCursor() || j.has("source.download_to")
}

func (j *draft) asksToAppend() bool {
	return j.anySink(func(s *draftSink) bool { return s.values["mode"] == "append" })
}

func (j *draft) canAddColumns() bool {
	return !j.anySink(func(s *draftSink) bool { return s.backend != nil && s.backend.NoAlter != "" })
}

// writesNumbersAsText reports whether a decimal without a precision would be a string at a destination
// that has typed files.
func (j *draft) writesNumbersAsText() bool {
	isMapped := j.has("source.type_map.decimal")
	return j.database.can.WideDecimals && !isMapped && j.anySink((*draftSink).hasTypedFiles)
}

func (j *draft) isTextToText() bool { return j.plan.IsTextToText() }

func (j *draft) canReadInParallel() bool { return suitsAutoSubtasks(j.plan) }

// canKeepDefinitions reports whether the job meets the requirements of keep_definitions.
func (j *draft) canKeepDefinitions() bool {
	var creates []bool
	for _, s := range j.sinks {
		if s.backend == nil {
			continue
		}
		if _, keeps := s.backend.Tables.(features.DefinitionKeeper); keeps {
			on, _ := decode.Bool(s.values["create_table"])
			creates = append(creates, on)
		}
	}
	return j.database.can.Definitions && j.values["on_schema_change"] == "follow" && slices.Equal(creates, []bool{true})
}
