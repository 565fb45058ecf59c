//go:build integration && !slim

package cloud_test

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest"
)

func TestSinkConformance(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		stagetest.Laws(t, func(t *testing.T, dir string) stagetest.Place {
			b := newBucket(t)
			if strings.Contains(dir, "\n") || strings.Contains(dir, `\`) && strings.HasPrefix(b.url, "az:") {
				if _, err := b.backend().Expand(b.url+"/"+dir, nil, 0); err == nil {
					t.Errorf("%q was accepted, but the service cannot store it", dir)
				}
				dir = strings.NewReplacer("\n", "+", `\`, "+").Replace(dir)
			}
			return conformancePlace(b, dir+"/")
		})
	})
}

func conformancePlace(b *bucket, dir string) stagetest.Place {
	inject, staged := b.intercept(), dir+stage.Hidden+"/staged/"
	openFile := func(name string) stage.Sink {
		at := b.place(dir, map[string]any{"part_size": "256KiB"})
		at.File = name
		return b.sink(at)
	}
	return stagetest.Place{
		Open:     func() stage.Sink { return openFile("") },
		OpenFile: openFile,
		Visible: func() map[string][]byte {
			files := map[string][]byte{}
			for _, key := range b.keys(dir) {
				if name := key[len(dir):]; !strings.HasPrefix(name, stage.Hidden) {
					files[name] = b.get(key)
				}
			}
			return files
		},
		Staged:      func() []string { return b.keys(staged) },
		Plant:       func(name string, data []byte) { b.put(dir+name, data) },
		PlantStaged: func(run runstate.Token, name string) { b.put(staged+string(run)+"-"+name, []byte("x")) },
		RemoveID:    func() { b.remove(dir + stage.IDNote) },
		Unstage: func(h runstate.Handle) {
			var payload struct{ Upload string }
			must(b.t, json.Unmarshal(h.Payload, &payload))
			for _, key := range b.keys(staged) {
				if strings.HasSuffix(key, payload.Upload) {
					b.remove(key)
				}
			}
		},
		Deny: func(deny bool) {
			inject(nil)
			if deny {
				inject(func(*http.Request, []byte, func()) int { return http.StatusForbidden })
			}
		},
		Hold: func() (<-chan struct{}, func()) {
			entered, released := make(chan struct{}), make(chan struct{})
			inject(func(r *http.Request, _ []byte, _ func()) int {
				if isCommit(r) {
					inject(nil)
					close(entered)
					<-released
				}
				return 0
			})
			return entered, func() { close(released) }
		},
	}
}

func TestStateConformance(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		b := newBucket(t)
		objectstest.Conformance(t, func() runstate.Objects {
			s, err := b.backend().State(t.Context(), b.place("deep/state", nil))
			must(t, err)
			return s
		})
	})
}

func TestSource(t *testing.T) {
	forEachService(t, func(t *testing.T, newBucket func(*testing.T) *bucket) {
		b, ctx := newBucket(t), t.Context()
		for _, key := range []string{"a.csv", "b+%20é.csv", "_hidden.csv", "d=1/c.csv", "d=1/e/f.csv", "[x].txt", "t.parquet/part"} {
			b.put("in/"+key, []byte("0123456789"))
		}
		store, err := b.backend().Store(ctx, b.place("in", nil))
		must(t, err)
		in := b.url + "/in/"
		for pattern, want := range map[string]string{"*.csv": "a.csv b+%20é.csv", "d=*/*.csv": "d=1/c.csv",
			"d=1/**": "d=1/c.csv d=1/e/f.csv", "[x].txt": "[x].txt", "b+%20é.csv": "b+%20é.csv"} {
			got, err := store.List(ctx, in+pattern)
			if err != nil || strings.ReplaceAll(strings.Join(got, " "), in, "") != want {
				t.Errorf("List(%s) = %q, %v; want %s", pattern, got, err, want)
			}
		}
		for pattern, want := range map[string]error{"*.json": stage.ErrNoMatch, "none": fs.ErrNotExist, "*.parquet": stage.ErrRefused} {
			if _, err := store.List(ctx, in+pattern); !errors.Is(err, want) {
				t.Errorf("List(%s): %v, want %v", pattern, err, want)
			}
		}

		object, err := store.Fingerprint(ctx, in+"a.csv")
		must(t, err)
		open := func(offset int64) io.Reader {
			r, err := store.Open(ctx, object.Path, object.Version, offset)
			must(t, err)
			t.Cleanup(func() { _ = r.Close() })
			return r
		}
		for _, offset := range []int64{0, 7, 10} {
			if got, err := io.ReadAll(open(offset)); err != nil || string(got) != "0123456789"[offset:] {
				t.Errorf("read from %d: %q, %v", offset, got, err)
			}
		}
		got := make([]byte, 4)
		if n, err := open(0).(io.ReaderAt).ReadAt(got, 8); err != io.EOF || !slices.Equal(got[:n], []byte("89")) {
			t.Errorf("ReadAt = %q, %v", got[:n], err)
		}
		stale := open(3)
		b.put("in/a.csv", []byte("9876543210"))
		if _, err := io.ReadAll(stale); !errors.Is(err, stage.ErrChanged) {
			t.Errorf("read of a replaced object: %v", err)
		}
	})
}
