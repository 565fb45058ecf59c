package sftp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// abilities is what the probe has found out about a server.
type abilities struct {
	Syncs      bool `json:"syncs"`
	Overwrites bool `json:"overwrites"`
	Lists      bool `json:"lists"`
	Deletes    bool `json:"deletes"`
	Keeps      bool `json:"keeps,omitempty"` // no kind of rename replaces a file
}

// probeResult is shared by the tables of one export.
type probeResult struct {
	probeMu sync.Mutex
	probed  *abilities // nil before the probe
}

// newProbeResult is a clientpool.Connect. With a close function, the result does not outlast its sinks.
func newProbeResult() (*probeResult, func() error, error) {
	return &probeResult{}, func() error { return nil }, nil
}

// scratchAge is when a probe's file, which lives for seconds, is taken for a leftover.
const scratchAge = time.Hour

var scratch = regexp.MustCompile(`^clinkctl-[0-9a-f]{16}$`)

// scratchName returns the path of a new temporary file that belongs to no run.
func (s *sink) scratchName() (string, error) {
	random := make([]byte, 8)
	_, err := io.ReadFull(s.env.Random, random)
	return s.path(strings.Replace(s.tempName, "*", fmt.Sprintf("clinkctl-%x", random), 1)), err
}

// writeFile writes a small file, and reports whether the server has synced it.
func (s *sink) writeFile(ctx context.Context, name string, data []byte) (synced bool, err error) {
	u, err := s.session.Create(ctx, name)
	if err != nil {
		return false, err
	}
	if _, err := u.Write(data); err != nil {
		u.GiveUp()
		return false, err
	}
	err = u.Finish(ctx)
	return u.(*upload).synced, err
}

func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	leave, err := s.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if s.singleFile() {
		if err := s.checkName(ctx, run); err != nil {
			return err
		}
	}
	if s.metadataTo != "" && s.place.Under == "" {
		if err := s.records.Probe(ctx, run); err != nil {
			return fmt.Errorf("sftp.metadata_to: %w", err)
		}
	}
	s.probeMu.Lock()
	defer s.probeMu.Unlock()
	if s.probed == nil { // the tables of one export share the result
		if err := s.probeOrRecall(ctx, run); err != nil {
			return fmt.Errorf("probe %s: %w", s.place.To, err)
		}
	}
	if !s.probed.Lists && s.place.File == "" && !s.place.Named {
		return stage.Refuse(errors.New("the server forbids listing the directory, which recovery needs; export to a single file, such as orders-{key}.csv, or set file_name"))
	}
	if s.place.Ours && s.probed.Keeps && !s.probed.Deletes {
		return misconfigured("the server forbids overwriting and deleting, so %s cannot be replaced; put {key} in the name, or ask its owner to allow one of them and then delete %s/%s", s.place.File, s.recordsAt.To, probeNote(run))
	}
	return s.probeDirectories(ctx)
}

func probeNote(run runstate.Token) string {
	return stage.Hidden + "/sftp-probe-" + run.Began().Format("2006-01")
}

// probeDirectories tests whether partitions can be created, which happens only after the commit decision.
func (s *sink) probeDirectories(ctx context.Context) error {
	if !s.place.Partitioned || s.metadataTo == "" { // otherwise the records' directory shows it
		return nil
	}
	dir, err := s.scratchName()
	if err == nil {
		err = s.Mkdirs(ctx, dir)
	}
	if isReply(err) {
		return misconfigured("the server forbids directories; remove %s, or ask its owner to allow them: %v", advice.Key("partition_by"), err)
	}
	_, _ = s.session.Remove(context.WithoutCancel(ctx), dir, false) // it has a temporary name
	return err
}

// probeOrRecall tests a server that forbids deletion only once a month, since each test leaves files.
func (s *sink) probeOrRecall(ctx context.Context, run runstate.Token) error {
	if s.upload == uploadDirect {
		return s.probe(ctx)
	}

	note := probeNote(run)
	var recalled, refusal []byte
	err := s.Overlap(
		func() error {
			if data, err := s.records.Note(ctx, note); err == nil { // otherwise the server is tested again
				recalled = data
			}
			return nil
		},
		func() (err error) {
			refusal, err = s.records.Note(ctx, refusalNote)
			return err
		},
	)
	if json.Unmarshal(recalled, &s.probed) == nil && s.probed != nil {
		s.probed.Lists, err = s.canList(ctx)
		return err
	}

	if err == nil {
		err = s.recheckRefusal(ctx, refusal, run.Began())
	} else {
		err = unlessAbsent(err)
	}
	if err != nil {
		return err
	}

	if err := s.probe(ctx); err != nil || s.probed.Deletes {
		s.rememberRefusal(ctx, err, run.Began())
		return err
	}
	data, _ := json.Marshal(s.probed)      // it has only booleans
	_ = s.records.PutNote(ctx, note, data) // otherwise the next run tests again
	return nil
}

func (s *sink) canList(ctx context.Context) (bool, error) {
	_, err := s.temporaries(ctx)
	return err == nil, unlessDenied(err)
}

