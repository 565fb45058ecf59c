// Package rehearse tests a file destination by running the commit protocol in a hidden scratch
// directory, which it then deletes.
package rehearse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	fixAccess = "grant the permission or correct the setting that the error names"
	maxSkew   = 5 * time.Minute
	cleanTime = time.Minute
)

// Files adds the checks of a file destination to d, and sets d.Limits and d.Condition.
func Files(ctx context.Context, d *stage.Diagnosis, backend stage.Backend, at stage.Place, random io.Reader) {
	run, err := runstate.NewToken(time.Now(), random)
	if at.Set { // creating the directory would take its name
		at.To = cmp.Or(at.To[:strings.LastIndexByte(at.To, '/')], "/")
	}
	home := stage.Place{To: at.To, Reach: at.Reach, Shape: at.Shape, Passive: true, DataOnly: at.DataOnly}
	var sink *features.Sink
	if err == nil {
		sink, err = features.Open(ctx, backend, home, false)
	}
	if !d.Try("connection", err, "check the address, the credentials and that the storage is available") {
		return
	}
	defer sink.Close()
	if limited := sink.Limited; limited != nil {
		d.Limits, err = limited.Limits(ctx)
		if d.Limits.HoldAssumed == (stage.UnreadRules{}) { // otherwise the verdict depends on the job
			d.Try("read expiry rules", err, fixAccess)
		}
	}
	r := rehearsal{Diagnosis: d, run: run}
	err = errors.ErrUnsupported
	if sink.Directory != nil {
		err = sink.Directory.RemoveHidden(ctx, stage.DoctorScratch(run))
	}
	if err != nil {
		r.withoutDeleting(ctx, sink, err)
		return
	}
	defer r.cleanUp(ctx, sink)
	if stage.HasID(sink) { // the hidden directory exists, and may have other permissions than its parent
		r.writeBeside(ctx, sink)
	}
	at.To = strings.TrimSuffix(at.To, "/") + "/" + stage.DoctorScratch(run)
	if at.Set {
		at.To += "/set"
	}
	scratch, err := features.Open(ctx, backend, at.Of(run), true)
	if !d.Try("create", err, fixAccess) {
		return
	}
	defer scratch.Close()
	r.probe(ctx, scratch)
	if !at.DataOnly {
		r.notes(ctx, scratch)
	}
	r.commit(ctx, scratch)
	if warner := scratch.Warner; warner != nil {
		for _, w := range warner.Warnings() {
			d.Warn("durability", strings.ReplaceAll(w.String(), "/"+stage.DoctorScratch(run), ""), "correct this before relying on the export")
		}
	}
}

type rehearsal struct {
	*stage.Diagnosis
	run runstate.Token
}

// withoutDeleting runs only the probe, which needs no permission to delete.
func (r rehearsal) withoutDeleting(ctx context.Context, sink *features.Sink, cause error) {
	const fix = "allow deletion below " + stage.Hidden + "; forget and --overwrite need it for the whole destination"
	if !stage.HasID(sink) {
		r.Fail("delete", fmt.Sprintf("writing was not tested, because test files could not be removed: %v", cause), fix)
		return
	}
	r.Warn("delete", fmt.Sprintf("publishing was not tested, because test files could not be removed: %v", cause), fix)
	r.probe(ctx, sink)
}

func (r rehearsal) probe(ctx context.Context, sink *features.Sink) {
	if sink.Prober == nil || !r.Try("storage semantics", sink.Prober.Probe(ctx, r.run), fixAccess) {
		return
	}
	if diagnoser := sink.Diagnoser; diagnoser != nil {
		diagnoser.Diagnose(ctx, r.run, r.Diagnosis)
	}
	if conditional := sink.Conditional; conditional != nil {
		r.Condition = conditional.Condition()
	}
}

