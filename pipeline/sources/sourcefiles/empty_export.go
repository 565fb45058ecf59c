package sourcefiles

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/stage"
)

// IsEmptyExport reports whether the directories that a pattern ending in ** matches have manifests,
// all of exports that wrote no file. Unlike a directory that is merely empty, that is evidence of a
// source without rows.
func IsEmptyExport(ctx context.Context, store stage.Store, pattern string) (bool, error) {
	names, err := store.List(ctx, pattern+"/"+glob.Manifests)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for _, name := range names {
		r, err := store.Open(ctx, name, "", 0)
		if err != nil {
			return false, err
		}
		var m struct {
			Format          int `json:"clinkctl_manifest"`
			Rows            int64
			Artifacts, Lost []json.RawMessage
		}
		err = json.NewDecoder(r).Decode(&m)
		if errors.Join(err, r.Close()) != nil || m.Format == 0 || m.Rows > 0 || len(m.Artifacts)+len(m.Lost) > 0 {
			return false, nil // the caller reports that no files match
		}
	}
	return true, nil
}
