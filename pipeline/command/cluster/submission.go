package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// A submission is a request for a cluster to run an export. It is kept in the shared state, so the
// scheduler carries only its ID:
//
//	.submissions/<id>/request      the plan and the key, without secrets
//	.submissions/<id>/run-<n>      the runs that were begun or resumed for it
//	.submissions/<id>/status       progress for clients; advisory
//	.submissions/<id>/stop         written by abandon
//	.submissions/<id>/result-<id>  the results of one execution of the coordinator; it ends the submission
//	.submissions/<id>/tasks/<n>/   the task, claim and result of a step of planning
//
// A run is bound to its submission with put-if-absent before its journal is created. A repeated
// coordinator finishes the bound run, so it neither exports a keyless source twice nor restarts an
// abandoned export. <job>/monitoring/submitted lists the submissions without a run, and is advisory.
const SubmissionsDir = ".submissions"

// clusterState is a state location that several hosts can use.
type clusterState interface {
	// Put creates an immutable file, or returns fs.ErrExist.
	Put(name string, data []byte) error

	// Replace creates or overwrites a file.
	Replace(name string, data []byte) error

	// Lease returns the number of the latest lease on a run's directory, or 0 if it was released.
	Lease(dir string) (int, error)

	Delete(ctx context.Context, name string) error
}

// Submission holds the arguments of an export, and the time to wait for its lock.
type Submission struct {
	Plan  plan.Plan     `json:"plan"`
	Key   string        `json:"key,omitempty"`
	Again int           `json:"again,omitempty"`
	Wait  plan.Duration `json:"wait,omitempty"`
	Given *advice.Job   `json:"given,omitempty"` // for the commands that the coordinator suggests
}

// storedSubmission is the content of a request file. It adds the fields that a plan's JSON omits.
type storedSubmission struct {
	Submission
	savedrequest.Extras
	// Servers has an entry for the source and then one for each sink.
	Servers []server `json:"servers"`
}

// CheckSubmission rejects an export that the workers of a cluster could not run. It does no I/O.
func (node *Node) CheckSubmission(s Submission) error {
	_, err := node.encodeSubmission(s)
	return err
}

// encodeSubmission returns the form in which a submission is stored. It fails with a usage error if
// workers could not share the state, the job's paths or its connections.
func (node *Node) encodeSubmission(s Submission) (storedSubmission, error) {
	p := s.Plan
	stored := storedSubmission{Submission: s, Extras: savedrequest.ExtrasOf(p)}

	// Collect the problems, so that they are reported together.
	_, err := node.clusterState()
	unshared := p.CheckShared()
	err = errors.Join(err, unshared)
	if unshared == nil {
		for _, c := range connectionsOf(&p, node.Catalog) {
			to, invalid := c.encode()
			stored.Servers = append(stored.Servers, to)
			err = errors.Join(err, invalid)
		}
	}
	if err != nil {
		return stored, outcome.Fail(outcome.Usage, nil, err).Because(cause.Unshared)
	}

	return stored, nil
}

// WorkflowID returns a name that is the same for all submissions of one export.
func (node *Node) WorkflowID(s Submission) (string, error) {
	digest, err := s.Plan.ExportDigest()
	identity := fmt.Appendf(nil, "%q %q %d %s %t", node.Store.Home, s.Key, s.Again, digest, s.Plan.Overwrite)
	return fmt.Sprintf("clinkctl-%s-%.12x", s.Plan.Name, sha256.Sum256(identity)), err
}

// Submit stores a request for Coordinate and returns its ID.
func (node *Node) Submit(s Submission) (runstate.Token, error) {
	stored, err := node.encodeSubmission(s)
	if err != nil {
		return "", err
	}

	id, err := runstate.NewToken(node.Retry.Now(), node.Random)
	if err != nil {
		return "", err
	}

	return id, node.putJSON(path.Join(node.SubmissionDir(id), "request"), stored)
}

