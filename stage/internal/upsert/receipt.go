package upsert

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// filesRecord and receiptRecord name the two metadata records of a run that has decided to commit:
// the immutable list of its files in source order, and a receipt with its position in that list.
func filesRecord(run runstate.Token) string   { return features.FileListPrefix + string(run) }
func receiptRecord(run runstate.Token) string { return features.ReceiptPrefix + string(run) }

// File identifies a spool file, which holds staged rows of a run that has decided to commit.
type File struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
	Rows   int64  `json:"rows"`
}

func fileOf(h runstate.Handle) File { return File{h.Name, h.Digest, h.Rows} }

func totalRows(files []File) (rows int64) {
	for _, f := range files {
		rows += f.Rows
	}
	return rows
}

// receipt is the metadata record of how far a run has been applied to the table. It changes only by
// compare-and-swap, so of two processes that apply the same run, only one can take each step.
type receipt struct {
	// With delete_missing, the keys that the export lacks are deleted in up to two steps.
	Postponed bool `json:"postponed,omitempty"` // some missing keys are deleted after the last row
	Pruned    bool `json:"pruned,omitempty"`    // DeleteUnreferenced has deleted the missing keys that need not wait

	Version int64    `json:"version"`          // makes every value distinct
	Base    int64    `json:"base"`             // the base of the run's write timestamps; see Batch.Base
	File    int      `json:"file"`             // the number of files that are applied or fenced
	Row     int64    `json:"row"`              // the number of applied rows in the next file
	Fenced  []string `json:"fenced,omitempty"` // files that were declared lost, and must not be applied
	stage.Changes
	Replaced *replaced `json:"replaced,omitempty"` // set once a replace has finished

	// A run is suspended when the server rejects a row, and retracted when that becomes final. See
	// features.Retractor.
	Suspended    bool   `json:"suspended,omitempty"`
	Retracted    bool   `json:"retracted,omitempty"`
	Applied      prefix `json:"applied,omitzero"`        // the rows that were applied at the last suspension
	PrefixStored bool   `json:"prefix_stored,omitempty"` // Applied has been handed on to the next run

	run    runstate.Token
	stored []byte // the record as last read or written; nil if the run has no receipt
	files  []File // the content of the run's filesRecord
}

// advance returns the swap that stores the receipt's current value. It assumes that the swap will
// succeed, so the receipt must be read again after a failure.
func (r *receipt) advance() Swap {
	r.Version++
	swap := Swap{receiptRecord(r.run), r.stored, marshal(r)}
	r.stored = swap.New
	return swap
}

// applied returns the completely applied files, from an index on.
func (r *receipt) applied(from int) []File {
	return slices.DeleteFunc(slices.Clone(r.files[from:r.File]), func(f File) bool { return slices.Contains(r.Fenced, f.Name) })
}

// covers reports whether all rows of a spool file have been applied.
func (r *receipt) covers(h runstate.Handle) bool {
	return slices.Contains(r.files[:r.File], fileOf(h)) && !slices.Contains(r.Fenced, h.Name)
}

// receipt reads a run's receipt and its list of files. If the run has no receipt, the result's
// stored is nil.
func (s *Sink) receipt(ctx context.Context, run runstate.Token) (r receipt, err error) {
	r.run = run
	if r.stored, err = s.load(ctx, receiptRecord(run), &r); err != nil || r.stored == nil {
		return receipt{run: run}, err
	}

	// The list of files never changes, so the latest one is cached.
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listed == run && s.listing != nil {
		r.files = s.listing
	} else if _, err = s.load(ctx, filesRecord(run), &r.files); err != nil {
		return receipt{}, err
	}
	s.listed, s.listing = run, r.files

	if r.File < 0 || r.File > len(r.files) {
		return receipt{}, fmt.Errorf("the metadata record %s is missing or damaged; restore it", filesRecord(run))
	}
	return r, nil
}

