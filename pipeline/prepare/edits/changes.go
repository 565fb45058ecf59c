package edits

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// The names of the settings that the rules single out. Left runs store them.
const (
	Source      = "source"
	Tables      = "tables"
	Columns     = "columns"
	SelectList  = "select list"
	Filter      = "filter"
	RowChecks   = "checks on the rows"
	Format      = "format"
	Mode        = "mode"
	Destination = "destination"
)

// settingNames gives a name to the paths of plan.Plan.Settings, without their indexes. The first match
// applies. A path without a match is its own name, and one with the name "" is no difference.
var settingNames = []struct {
	path *regexp.Regexp
	name string
}{
	// These follow from other settings, or are compared as variables.
	{regexp.MustCompile(`^(name|copied|(tables\.)?infer|.*source\.params\..*|getenv\..*)$`), ""},
	// These say how a log is read, and not what it yields.
	{regexp.MustCompile(`^incremental\.changes\.(resync|step_bytes|create)$`), ""},

	{regexp.MustCompile(`^(inputs\.)?source\.(path|more_paths)$`), Source},
	{regexp.MustCompile(`^source\.(tables|exclude_tables)$`), Tables},
	{regexp.MustCompile(`^(tables\.)?(columns|selected|types)\b`), Columns},
	{regexp.MustCompile(`^source\.type_map$`), Columns},
	{regexp.MustCompile(`^(tables\.)?select$`), SelectList},
	{regexp.MustCompile(`^(tables\.)?where$`), Filter},
	{regexp.MustCompile(`^(expect_rows|min_rows|(tables\.)?checks)$`), RowChecks},
	{regexp.MustCompile(`^(tables\.)?sinks\.shape\.(mode|delete_missing)$`), Mode},
	{regexp.MustCompile(`^sinks\.(to|tables)$`), Destination},
	{regexp.MustCompile(`^(tables\.)?sinks\.(format|ext|options\..*)$`), Format},
}

var index = regexp.MustCompile(`\.\d+\b`)

func nameOf(path string) string {
	path = index.ReplaceAllString(path, "")
	for _, s := range settingNames {
		if s.path.MatchString(path) {
			return s.name
		}
	}
	return strings.NewReplacer("sinks.shape.", "", "sinks.", "").Replace(path)
}

// passthrough is the format of a sink that gets the source's records unparsed.
const passthrough = "lines"

// change is a setting that has another value now.
type change struct{ name, before, now string }

type changes []change

// changesOf returns all settings in which a command differs from a run, apart from tuning.
func changesOf(c Command, r Run) (all changes) {
	now := c.Plan.ForKey(r.Begun.Key).Of(r.Begun.Export())
	then := now.AsMoved(r.Plan)
	then.Types = declaredTypes(then, now)
	before, after := undigested(then), undigested(now)

	// The digest is that of the plan as it was requested, which the preparation may have changed.
	if c.Digest != r.Begun.PlanDigest {
		maps.Copy(before, digested(then, now))
		maps.Copy(after, digested(now, then))
	}

	addsOrRemovesSink := len(now.RowSinks()) != len(then.RowSinks())
	paths := maps.Clone(before)
	maps.Copy(paths, after)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		name := nameOf(path)
		if addsOrRemovesSink && strings.HasPrefix(path, "sinks.") {
			name = Destination // the indexes no longer refer to the same sinks
		}
		if name != "" && before[path] != after[path] {
			all = append(all, change{name, before[path], after[path]})
		}
	}

	// These settings end text passthrough, which the plan has as a format of its own.
	if len(all.named(Columns, SelectList, Filter)) > 0 {
		all = slices.DeleteFunc(all, func(c change) bool { return c.name == Format && (c.before == passthrough || c.now == passthrough) })
	}

	for _, name := range now.ChangedEnv(then) {
		all = append(all, change{fmt.Sprintf("getenv('%s')", name), "before", "now"})
	}
	return all
}

// declaredTypes returns the types that the command of a run has declared. Its plan also has those that
// were added to fit its destination. Unless it has saved its request, only the types that the present
// command declares can be told from those.
func declaredTypes(then, now plan.Plan) []runstate.Column {
	if requested, ok := savedrequest.Decode(then); ok {
		return requested.Types
	}
	return slices.DeleteFunc(slices.Clone(now.Types), func(c runstate.Column) bool { return !slices.Contains(then.Types, c) })
}

// digested returns the settings of p that identify an export, to compare them with those of other.
func digested(p, other plan.Plan) map[string]string {
	rejects := slices.DeleteFunc(slices.Clone(p.Sinks), func(s plan.Sink) bool { return !s.Rejects })
	p.Sinks = slices.Clone(p.RowSinks())
	settings := p.Settings()

	// A partly published export can get a place for rejects, to continue past a bad row.
	if len(rejects) > 0 && !p.CommitCheckpoints && !other.CommitCheckpoints {
		settings["rejects_to"] = rejects[0].To
	}
	if p.Incremental != nil {
		settings["incremental"] = "true"
	}
	if p.Source.Query != "" && other.Source.Query != "" {
		settings["select"] += querySelectList(p.Source.Query)
	}

	// Another database user may be the same one with a new name. The run checks that itself.
	for path, value := range settings {
		if name := nameOf(path); name == Source || name == Destination {
			settings[path] = access.WithoutUser(value)
		}
	}
	return settings
}

var from = regexp.MustCompile(`(?i)\bfrom\b`)

// querySelectList returns the start of a query, which normally has the columns that it exports.
func querySelectList(query string) string {
	return strings.Join(strings.Fields(from.Split(query, 2)[0]), " ")
}

// undigested returns the settings that change what a run publishes, although a committed key stays the
// same export without them.
func undigested(p plan.Plan) map[string]string {
	values := map[string]any{
		"expect_rows":              p.ExpectRows,
		"min_rows":                 p.MinRows,
		"source.hive_partitioning": p.Source.Hive,
		"source.detect":            p.Source.Detect,
		"source.null_zero_dates":   p.Source.NullZeroDates,
	}
	for i, rule := range p.Rules {
		if len(rule.Types) > 0 {
			values[fmt.Sprintf("tables.%d.types", i)] = rule.Types
		}
		if rule.Checks.Any() {
			values[fmt.Sprintf("tables.%d.checks", i)] = requestedChecks(rule.Checks)
		}
	}
	if p.Checks.Any() {
		values["checks"] = requestedChecks(p.Checks)
	}
	if len(p.Types) > 0 {
		values["types"] = p.Types
	}
	if len(p.Source.TypeMap) > 0 {
		values["source.type_map"] = p.Source.TypeMap
	}

	settings := map[string]string{}
	for path, value := range values {
		text, _ := json.Marshal(value) // they are parts of a plan, which can be encoded
		settings[path] = string(text)
	}
	return settings
}

// requestedChecks returns checks without what a run has added to them.
func requestedChecks(c plan.Checks) plan.Checks {
	return plan.Checks{Conditions: c.Conditions, Vars: c.Vars}
}

// named returns the changes of some settings.
func (all changes) named(names ...string) changes {
	return slices.DeleteFunc(slices.Clone(all), func(c change) bool { return !slices.Contains(names, c.name) })
}

// except leaves out the changes that a mask hides, or that some pairs of values explain.
func (all changes) except(m mask, values []pair) changes {
	return slices.DeleteFunc(slices.Clone(all), func(c change) bool { return explains(m, values, c) })
}

// names returns the sorted names of some changes, each once.
func names(all changes) (sorted []string) {
	for _, c := range all {
		sorted = append(sorted, c.name)
	}
	slices.Sort(sorted)
	return slices.Compact(sorted)
}