// SubmissionDir returns a submission's directory in the state.
func (node *Node) SubmissionDir(id runstate.Token) string {
	return path.Join(node.Store.Dir, SubmissionsDir, string(id))
}

// loadSubmission reads a request and completes it with this process's credentials. If this worker
// must not run the request, the error is an *outcome.Failure.
func (node *Node) loadSubmission(id runstate.Token) (s Submission, err error) {
	// The outer Plan field hides the embedded one, which leaves the plan to decodeSharedPlan.
	var stored struct {
		storedSubmission
		Plan json.RawMessage `json:"plan"`
	}
	if err := node.getJSON(path.Join(node.SubmissionDir(id), "request"), &stored); err != nil {
		return s, err
	}

	s = stored.Submission
	if s.Plan, err = decodeSharedPlan(stored.Plan); err != nil {
		return s, outcome.Fail(outcome.Usage, nil, err).Because(cause.UndecodableJob)
	}
	p := &s.Plan
	if len(stored.Servers) != 1+len(p.Sinks) {
		return s, outcome.Failf(outcome.Usage, nil, "submission %s is damaged; run the command again", id).Because(cause.Damaged)
	}

	// Restore the fields that a plan's JSON omits.
	stored.Restore(p)
	for i, c := range connectionsOf(p, node.Catalog) {
		if err := c.decode(stored.Servers[i], node.Getenv, node.Process.Host); err != nil {
			return s, err
		}
	}

	node.Sinks.UseCredentials(*p)
	return s, nil
}

// decodeSharedPlan decodes a plan from another process. Ignoring a setting of a newer version would
// export the wrong data, so unknown fields are an error.
func decodeSharedPlan(text []byte) (plan.Plan, error) {
	p, err := plan.Decode(text)
	return p, cmp.Or(decodeStrict(text, &plan.Stored{}), err, p.CheckShared())
}

// decodeStrict decodes JSON and rejects unknown fields. It marks an error as specific to this
// process, since a worker of another version may understand the text.
func decodeStrict(text []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return cause.Unequipped(fmt.Errorf("%w; use the same clinkctl version for clients and workers", err))
	}
	return nil
}

// SubmissionPending reports whether a submission is known to have neither ended nor been abandoned.
func (node *Node) SubmissionPending(id runstate.Token) bool {
	names, err := node.Store.List(node.SubmissionDir(id))
	return err == nil && len(names) > 0 && !slices.ContainsFunc(names, endsSubmission)
}

// stopFile, in a submission's directory, asks its coordinator to stop.
const stopFile = "stop"

// stopSubmission creates the stop file, for which the coordinator polls. It does not wait.
func (node *Node) stopSubmission(id runstate.Token) error {
	return node.putJSON(path.Join(node.SubmissionDir(id), stopFile), true)
}

// endsSubmission reports whether a submission with a file of that name needs no coordinator.
func endsSubmission(name string) bool {
	return name == stopFile || strings.HasPrefix(name, resultPrefix)
}

// clusterState returns the node's state location. It fails if other hosts cannot share it.
func (node *Node) clusterState() (clusterState, error) {
	state, ok := node.Store.FS.(clusterState)
	if !ok {
		return nil, fmt.Errorf(
			"the state directory %s is local, so workers cannot share it; use --state s3://bucket/state or --state sink",
			node.Store.Home)
	}
	return state, nil
}

// putJSON creates an immutable file in the shared state, or returns fs.ErrExist.
func (node *Node) putJSON(name string, v any) error {
	state, err := node.clusterState()
	if err != nil {
		return err
	}

	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return state.Put(name, text)
}

// getJSON decodes a file of the shared state into v. Unknown fields are an error.
func (node *Node) getJSON(name string, v any) error {
	text, err := vfs.ReadFile(node.Store.FS, name)
	if err != nil {
		return err
	}
	return decodeStrict(text, v)
}

// findJSON decodes a file that may be absent into v. It returns false and no error if the file does
// not exist, and false with the error after any other failure.
func (node *Node) findJSON(name string, v any) (found bool, err error) {
	if err = node.getJSON(name, v); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