// openReceipt returns the receipt of a run that has decided to commit, and creates it if necessary.
// For that, an upsert or replace must hold the claim, the table's lock among runs; otherwise the
// error is errUnclaimed. It returns ErrConflict if another process creates the receipt first.
func (s *Sink) openReceipt(ctx context.Context, run runstate.Token) (receipt, error) {
	// Read the claim first. It is released only after the receipt exists, so in this order at least
	// one of the two is found.
	var c claim
	if _, err := s.load(ctx, ClaimRecord, &c); err != nil {
		return receipt{}, err
	}
	r, err := s.receipt(ctx, run)
	if err != nil || r.stored != nil {
		return r, err
	}

	if (s.keyed() || s.replaces()) && c.Holder.Run != run {
		return r, errUnclaimed
	}

	if r.Changes, err = s.earlierChanges(ctx, c, run); err != nil {
		return r, err
	}
	r.Base = max(c.Clock, s.cfg.Now().UnixMicro())
	if err := s.swap(ctx, r.advance()); err != nil {
		return r, err
	}
	return s.receipt(ctx, run)
}

// earlierChanges returns the counts from which a run's receipt starts. They are those of the table's
// last run if run holds the claim and continues the same export, and zero otherwise.
func (s *Sink) earlierChanges(ctx context.Context, c claim, run runstate.Token) (stage.Changes, error) {
	if c.Holder.Run != run || c.Last.Export != c.Holder.Export {
		return stage.Changes{}, nil
	}
	return s.Changes(ctx, c.Last.Run)
}

var errUnclaimed = fmt.Errorf("%w: it has neither the run's claim nor its receipt, as after a restore from a backup; resolve the run as lost and export again", stage.ErrRejected)

// missingReceipt returns the error for a transaction that has inserted a run's receipt, but finds its
// list of files already there. The two commit together, so the earlier receipt must have been removed.
func missingReceipt(run runstate.Token) error {
	return fmt.Errorf("%w: the metadata record %s is missing; restore it", stage.ErrRejected, receiptRecord(run))
}

// keyed reports whether rows are upserted by a primary key.
func (s *Sink) keyed() bool { return len(s.cfg.PrimaryKey) > 0 }

// payload is the backend's part of a handle.
type payload struct {
	Identity string `json:"identity"` // the sink's identity when the file was staged
	Columns
	MarksUpdates bool     `json:"marks_updates,omitempty"` // the records distinguish update_after from insert
	BulkTypes    []string `json:"bulk_types,omitempty"`    // set if the rows of a mirror's copy are in bulk form
}

// decodePayload reads a handle's payload. Up to journal format 8, it is wrapped in one array if the
// file has bulk rows, and in two if it has a rangeRow.
func decodePayload(h runstate.Handle) (payload, error) {
	const maxArrays = 2

	data := h.Payload
	for range maxArrays {
		var wrapped [1]json.RawMessage
		if json.Unmarshal(data, &wrapped) == nil {
			data = wrapped[0]
		}
	}

	var p payload
	err := json.Unmarshal(data, &p)
	return p, err
}

// ColumnsOf returns the columns that an artifact writes.
func ColumnsOf(h runstate.Handle) (Columns, error) {
	p, err := decodePayload(h)
	return p.Columns, err
}

// decode returns the run and the columns of a handle. It returns stage.ErrElsewhere if the handle
// was staged for a table with another identity.
func (s *Sink) decode(h runstate.Handle) (runstate.Token, Columns, error) {
	p, invalid := decodePayload(h)
	a, err := runstate.ParseName(h.Name)
	if err != nil || invalid != nil {
		err = fmt.Errorf("%s is not a valid %s handle", h.Name, s.cfg.Backend)
	} else if p.Identity != s.Identity() {
		err = stage.ErrElsewhere
	}
	return a.Run, p.Columns, err
}

// receiptOf reads the receipt of the run that a handle belongs to.
func (s *Sink) receiptOf(ctx context.Context, h runstate.Handle) (receipt, error) {
	run, _, err := s.decode(h)
	if err != nil {
		return receipt{}, err
	}
	return s.receipt(ctx, run)
}

