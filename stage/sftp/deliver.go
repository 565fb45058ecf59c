package sftp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// delivery is a handle with its payload.
type delivery struct {
	runstate.Handle `json:"-"`

	ID       string `json:"id"`     // of the records directory
	Prefix   string `json:"prefix"` // the temporary name is Prefix, Staged and Suffix
	Staged   string `json:"staged"` // see namenode.StagedName
	Suffix   string `json:"suffix"`
	Modified int64  `json:"modified"` // Unix seconds; a rename keeps it
	Direct   bool   `json:"direct,omitempty"`
	Replace  bool   `json:"replace,omitempty"`
}

func (d delivery) temp() string { return d.Prefix + d.Staged + d.Suffix }

// method is a way to deliver files. Names are relative to the destination.
type method interface {
	// test finds out what the server can do, and fails if that is not enough.
	test(ctx context.Context) (*abilities, error)
	// find returns nil for a missing file.
	find(ctx context.Context, name string) (*namenode.Info, error)
	// put delivers a marker. It returns fs.ErrExist if the name is taken.
	put(ctx context.Context, name string, data []byte) error
	create(ctx context.Context, a runstate.Artifact, d delivery) (stage.ByteWriter, error)
}

// sender finishes a delivery by the method that has staged it.
type sender interface {
	// observe finds out what has become of a file without a receipt.
	observe(ctx context.Context, d delivery) (stage.Evidence, error)
	// send publishes a file that was just observed to be staged. After an error, it may have done so.
	send(ctx context.Context, d delivery) error
	// discard deletes the staged data, and reports whether the file was certainly never sent.
	discard(ctx context.Context, d delivery) (unsent bool, err error)
	// cleanUp follows the receipt.
	cleanUp(ctx context.Context, d delivery) error
}

func (s *sink) method() method {
	if s.upload == uploadDirect {
		return direct{s}
	}
	return renaming{s}
}

func (s *sink) sender(d delivery) sender {
	if d.Direct {
		return direct{s}
	}
	return renaming{s}
}

func (s *sink) Create(ctx context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	return s.method().create(ctx, a, delivery{ID: s.records.Identity(), Replace: s.place.Ours && a.As != ""})
}

func parseHandle(h runstate.Handle) (delivery, error) {
	d := delivery{Handle: h}
	a, err := runstate.ParseName(h.Name)
	if err = cmp.Or(err, stage.CheckFinal(h.As), json.Unmarshal(h.Payload, &d)); err != nil {
		return d, fmt.Errorf("invalid journal entry for %s: %w", h.Name, err)
	}
	staged, err := namenode.ParseStagedName(d.Staged)
	if err != nil || h.Backend != scheme || staged.Stem() != a.Stem() || staged.Attempt != h.Attempt || strings.Contains(d.temp(), "/") {
		return d, fmt.Errorf("invalid journal entry for %s: unexpected backend %q or temporary name %q", h.Name, h.Backend, d.temp())
	}
	return d, nil
}

// begin enters a call about a handle, and reports whether its delivery is known to have succeeded.
func (s *sink) begin(ctx context.Context, h runstate.Handle) (leave func(), d delivery, delivered bool, err error) {
	if leave, err = s.gate.Enter(ctx); err != nil {
		return nil, d, false, err
	}
	if d, err = parseHandle(h); err == nil && d.ID != s.records.Identity() {
		err = fmt.Errorf("%w: %s has ID %s, but %s was staged under ID %s", stage.ErrElsewhere, s.place.To, s.records.Identity(), h.Name, d.ID)
	}
	if err == nil {
		delivered, err = s.hasReceipt(ctx, d)
	}
	if err != nil {
		leave()
	}
	return leave, d, delivered, err
}

// receiptNote names the proof that an artifact was delivered. It outlasts the file.
func receiptNote(artifact string) string { return stage.Hidden + "/delivered-" + hashed(artifact) }

func hashed(name string) string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(name)), ":")
	return digest
}

func (s *sink) hasReceipt(ctx context.Context, d delivery) (bool, error) {
	_, err := s.records.Note(ctx, receiptNote(d.Name))
	if errors.Is(err, fs.ErrNotExist) && !errors.Is(err, stage.ErrElsewhere) {
		_, delivered := s.delivered.Load(d.Name)
		return delivered, nil
	}
	return err == nil, err
}

func foreign(name string, f namenode.Info) stage.Evidence {
	return stage.Evidence{State: stage.Foreign, Detail: fmt.Sprintf("%s is another file, of %d bytes", name, f.Size)}
}

func (s *sink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	leave, d, delivered, err := s.begin(ctx, h)
	if err != nil {
		return stage.Evidence{}, err
	}
	defer leave()
	if delivered {
		return stage.Evidence{State: stage.Published, Detail: "the server confirmed the delivery of " + s.path(h.Final())}, nil
	}
	return s.sender(d).observe(ctx, d)
}

// Late implements publish.Late: another process may be about to store the receipt.
func (s *sink) Late() time.Duration { return 2 * time.Second }

func (s *sink) Publish(ctx context.Context, h runstate.Handle) error {
	leave, d, delivered, err := s.begin(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	if !delivered {
		if err := s.deliver(ctx, d); err != nil {
			return fmt.Errorf("publish %s: %w", h.Name, err)
		}
		s.delivered.Store(h.Name, true)
	}
	ctx = context.WithoutCancel(ctx) // without a receipt, a collected file needs an operator
	if err := s.SyncDir(ctx, path.Dir(s.path(h.Final()))); err != nil {
		return err
	}
	if err := s.records.PutNote(ctx, receiptNote(h.Name), []byte(h.Name+" "+h.Final()+"\n")); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return s.sender(d).cleanUp(ctx, d)
}

// deliver sends a staged file, and returns nil once it is known to have its final name.
func (s *sink) deliver(ctx context.Context, d delivery) error {
	e, err := s.sender(d).observe(ctx, d)
	var failed error
	final := s.path(d.Final())
	if err == nil && e.State == stage.Staged {
		if path.Dir(d.Final()) != "." {
			failed = s.Mkdirs(ctx, path.Dir(final))
		}
		if failed = cmp.Or(failed, ctx.Err()); failed == nil {
			if failed = s.sender(d).send(ctx, d); failed == nil {
				return nil
			}
		}
		e, err = s.sender(d).observe(ctx, d) // the reply was lost, or another process was faster
	}
	switch {
	case err != nil:
		return errors.Join(failed, err)
	case e.State == stage.Published:
		return nil
	case e.State == stage.Foreign:
		return fmt.Errorf("%w: %s", stage.ErrForeign, e.Detail)
	}
	return cmp.Or(failed, errors.New(e.Detail))
}

func (s *sink) Abort(ctx context.Context, h runstate.Handle) error {
	leave, d, delivered, err := s.begin(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	if !delivered {
		if unsent, err := s.sender(d).discard(ctx, d); unsent || err != nil {
			return err
		}
		e, err := s.sender(d).observe(ctx, d)
		if err != nil || e.State != stage.Published {
			return err
		}
	}
	return fmt.Errorf("abort %s: %w", h.Name, stage.ErrPublished)
}
