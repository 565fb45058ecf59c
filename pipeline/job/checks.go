package job

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
)

const checksKey = "checks"

// checks decodes the conditions on the exported rows. Their columns are checked once the source's are
// known. Unlike a filter, a check changes neither how the source is read nor the job's identity.
func (d *decoding) checks(top *section, p *plan.Plan) {
	v := top.value(checksKey, setting.Texts, setting.Text)
	if v == nil {
		return
	}
	texts, err := decode.Strings(v)
	if err != nil {
		top.problem(checksKey, "%v", err)
	}

	switch {
	case len(texts) == 0:
	case p.CapturesChanges():
		top.problem(checksKey, "cannot be used with change capture, which must apply every change; remove them")
	case p.CommitCheckpoints:
		top.problem(checksKey, "cannot be used with %s, which publishes rows before all are read; use %s",
			advice.Value("commit", "checkpoint"), advice.Value("commit", "run"))
	default:
		for _, text := range texts {
			d.addCheck(p, strings.TrimSpace(text))
		}
	}
}

// addCheck validates a check and adds it to the plan.
func (d *decoding) addCheck(p *plan.Plan, text string) {
	check, err := sqlparse.ParseCheck(text)
	errs := []*sqlparse.Error{err}
	if err == nil {
		errs = transform.CheckCalls(check.Condition)
		for _, e := range check.RowExprs() {
			errs = append(errs, transform.CheckCalls(e)...)
		}
	}
	for _, err := range errs {
		d.problem(checksKey, "`%.200s` at %d:%d: %v", text, err.Pos.Line, err.Pos.Column, err)
	}

	if names, _ := sqlparse.EnvNames(text); len(names) > 0 {
		d.problem(checksKey, "cannot use getenv, because a failed check shows its values; use a variable of --var")
	}
	if p.Source.Format == copied && len(check.Columns()) > 0 {
		d.problem(checksKey, "can use only count(*), because lines has no columns; set %s to one of %s", advice.Key("source.format"), d.formatsThat(isTyped))
	}

	d.warnUnexpanded(checksKey, text, template.InValue)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(sqlparse.Variables(text)))) {
		if name == plan.VarKey {
			d.stands(checksKey, name) // reports a missing --key
		}
		if d.known(checksKey, name, runVariables...) && d.own[name] != "" {
			p.Checks.Vars = merged(p.Checks.Vars, map[string]string{name: d.own[name]})
		}
	}

	if !slices.Contains(p.Checks.Conditions, text) {
		p.Checks.Conditions = append(p.Checks.Conditions, text)
	}
}
