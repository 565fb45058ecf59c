package cluster

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// resultPrefix starts the name of the file in which an execution of the coordinator stores its results.
const resultPrefix = "result-"

// storedResult is a Result with what is needed to restore its unexported fields.
type storedResult struct {
	outcome.Result
	Journal   string `json:"journal,omitempty"` // <job>/<run>
	Abandoned bool   `json:"abandoned,omitempty"`

	Messages []message.Message `json:"messages,omitempty"` // the values of Warnings
	Command  []shell.Word      `json:"command,omitempty"`  // the words of Next
}

// storeResults logs the results of a submission, and stores them for the client. It returns the
// name to pass to SubmissionResults, which is unique to this execution of the coordinator.
func (node *Node) storeResults(id runstate.Token, results []outcome.Result) (string, error) {
	var stored []storedResult
	for _, r := range results {
		// The log must not show values of rows. They can be removed from the error only here,
		// because a stored result has just the error's text.
		node.Log.Info("export ended",
			"job", r.Job, "key", r.Key, "run", r.Run, "code", int(r.Code), "rows", r.Rows, "error", r.WithoutValues().Error)

		s := storedResult{Result: r, Abandoned: r.Abandoned(), Messages: r.Warnings, Command: r.Next}
		if r.State() != nil {
			s.Journal = path.Join(r.State().Begun.Job, string(r.State().Begun.Run))
		}
		stored = append(stored, s)
	}

	execution, err := runstate.NewToken(node.Retry.Now(), node.Random)
	if err != nil {
		return "", err
	}

	name := resultPrefix + string(execution)
	return name, node.putJSON(path.Join(node.SubmissionDir(id), name), stored)
}

// SubmissionResults reads the results that Coordinate stored under name.
func (node *Node) SubmissionResults(id runstate.Token, name string) (results []outcome.Result, err error) {
	stored, err := node.readResults(id, name)
	if err != nil {
		return nil, err
	}

	for _, s := range stored {
		// An unreadable journal is ignored, because only the wording of the summary depends on it.
		var state *runstate.State
		if s.Journal != "" {
			if view, err := runstate.Read(node.Store.FS, path.Join(node.Store.Dir, s.Journal)); err == nil {
				state = view.State
			}
		}

		// Workers before 0.6.0 name no manifests, and not every cause.
		if s.Code != outcome.Done && s.Reason == "" {
			s.Reason = "a worker of an earlier version did not report the cause"
		}
		if state != nil {
			s.FillManifests(state.Begun)
		}

		if s.Messages != nil { // workers before 0.7.0 store none
			s.Warnings = s.Messages
		}
		if s.Command != nil {
			s.Next = s.Command
		}
		s.SetState(state, s.Abandoned)
		results = append(results, s.Result)
	}
	return results, nil
}

// readResults decodes a file of results. Workers of 0.6.0 and 0.7.0 stored an abridged copy under that
// name, and the complete results beside it.
func (node *Node) readResults(id runstate.Token, name string) (stored []storedResult, err error) {
	dir := node.SubmissionDir(id)
	execution := strings.TrimPrefix(name, resultPrefix)

	text, err := vfs.ReadFile(node.Store.FS, path.Join(dir, "full-"+execution))
	if errors.Is(err, fs.ErrNotExist) {
		text, err = vfs.ReadFile(node.Store.FS, path.Join(dir, name))
	}
	if err != nil {
		return nil, err
	}

	err = json.Unmarshal(text, &stored)
	return stored, err
}
