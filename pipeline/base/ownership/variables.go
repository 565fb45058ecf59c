package ownership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// variablesOf returns an export's variables, and the name of one of the job's whose value is unknown, if any.
func variablesOf(x Export, job *plan.Plan) (values map[string]string, unknown string) {
	values = map[string]string{}
	if x.Identity != nil {
		maps.Copy(values, x.Identity.Variables)
	} else if x.Plan != nil {
		values = x.Plan.Parameters()
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	if job.Identity == nil {
		return values, ""
	}

	for _, name := range slices.Sorted(maps.Keys(job.Identity.Variables)) {
		ours := job.Identity.Variables[name]
		switch {
		case values[name] != "":
		case ours != "" && hadValue(x, job, name):
			values[name] = ours
		case ours != "" || x.Identity == nil && (x.Plan == nil || len(fieldsWith(job, name)) > 0):
			unknown = name
		}
	}
	return values, unknown
}

// hadValue reports whether an export that has not recorded a variable was made with the job's value of
// it: every setting that has the variable was then what it is now.
func hadValue(x Export, job *plan.Plan, name string) bool {
	fields := fieldsWith(job, name)
	if x.Plan == nil || len(fields) == 0 {
		return false
	}

	then, now := x.Plan.Fields(), job.Fields()
	return !slices.ContainsFunc(fields, func(field string) bool {
		if then[field] == now[field] {
			return false
		}
		return then[field] != plan.Expand(job.Templates[field], func(name string) string {
			return cmp.Or(job.Identity.Variables[name], template.KeyValue(name, x.Key), plan.RunVariable(name, x.Run))
		})
	})
}

// fieldsWith returns the settings of a job whose templates have a variable.
func fieldsWith(job *plan.Plan, name string) (fields []string) {
	for field, text := range job.Templates {
		if slices.Contains(plan.VariablesOf(text), name) {
			fields = append(fields, field)
		}
	}
	return fields
}
