package tableset

import (
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// RuleOf returns the rule that a job of many tables applies to one of them.
func RuleOf(job plan.Plan, name tablename.Name) (plan.TableRule, error) {
	rules, err := parseRules(job.Rules)
	if err != nil {
		return plan.TableRule{}, err
	}
	return job.Rules[rules.choose(name)], nil
}
