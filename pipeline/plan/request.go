package plan

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/runstate"
)

// Request identifies what a command asks for, apart from its key: the job's settings without tuning, and
// its variables. It has a digest for each setting that is set, so that a message can name a difference.
// Templates are not expanded, so each night of a schedule has the same request.
type Request map[string]string

// The names that several settings share in a Request. Journals store them.
const (
	SourceSetting      = "source"
	ColumnsSetting     = "columns"
	SelectSetting      = "select list"
	ModeSetting        = "mode"
	DestinationSetting = "destination"
	filterSetting      = "filter"
	checksSetting      = "checks on the rows"
	formatSetting      = "format"
)

// settingNames has the name of each stored field that is not named after itself. The name "" leaves a
// field out, because it follows from others or says only how a log is read.
var settingNames = map[string]string{
	"copied":                         "",
	"infer":                          "",
	"getenv":                         "",
	"source.params":                  "",
	"sinks.tables":                   "",
	"incremental.changes.resync":     "",
	"incremental.changes.step_bytes": "",
	"incremental.changes.create":     "",
	"source.path":                    SourceSetting,
	"source.more_paths":              SourceSetting,
	"source.tables":                  "tables",
	"source.exclude_tables":          "tables",
	"source.type_map":                ColumnsSetting,
	"columns":                        ColumnsSetting,
	"selected":                       ColumnsSetting,
	"types":                          ColumnsSetting,
	"select":                         SelectSetting,
	"where":                          filterSetting,
	"expect_rows":                    checksSetting,
	"min_rows":                       checksSetting,
	"checks":                         checksSetting,
	"sinks.to":                       DestinationSetting,
	"sinks.shape.mode":               ModeSetting,
	"sinks.shape.delete_missing":     ModeSetting,
	"sinks.format":                   formatSetting,
	"sinks.ext":                      formatSetting,
	"sinks.options":                  formatSetting,
}

// settingOf returns the name of a path in a flattened plan.
func settingOf(path string) string {
	fields := slices.DeleteFunc(strings.Split(path, "."), func(field string) bool {
		_, err := strconv.Atoi(field)
		return err == nil
	})
	if fields[0] == "tables" || fields[0] == "inputs" {
		fields = fields[1:]
	}

	for end := len(fields); end > 0; end-- {
		if name, ok := settingNames[strings.Join(fields[:end], ".")]; ok {
			return name
		}
	}
	return strings.NewReplacer("sinks.shape.", "", "sinks.", "").Replace(strings.Join(fields, "."))
}

// NewRequest returns the request of a command with a plan that no run has prepared yet.
func NewRequest(p Plan) Request {
	settings := p.outputSettings()

	// A committed key stays the same export without these, but they change what a run publishes.
	undigested := Plan{Types: p.Types, ExpectRows: p.ExpectRows, MinRows: p.MinRows, Checks: p.Checks}
	undigested.Source = Source{TypeMap: p.Source.TypeMap, Hive: p.Source.Hive, Detect: p.Source.Detect, NullZeroDates: p.Source.NullZeroDates}
	for _, rule := range p.Rules {
		undigested.Rules = append(undigested.Rules, TableRule{Types: rule.Types, Checks: rule.Checks})
	}
	unset := flat(Plan{})
	for path, value := range flat(undigested) {
		if value != unset[path] {
			settings[path] = value
		}
	}

	if p.Overwrite {
		settings["--overwrite"] = "true"
	}
	return digestSettings(settings)
}

// outputSettings returns the values that ExportDigest hashes, by their paths in the stored plan. They
// have {key} where it was written, and no database user, whom a run checks by itself.
func (p Plan) outputSettings() map[string]string {
	variables := p.Parameters()
	if p.Identity != nil {
		maps.Copy(variables, p.Identity.Variables)
	}

	// A partly published export can get a place for rejects, to continue past a bad row.
	destinations := p.Sinks
	if p.CommitCheckpoints {
		destinations = p.RowSinks()
	}
	destinations = slices.DeleteFunc(slices.Clone(destinations), func(s Sink) bool { return s.Under != "" })
	for i, s := range destinations {
		destinations[i].To = cmp.Or(p.WithKey[s.To], s.Template, s.To)
	}
	p.Sinks = destinations

	settings := flat(p.withoutTuning().digested())
	for i, rule := range p.Rules {
		for j, s := range rule.Sinks {
			settings[fmt.Sprintf("tables.%d.sinks.%d.to", i, j)] = cmp.Or(p.WithKey[s.To], s.Template, s.To)
		}
	}
	for path, value := range settings {
		settings[path] = cmp.Or(p.WithKey[value], value)
		if name := settingOf(path); name == SourceSetting || name == DestinationSetting {
			settings[path] = access.WithoutUser(settings[path])
		}
	}

	for name, value := range variables {
		settings["{"+name+"}"] = HideValue(value)
	}
	if p.Incremental != nil {
		settings["incremental"] = "true"
	}
	return settings
}

