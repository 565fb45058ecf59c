package blob

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Destination implements the methods of a sink that do not depend on how files are staged. Sinks
// embed it, so a new exported method can give all of them an optional interface of package stage.
type Destination struct {
	Dir      Directory
	History  *History
	Reserved []string // prefixes that the names of notes must not have

	gate stage.Gate
}

// Enter begins a call, unless the sink is closed or ctx has ended. leave ends the call.
func (d *Destination) Enter(ctx context.Context) (leave func(), err error) {
	if leave, err = d.gate.Enter(ctx); err != nil {
		return nil, fmt.Errorf("destination %s: %w", d.Dir.at, err)
	}
	return leave, nil
}

// Close waits for the calls in flight and rejects later ones.
func (d *Destination) Close() error { return d.gate.Close() }

// do runs op unless the sink is closed, ctx has ended or the caller found its arguments invalid.
func (d *Destination) do(ctx context.Context, invalid error, op func() error) error {
	leave, err := d.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if invalid != nil {
		return invalid
	}
	return op()
}

// query is do for an operation with a result.
func query[T any](ctx context.Context, d *Destination, invalid error, op func() (T, error)) (v T, err error) {
	err = d.do(ctx, invalid, func() (err error) {
		v, err = op()
		return err
	})
	return v, err
}

// Note reads a note.
func (d *Destination) Note(ctx context.Context, name string) ([]byte, error) {
	return query(ctx, d, stage.CheckNote(name, d.Reserved...), func() ([]byte, error) { return d.History.Get(ctx, name) })
}

// Visible returns the names of a run's published files.
func (d *Destination) Visible(ctx context.Context, run runstate.Token, folders string) ([]string, error) {
	prefix := "sub"
	if folders != "" {
		prefix, _, _ = strings.Cut(folders, "*")
	}
	return query(ctx, d, nil, func() (names []string, err error) {
		err = d.files(ctx, prefix, folders == "", func(e stage.Entry) {
			if a, err := runstate.ParseName(e.Name); err == nil && a.Run == run {
				names = append(names, e.Name)
			}
		})
		slices.Sort(names)
		return names, err
	})
}

// Walk visits every file under a directory.
func (d *Destination) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	return d.do(ctx, nil, func() error { return d.files(ctx, strings.TrimPrefix(dir+"/", "/"), false, visit) })
}

// files visits the objects whose names start with prefix, except those that stand for directories.
func (d *Destination) files(ctx context.Context, prefix string, shallow bool, visit func(stage.Entry)) error {
	return d.Dir.list(ctx, Query{Prefix: d.Dir.at.Key(prefix), Shallow: shallow}, func(o Object) error {
		if name, ok := strings.CutPrefix(o.Key, d.Dir.at.Key("")); ok && !strings.HasSuffix(o.Key, "/") {
			visit(stage.Entry{Name: name, Bytes: o.Size, ModTime: o.Modified})
		}
		return nil
	})
}

func (d *Destination) statPublished(ctx context.Context, name string) (Object, error) {
	return query(ctx, d, stage.CheckRemovable(name, d.Reserved...), func() (Object, error) { return d.Dir.Stat(ctx, name) })
}

// File describes a published file or a note.
func (d *Destination) File(ctx context.Context, name string) (stage.File, error) {
	o, err := d.statPublished(ctx, name)
	return stage.File{Bytes: o.Size, ModTime: o.Modified, Changed: o.Modified}, err
}

// PublishedBy implements stage.Recognizer. Overwriting an object replaces its metadata too.
func (d *Destination) PublishedBy(ctx context.Context, name string) (runstate.Token, error) {
	o, err := d.statPublished(ctx, name)
	return o.run(), err
}

// Remove deletes a published file or a note. A versioned bucket keeps the deleted version.
func (d *Destination) Remove(ctx context.Context, name string) error {
	return d.do(ctx, stage.CheckRemovable(name, d.Reserved...), func() error { return d.Dir.delete(ctx, d.Dir.at.Key(name), Any) })
}
