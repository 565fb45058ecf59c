package plan_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestDigestIgnoresChangePolicies(t *testing.T) {
	changes := &plan.Changes{SetReplicaIdentity: true, KeepDroppedPartitions: true, PostponeAfter: new(plan.Duration(1))}
	got, err := plan.Plan{Incremental: &plan.Incremental{Changes: changes}}.Digest()
	want, _ := plan.Plan{Incremental: &plan.Incremental{Changes: &plan.Changes{}}}.Digest()
	if got != want || err != nil {
		t.Errorf("the digest is %s (%v), want %s", got, err, want)
	}
	if !changes.SetReplicaIdentity {
		t.Error("the digest has changed the plan")
	}
}
