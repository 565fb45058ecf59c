package blob

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// payload is the backend's part of a handle.
type payload struct {
	ID       string `json:"id"` // of the destination
	Bucket   string `json:"bucket"`
	Key      string `json:"key"`
	Upload   string `json:"upload"` // unique to this copy
	Token    string `json:"token"`  // in the object's metadata; a rebuilt copy has the same one
	Parts    int    `json:"parts"`
	Checksum string `json:"checksum,omitempty"`
	Replace  bool   `json:"replace,omitempty"` // may overwrite an earlier export
}

// artifact is a validated handle.
type artifact struct {
	File
	handle  runstate.Handle
	run     runstate.Token
	replace bool
}

func (s *sink) decode(h runstate.Handle) (artifact, error) {
	if h.Backend != s.backend {
		return artifact{}, fmt.Errorf("journal entry for %s belongs to backend %q, not %q", h.Name, h.Backend, s.backend)
	}
	var p payload
	a, err := runstate.ParseName(h.Name)
	switch err = errors.Join(err, stage.CheckFinal(h.As), json.Unmarshal(h.Payload, &p)); {
	case err != nil:
	case !IsToken(p.ID) || !IsToken(p.Upload) || !IsToken(p.Token) || p.Parts < 0:
		err = errors.New("invalid destination ID, upload ID, token or part count")
	case p.ID != s.id && !s.place.Cleaned:
		err = fmt.Errorf("%w: %s has ID %s, not %s", stage.ErrElsewhere, s.at, s.id, p.ID)
	case p.Bucket != s.at.Bucket || p.Key != s.at.Key(h.Final()):
		err = fmt.Errorf("object %s/%s does not match the destination", p.Bucket, p.Key)
	}
	if err != nil {
		return artifact{}, fmt.Errorf("journal entry for %s: %w", h.Name, err)
	}
	return artifact{s.describe(a, p, h.Bytes), h, a.Run, p.Replace}, nil
}

func (s *sink) describe(a runstate.Artifact, p payload, size int64) File {
	metadata := map[string]string{metaToken: p.Token, MetaRun: string(a.Run)}
	maps.Copy(metadata, s.settings.Metadata)
	return File{Key: p.Key, StagingKey: s.stagingKey(a.Run, p.Upload), Upload: p.Upload,
		ContentType: ContentType(s.settings.ContentType, a.Ext), Metadata: metadata,
		StagingMetadata: map[string]string{metaName: url.QueryEscape(a.Name())},
		Size:            size, Parts: p.Parts, Checksum: p.Checksum}
}

// stagingKey has no file extension, so that readers' globs do not match it.
func (s *sink) stagingKey(run runstate.Token, upload string) string {
	return s.at.Key(StagingPrefix + string(run) + "-" + upload)
}

// listStaged visits the staging objects of a run, or of all runs if it is "".
func (s *sink) listStaged(ctx context.Context, run runstate.Token, visit func(runstate.Token, Object) error) error {
	dir := s.at.Key(StagingPrefix)
	if cache, _ := s.Preloaded(ctx); cache != nil {
		if staged, _ := cache.List(dir, false); len(staged) == 0 { // otherwise their metadata is needed
			return nil
		}
	}

	return s.bucket.List(ctx, Query{Prefix: dir + string(run)}, func(o Object) error {
		owner, upload, _ := strings.Cut(strings.TrimPrefix(o.Key, dir), "-")
		if run, err := runstate.ParseToken(owner); err == nil && IsToken(upload) {
			return visit(run, o)
		}
		return nil
	})
}

func (s *sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	_, invalid := runstate.ParseToken(string(run))
	return s.do(ctx, invalid, func() error {
		keep := map[string]bool{}
		for _, h := range live {
			if h.Backend != s.backend {
				continue
			}
			a, err := s.decode(h)
			if err != nil {
				return fmt.Errorf("clean up run %s: %w", run, err)
			}
			keep[a.StagingKey] = true
		}
		return s.listStaged(ctx, run, func(_ runstate.Token, o Object) error {
			if keep[o.Key] {
				return nil
			}
			return s.delete(ctx, o.Key, Any)
		})
	})
}

func (s *sink) Found(ctx context.Context) ([]stage.Found, error) {
	return s.find(ctx, func(_ runstate.Token, o Object) bool { return o.Metadata[metaName] != "" })
}

// Garbage lists the test files of killed probes. They name no artifact, and their run has no journal.
func (s *sink) Garbage(ctx context.Context) ([]stage.Found, error) {
	return s.find(ctx, func(run runstate.Token, o Object) bool {
		return o.Metadata[metaName] == "" && o.Size <= int64(len(run)) && s.env.Now().Sub(run.Began()) > stage.ScratchAge
	})
}

func (s *sink) Collect(ctx context.Context, item stage.Found) error {
	return s.RemoveHidden(ctx, item.Name)
}

func (s *sink) find(ctx context.Context, include func(runstate.Token, Object) bool) ([]stage.Found, error) {
	return query(ctx, s.Destination, nil, func() (all []stage.Found, err error) {
		err = s.listStaged(ctx, "", func(run runstate.Token, o Object) error {
			f := stage.Found{Run: run, Name: strings.TrimPrefix(o.Key, s.at.Key("")), Since: o.Modified, Parts: 1, Bytes: o.Size}
			if name, _ := url.QueryUnescape(o.Metadata[metaName]); name != "" {
				f.Name = name
			}
			if size, err := strconv.ParseInt(o.Metadata[MetaSize], 10, 64); err == nil {
				f.Bytes = size
			}
			if include(run, o) {
				all = append(all, f)
			}
			return nil
		})
		return all, err
	})
}