func (s *sink) probe(ctx context.Context) error {
	return s.retrying().Do(ctx, func() error {
		found, err := s.method().test(ctx)
		if err == nil {
			s.probed = found
		}
		return err
	})
}

// test uses two empty files, which only ever have temporary names.
func (s renaming) test(ctx context.Context) (*abilities, error) {
	names := make([]string, 3)
	for i := range names {
		name, err := s.scratchName()
		if err != nil {
			return nil, err
		}
		names[i] = name
	}

	var found abilities
	var old map[string]namenode.Info
	var dirSyncs bool
	err := s.Overlap(
		func() (err error) {
			old, err = s.temporaries(ctx)
			found.Lists = err == nil
			return unlessDenied(err)
		},
		func() error { return s.try(ctx, &found, names[0], names[1], names[2]) },
		func() (err error) {
			dirSyncs, err = s.syncDir(ctx, s.at.path)
			return err
		},
	)
	found.Syncs = found.Syncs && dirSyncs

	for unique, f := range old {
		isLeftover := scratch.MatchString(unique) && time.Since(f.ModTime) > scratchAge
		if isLeftover && !slices.Contains(names, s.path(f.Name)) {
			names = append(names, s.path(f.Name))
		}
	}
	found.Deletes = s.removeScratch(context.WithoutCancel(ctx), names)
	return &found, err
}

// removeScratch removes the files of probes, and reports whether the server has refused none. A later
// probe removes those that remain.
func (s *sink) removeScratch(ctx context.Context, names []string) bool {
	errs := make([]error, len(names))
	steps := make([]func() error, len(names))
	for i, name := range names {
		steps[i] = func() error {
			_, errs[i] = s.session.Remove(ctx, name, false)
			return nil
		}
	}

	_ = s.Overlap(steps...) // always nil
	return !slices.ContainsFunc(errs, isReply)
}

// try creates the second file last, so that a refusal leaves at most one.
func (s *sink) try(ctx context.Context, found *abilities, one, two, free string) (err error) {
	write := func(name string) (err error) {
		if found.Syncs, err = s.writeFile(ctx, name, nil); isReply(err) {
			return permanent(advice.Errorf("%v; check that the user may write there, and that the server accepts the name (%s)",
				err, advice.ConnectorKey("sftp", "temp_name")))
		}
		return err
	}
	if _, err := s.lookup(ctx, one); err != nil {
		return err
	}
	if err := write(one); err != nil {
		return err
	}
	err = s.rename(ctx, one, free)
	if isReply(err) {
		if info, _ := s.lookup(ctx, one); info == nil { // only if it is certainly missing
			return failedProbe{error: permanent(errTaken(one)), File: one, Taken: true}
		}
		return failedProbe{error: errNoRename(err), File: one}
	} else if err != nil {
		return err
	}
	if err := write(two); err != nil {
		return err
	}
	if info, err := s.lookup(ctx, free); info == nil || err != nil {
		return cmp.Or[error](err, failedProbe{error: permanent(errTaken(free)), File: free, Taken: true})
	}
	err = s.rename(ctx, free, two)
	found.Overwrites = err == nil
	if err != nil && !isReply(err) {
		return err
	}
	found.Keeps = !found.Overwrites && isReply(s.overwrite(ctx, free, two))
	return nil
}

// weaknesses returns the failures that can void the guarantee, and the warnings.
func (s *sink) weaknesses() (barring []string, warnings []message.Message) {
	s.probeMu.Lock()
	defer s.probeMu.Unlock()
	add := func(failure, warning string) {
		warnings = append(warnings, message.Warnf(message.OfDestination, "%s %s", s.at.prefix, warning))
		if failure != "" {
			barring = append(barring, failure)
		}
	}
	if s.upload == uploadDirect {
		barring = append(barring, "collection of an unfinished upload", "concurrent runs")
	}
	if s.place.Ours {
		barring = append(barring, "concurrent changes to the file")
	}
	if s.probed == nil {
		return barring, nil
	}
	if !s.probed.Syncs {
		add("power loss at the server", "cannot sync files and directories, so a power loss there can lose, damage or repeat a delivery")
	}
	if s.probed.Overwrites { // rclone even deletes the new name before it finds that the old one is gone
		add("concurrent runs", "overwrites on rename, so two runs at the same moment can lose or repeat a delivery; run the job from one host with one state")
	}
	if tidy := s.probed.Deletes && s.probed.Lists; !tidy && s.upload == uploadRename {
		add("", "forbids deleting or listing, so temporary files can remain there")
	}
	if other, ok := s.records.(*sink); ok {
		more, warned := other.weaknesses()
		return append(barring, slices.DeleteFunc(more, func(f string) bool { return slices.Contains(barring, f) })...), append(warnings, warned...)
	}
	return barring, warnings
}

func (s *sink) Warnings() []message.Message {
	_, warnings := s.weaknesses()
	return warnings
}

func (s *sink) Condition() string {
	if barring, _ := s.weaknesses(); len(barring) > 0 {
		return "barring " + strings.Join(barring, " and ")
	}
	return ""
}
