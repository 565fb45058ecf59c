package duckdb

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// findInputs finds the source of each declared table, and adds it to s.inputs. It skips the tables
// that an earlier call has found.
func (s *snapshot) findInputs() error {
	p := s.plan
	run := runstate.Token(p.Vars[plan.VarRun])
	for _, in := range p.Inputs[len(s.inputs):] {
		spec := plan.Plan{
			Name:        p.Name,
			Source:      in.Source,
			Columns:     in.Columns,
			Infer:       len(in.Columns) == 0,
			Sinks:       p.Sinks,
			FailBadRows: p.FailBadRows,
			Subtasks:    1,
		}.Of(run)
		spec.Source.Strict = true
		spec.Vars = spec.RunVars(p.Vars[plan.VarKey], run)
		spec.Source.Reach = in.Reach

		t, err := findTable(s.ctx, s.Sources(), spec)
		if err != nil {
			return fmt.Errorf("table %s: %w", in.Name, err)
		}
		s.inputs = append(s.inputs, t)
	}
	return nil
}

// Fingerprint identifies the content of all inputs, which must be files, by combining their
// fingerprints. The result's Own lists the files of every input.
func (s *snapshot) Fingerprint() (all source.Fingerprint, err error) {
	if err := s.findInputs(); err != nil {
		return all, err
	}

	type files struct {
		Files []json.RawMessage `json:"files"`
	}
	var own files
	for _, t := range s.inputs {
		var more files
		if err := json.Unmarshal(t.fingerprint.Own, &more); err != nil {
			return all, err
		}
		own.Files = append(own.Files, more.Files...)
		all.Digest += t.fingerprint.Digest
		all.Content += t.fingerprint.Content
		all.Bytes += t.fingerprint.Bytes
	}

	all.Digest = runstate.DigestOf([]byte(all.Digest))
	all.Content = runstate.DigestOf([]byte(all.Content))
	all.Own, err = json.Marshal(own)
	return all, err
}

// openInputs gives the inputs their columns, checks how the query uses them, and has DuckDB describe
// the result. Once it has succeeded, further calls do nothing.
func (s *snapshot) openInputs() (err error) {
	if s.result != nil {
		return nil
	}
	if err := s.findInputs(); err != nil {
		return err
	}

	s.plan.Inputs = slices.Clone(s.plan.Inputs) // the loop must not modify the caller's plan
	for ; s.opened < len(s.inputs); s.opened++ {
		t, in := s.inputs[s.opened], &s.plan.Inputs[s.opened]
		checkUse := func(t *table) error {
			return cmp.Or(t.watchComparisons(s.plan), checkGuesses(s.plan, t), checkRowKinds(s.plan, t))
		}
		if err := t.open(checkUse); err != nil {
			return fmt.Errorf("table %s: %w", in.Name, err)
		}
		in.Columns = t.plan.Columns

		warnings, err := t.review(in.Name, s.plan.Source.Query)
		if err != nil {
			return fmt.Errorf("table %s: %w", in.Name, err)
		}
		s.warnings = append(s.warnings, warnings...)
	}

	s.result, err = resultOf(s.plan)
	if err != nil {
		s.result = nil
	}
	if _, invalid := errors.AsType[*sqlparse.TokenError](err); invalid {
		return stage.Refuse(err)
	}
	return err
}