// Inspect implements stage.Inspector. It reports whether a spool file is applied, lost or still
// staged.
func (s *Sink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	// Check the file before the receipt. Another process deletes the file only after the receipt
	// covers it, so in this order an applied file never seems to be lost.
	lost := s.spool.Verify(ctx, h)

	switch r, err := s.receiptOf(ctx, h); {
	case err != nil:
		return stage.Evidence{}, err
	case r.covers(h):
		return stage.Evidence{State: stage.Published, Detail: "metadata record " + receiptRecord(r.run)}, nil
	case slices.Contains(r.Fenced, h.Name):
		return stage.Evidence{State: stage.Gone, Detail: "an operator has declared it lost"}, nil
	case errors.Is(lost, spool.ErrLost):
		return stage.Evidence{State: stage.Gone, Detail: lost.Error(), NeverPublished: true}, nil
	}
	return stage.Evidence{State: stage.Staged, Detail: "spool file " + s.spool.Path(h)}, lost
}

// Publish removes a spool file that PublishAll has applied. While the run is unfinished, the file
// stays for Rewind, and is left to Sweep.
func (s *Sink) Publish(ctx context.Context, h runstate.Handle) error {
	r, err := s.receiptOf(ctx, h)
	if err != nil {
		return err
	}
	if !r.covers(h) {
		return fmt.Errorf("the receipt does not cover %s", h.Name)
	}

	if r.File < len(r.files) {
		return nil
	}
	return s.spool.Remove(h)
}

// Abort implements stage.Publisher. It removes a spool file, unless its rows have been applied.
func (s *Sink) Abort(ctx context.Context, h runstate.Handle) error {
	switch r, err := s.receiptOf(ctx, h); {
	case err != nil:
		return err
	case r.covers(h):
		return stage.ErrPublished
	}
	return s.spool.Remove(h)
}

// Fence implements stage.Claimer. It records in the receipt that a file is lost, so that no process
// applies any more of it. A completely applied file is left as it is.
func (s *Sink) Fence(ctx context.Context, h runstate.Handle) error {
	run, _, err := s.decode(h)
	if err != nil {
		return err
	}

	return untilSwapped(func() error {
		r, err := s.openReceipt(ctx, run)
		if err == errUnclaimed {
			return nil // without the claim, no process can apply the file
		}
		if err != nil || r.covers(h) || slices.Contains(r.Fenced, h.Name) {
			return err
		}

		r.Fenced = append(r.Fenced, h.Name)
		return s.swap(ctx, r.advance())
	})
}

// Revoke implements features.Revoker for a table whose transaction inserts its receipt, as in a joint
// load. It stores a receipt that declares the file lost, so that the transaction cannot insert its own.
func (s *Sink) Revoke(ctx context.Context, h runstate.Handle) error {
	r, err := s.receiptOf(ctx, h)
	if err != nil || r.stored != nil {
		return err
	}

	r.Fenced = []string{h.Name}
	return ignoreConflict(s.swap(ctx, r.advance()))
}

// Changes implements stage.Claimer. It returns the counts in the run's receipt.
func (s *Sink) Changes(ctx context.Context, run runstate.Token) (stage.Changes, error) {
	r, err := s.receipt(ctx, run)
	return r.Changes, err
}

// Visible implements stage.Sink. It returns the names of the run's completely applied files.
func (s *Sink) Visible(ctx context.Context, run runstate.Token, _ string) (names []string, err error) {
	r, err := s.receipt(ctx, run)
	for _, f := range r.applied(0) {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	return names, err
}

// AfterDecision turns a refusal or a bad row into stage.ErrRejected. A run that has decided to commit can no
// longer be aborted: it stays pending until someone repairs the table. Other errors are unchanged.
func AfterDecision(err error) error {
	if _, isBadRow := errors.AsType[*format.DataError](err); isBadRow || errors.Is(err, stage.ErrRefused) {
		return advice.Errorf("%w: %v; fix the table and resume", stage.ErrRejected, err)
	}
	return err
}