// digestSettings groups the values of a flattened plan by their names.
func digestSettings(settings map[string]string) Request {
	texts := map[string][]byte{}
	for _, path := range slices.Sorted(maps.Keys(settings)) {
		if name := settingOf(path); name != "" && settings[path] != "" {
			texts[name] = fmt.Appendf(texts[name], "%q %q\n", path, settings[path])
		}
	}

	request := Request{}
	for name, text := range texts {
		request[name] = fmt.Sprintf("%.8x", sha256.Sum256(text))
	}
	return request
}

// differences returns the sorted names of the settings in which two requests differ.
func (r Request) differences(other Request) []string {
	return slices.DeleteFunc(sortedKeys(r, other), func(name string) bool { return r[name] == other[name] })
}

// ChangedSettings names the settings in which a command's plan differs from the request of the run b,
// whose plan is then.
func (p Plan) ChangedSettings(then Plan, b *runstate.Begun) []string {
	var changed []string
	if then.Request != nil {
		changed = NewRequest(p).differences(then.Request)
	} else {
		changed = p.changedOutput(then, b)
		if declared := (Plan{Types: p.Types}); len(changed) == 0 && !declared.TypesApplyTo(b) {
			changed = []string{ColumnsSetting}
		}
	}

	// A change of these ends text passthrough, which a plan has as a format of its own.
	isParsed := func(name string) bool {
		return name == ColumnsSetting || name == SelectSetting || name == filterSetting
	}
	if slices.ContainsFunc(changed, isParsed) && p.Sinks[0].Ext == then.Sinks[0].Ext {
		changed = slices.DeleteFunc(changed, func(name string) bool { return name == formatSetting })
	}

	// A generated name follows from other settings.
	if len(changed) > 1 && p.Identity != nil && p.Identity.GeneratedName {
		changed = slices.DeleteFunc(changed, func(name string) bool { return name == "name" })
	}

	for _, name := range p.ChangedEnv(then) {
		changed = append(changed, fmt.Sprintf("getenv('%s')", name))
	}
	return changed
}

// changedOutput compares a plan with that of a run which has stored no request, as none did up to 0.7.0.
// Such a plan has its templates expanded.
func (p Plan) changedOutput(then Plan, b *runstate.Begun) []string {
	if digest, _ := p.Digest(); digest == b.PlanDigest { // a plan without a digest matches none
		return nil
	}

	now := p.Of(b.Export())
	now.WithKey = nil
	then = now.AsMoved(then.RestoredFrom(now))
	then.Identity = cmp.Or(then.Identity, now.Identity)
	if b.Origin == now.Origin && b.Key != "" {
		then.Source.Path, then.Source.MorePaths = now.Source.Path, now.Source.MorePaths
	}
	return digestSettings(now.outputSettings()).differences(digestSettings(then.outputSettings()))
}

// SameDates reports whether the plan's {date} variables choose the same rows and destinations in two
// runs. One that only stamps the rows, as now() does in a select list, is ignored.
func (p Plan) SameDates(a, b runstate.Token) bool {
	for path, value := range p.outputSettings() {
		if setting := settingOf(path); setting == SelectSetting || setting == ColumnsSetting {
			continue
		}
		for _, name := range VariablesOf(value) {
			if name != VarRun && RunVariable(name, a) != RunVariable(name, b) {
				return false
			}
		}
	}
	return true
}

// partOptions are the options of formats that select a part of a file.
var partOptions = []string{"sheet", "records"}

// Part identifies the sheet or JSON path that the source reads from its files. It is "" if it names none.
func (s Source) Part() string {
	for _, name := range partOptions {
		if value, ok := s.Options[name].(string); ok && value != "" {
			return HideValue(name + " " + value)
		}
	}
	return ""
}

// MixesKeys reports whether a file that is exported under two keys would leave duplicates at a sink.
// A directory, file name, filter or column for each key keeps equal deliveries apart.
func (p Plan) MixesKeys(s Sink) bool {
	_, isNamedByKey := p.WithKey[string(s.Naming.File)]
	if !s.AddsRows() || s.Layout == LayoutDir || isNamedByKey || template.UsesKey(s.Template) {
		return false
	}

	hasKey := func(c runstate.Column) bool { return template.UsesKey(c.Value) }
	return !template.UsesKey(p.Where+p.Select+p.Source.Query) && !slices.ContainsFunc(slices.Concat(p.Columns, p.Selected), hasKey)
}