// writeBeside creates and deletes a hidden file where the output will be.
func (r rehearsal) writeBeside(ctx context.Context, sink *features.Sink) {
	if remover := sink.Directory; remover != nil && sink.Unmaker != nil {
		name := "." + path.Base(stage.DoctorScratch(r.run))
		r.Try("write to the directory", cmp.Or(sink.PutNote(ctx, name, nil), remover.Remove(context.WithoutCancel(ctx), name)), fixAccess)
	}
}

// notes tests the put-if-absent that decides a commit.
func (r rehearsal) notes(ctx context.Context, sink *features.Sink) {
	name := stage.MarkNote("test")
	if !r.Try("write a commit record", sink.PutNote(ctx, name, []byte("first")), fixAccess) {
		return
	}
	err := sink.PutNote(ctx, name, []byte("second"))
	if errors.Is(err, fs.ErrExist) {
		_, err = sink.Note(ctx, name)
	} else if err == nil {
		err = errors.New("the storage replaced an existing file, so two runs could both commit")
	}
	r.Try("conditional write", err, "use storage that supports put-if-absent, and check any proxy in front of it")
	if remover := sink.Directory; remover != nil {
		if f, err := remover.File(ctx, name); err == nil && time.Since(f.ModTime).Abs() > maxSkew {
			r.Warn("clock", fmt.Sprintf("this host and the storage differ by %s", time.Since(f.ModTime).Abs().Round(time.Second)), "synchronize the clocks")
		}
	}
}

// commit publishes one file and aborts another.
func (r rehearsal) commit(ctx context.Context, sink *features.Sink) {
	defer func() { r.Try("list and sweep", sink.Sweep(context.WithoutCancel(ctx), r.run, nil), fixAccess) }()
	h, err := r.stage(ctx, sink, 1)
	if set := sink.Set; set != nil && err == nil {
		err = set.Ready(ctx)
	}
	if !r.Try("stage", err, fixAccess) {
		return
	}
	r.Try("inspect", expect(ctx, sink, h, stage.Staged), fixAccess)
	r.Try("publish", cmp.Or(sink.Publish(ctx, h), expect(ctx, sink, h, stage.Published)), fixAccess)
	if h, err = r.stage(ctx, sink, 2); err == nil {
		err = sink.Abort(ctx, h)
	}
	r.Try("abort", err, fixAccess)
}

func (r rehearsal) stage(ctx context.Context, sink *features.Sink, checkpoint int) (h runstate.Handle, err error) {
	bytes := sink.Bytes
	if bytes == nil {
		return h, errors.ErrUnsupported
	}
	w, err := bytes.Create(ctx, runstate.Artifact{Run: r.run, Attempt: 1, Checkpoint: checkpoint})
	if err != nil {
		return h, err
	}
	if _, err = w.Write([]byte(r.run)); err == nil {
		h, err = w.Prepare(ctx, 1, runstate.DigestOf([]byte(r.run)))
	}
	if err != nil {
		err = errors.Join(err, w.Discard(context.WithoutCancel(ctx)))
	}
	return h, err
}

func expect(ctx context.Context, sink *features.Sink, h runstate.Handle, want stage.State) error {
	e, err := sink.Inspect(ctx, h)
	if err == nil && e.State != want {
		return fmt.Errorf("the test file is %s instead of %s: %s", e.State, want, e.Detail)
	}
	return err
}

func (r rehearsal) cleanUp(ctx context.Context, sink *features.Sink) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTime)
	defer cancel()
	err := RemoveAll(ctx, sink.Directory, stage.DoctorScratch(r.run))
	if unmaker := sink.Unmaker; unmaker != nil && err == nil {
		err = unmaker.Unmake(ctx)
	}
	r.Try("delete", err, "delete "+stage.DoctorScratch(r.run)+" at the destination")
}

// RemoveAll deletes a file or directory below stage.Hidden, with everything in it.
func RemoveAll(ctx context.Context, tree stage.Directory, name string) error {
	names := []string{name}
	err := tree.Walk(ctx, name, func(e stage.Entry) { names = append(names, e.Name) })
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		err = cmp.Or(err, tree.RemoveHidden(ctx, name))
	}
	return err
}
