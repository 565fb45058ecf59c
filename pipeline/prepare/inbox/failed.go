package inbox

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// errorSuffix follows the path of a failed file in that of the text file with its error.
const errorSuffix = ".error.txt"

// BadFile is a source file that cannot be exported.
type BadFile struct {
	runstate.SourceFile // as it was read
	Err                 error
}

// SetAside moves bad files to failed_to, each after the text of its error. The findings cover all files that
// the directory has then.
func (in *Inbox) SetAside(ctx context.Context, bad []BadFile) []health.Finding {
	dir := in.src.FailedTo
	defer stall.Wait(ctx, "move files to", dir)()

	var moves []*move
	errorOf := map[*move]error{}
	for _, f := range bad {
		m := &move{file: f.SourceFile}
		moves = append(moves, m)
		errorOf[m] = f.Err
	}

	in.each(ctx, moves, func(m *move) error {
		if err := in.choosePath(ctx, m, dir); err != nil {
			return err
		}
		if err := in.remove(ctx, m.to+errorSuffix); err != nil { // of a file that is gone
			return err
		}
		if err := in.mover.Create(ctx, m.to+errorSuffix, []byte(errorOf[m].Error()+"\n")); err != nil {
			return err
		}
		return in.finish(ctx, m)
	})
	return append(in.reportFailed(ctx), reportUnmoved(moves, dir)...)
}

// Describe returns the present version of a source file that no listing has described.
func (in *Inbox) Describe(ctx context.Context, name string) (runstate.SourceFile, error) {
	o, err := in.store.Stat(ctx, sourcefiles.Stored(name))
	return runstate.SourceFile{Path: o.Path, Bytes: o.Size, ModTime: o.ModTime, Version: o.Version}, err
}

func (in *Inbox) reportFailed(ctx context.Context) []health.Finding {
	names, err := in.list(ctx, glob.Below(in.src.FailedTo))
	if err != nil {
		return []health.Finding{unchecked(in.src.FailedTo, err)}
	}

	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, errorSuffix) })
	if len(names) == 0 {
		return nil
	}
	return []health.Finding{{
		Kind:     health.FailedFile,
		File:     names[0],
		Count:    int64(len(names)),
		Cause:    "it was set aside without being exported" + likeOthers(len(names)),
		Remedy:   "The error is in " + names[0] + errorSuffix + ". Put a corrected file in the source, and delete this one",
		Evidence: strings.Join(names, "\n"),
	}}
}
