package job

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/decode"
)

// defaults: 2 only adds settings before they are decoded, as mirror: true does. It leaves no trace in
// the plan, so the job is the same as one that spells them out, and no other code tests it.
//
// A released set of defaults is fixed. A later release must not change which settings the tables below
// supply to a job.

const (
	defaultsKey   = "defaults"
	onExistingKey = "on_existing"
	reportKey     = "report"
)

// defaultRule gives a setting its value, if the rule applies and the job does not set it. T is the
// part of the job that has the setting.
type defaultRule[T any] struct {
	path    string
	value   any // a func(T) any derives it from the job
	applies func(T) bool
}

// jobDefaults and sinkDefaults are the defaults that follow from the job's settings.
var (
	jobDefaults = []defaultRule[*draft]{
		{reportKey, "brief", always[*draft]},
		{onExistingKey, "fail", func(j *draft) bool { return !j.asksToAppend() && !j.captures() }},
		{"on_incomplete", "fail", always[*draft]},
		{"on_schema_change", "extend", (*draft).canAddColumns},
		{"lag", "auto", (*draft).hasCursor},
		{"source.format", "csv", (*draft).readsStreamOfNoFormat},
		{"source.tables", (*draft).allTables, (*draft).impliesAllTables},

		// These are the settings of a mirror in production.
		{"name", (*draft).mirrorName, func(j *draft) bool { return j.isMirror() && j.hasManyTables() && j.d.env.File == "" }},
		{"source.exclude_tables", onlineMigrationTables, func(j *draft) bool { return j.isMirror() && j.hasManyTables() }},
		{"commit", "checkpoint", func(j *draft) bool { return j.isMirror() && j.captures() }},
		{"keep_definitions", true, func(j *draft) bool { return j.isMirror() && j.canKeepDefinitions() }},
		{"postpone_after", "1h", func(j *draft) bool { return j.isMirror() && j.captures() && j.postponesTables() }},
	}
	sinkDefaults = []defaultRule[*draftSink]{
		{"layout", layoutFile, (*draftSink).isNamedLikeFile},
		{"replace", "ours", (*draftSink).isRefreshedFile},
		{"table", (*draftSink).derivedTable, (*draftSink).lacksTable},
		{"create_table", true, (*draftSink).canCreate},
	}
)

// columnDefaults and outputDefaults also depend on the formats and the kinds of destinations, which only
// decoding tells.
var (
	columnDefaults = []defaultRule[*draft]{
		{"source.type_map.numeric", "decimal(38,9)", (*draft).writesNumbersAsText},
		{"source.keep_spelling", true, (*draft).isTextToText},
		{subtasksKey, autoSubtasks, (*draft).canReadInParallel},
	}
	outputDefaults = []defaultRule[*draftSink]{
		{"ndjson.timestamp_format", "iso8601", (*draftSink).writesTypedRowsAsJSON},
	}
)

// backendDefaults returns the defaults that a table's backend declares for its own options.
func (s *draftSink) backendDefaults() (rules []defaultRule[*draftSink]) {
	if s.backend == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.backend.Preferred)) {
		rules = append(rules, defaultRule[*draftSink]{s.backend.Name + "." + name, s.backend.Preferred[name], always[*draftSink]})
	}
	return rules
}

func always[T any](T) bool { return true }

// onlineMigrationTables match the work tables of gh-ost and pt-online-schema-change.
var onlineMigrationTables = []any{"_*_gho", "_*_ghc", "_*_del", "_*_new", "_*_old"}

// withDefaults returns the settings with those that defaults: 2 stands for, and records them.
func (d *decoding) withDefaults(settings map[string]any) map[string]any {
	if set, _ := decode.Int(1, 2)(settings[defaultsKey]); set != 2 { // decoding reports an invalid value
		return settings
	}

	j := d.newDraft(settings)
	applyRules(j.section, j, jobDefaults)
	for _, s := range j.sinks {
		applyRules(s.section, s, sinkDefaults)
		applyRules(s.section, s, s.backendDefaults())
		s.checkExtension()
		s.checkOwnTable()
	}

	j.decode()
	applyRules(j.section, j, columnDefaults)
	for _, s := range j.sinks {
		applyRules(s.section, s, outputDefaults)
	}
	return j.values
}

// applyRules supplies the defaults that apply to a part of the job, whose settings are in s.
func applyRules[T any](s *section, part T, rules []defaultRule[T]) {
	for _, rule := range rules {
		if s.has(rule.path) || !rule.applies(part) {
			continue
		}

		value := rule.value
		if derive, isDerived := value.(func(T) any); isDerived {
			value = derive(part)
		}
		if value != nil {
			s.supplyAt(rule.path, value)
		}
	}
}

// decodeDefaults reads the settings that do not belong to the plan.
func decodeDefaults(top *section, job *Job) {
	top.whole(defaultsKey, 1, 1, 2) // withDefaults has applied it
	job.Brief = top.choice(reportKey, "full", "brief") == "brief"
}
