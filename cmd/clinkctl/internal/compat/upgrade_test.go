//go:build linux

package compat

// These tests apply recovery that the first release lacked to the stored runs.

import (
	"maps"
	"path"
	"strings"
	"testing"
)

const retryWithLostState = "run orders.yaml --key k --state new-state"

func TestUpgradeRecoversLostID(t *testing.T) {
	eachRelease(t, first, func(t *testing.T, release string) {
		for _, name := range []string{"committed-key", "committed-key-dir", "committed-key-two-sinks", "half-published-key", "s3-committed-key"} {
			t.Run(name, func(t *testing.T) {
				w := restore(t, release, name)
				for file := range w.contents("") {
					if strings.Contains(file, "/key-") {
						w.remove(path.Dir(file) + "/id")
						w.store.DeleteObject(bucket, path.Dir(file)+"/id")
					}
				}
				w.requireExport(retryWithLostState)
			})
		}
	})
}

// The first release stored a mark at only one of the sinks, so the other's ID cannot be recovered.
func TestUpgradeNeverDuplicatesAfterLosingAllIDs(t *testing.T) {
	w := restore(t, first, "committed-key-two-sinks")
	w.remove("out*/.clinkctl/id")
	w.requireRejected()
}

func TestUpgradeHonorsKeyWhenSinksChange(t *testing.T) {
	eachRelease(t, first, func(t *testing.T, release string) {
		const second = "{to: out2/, format: ndjson}"
		for name, sinks := range map[string]string{
			"first removed":  second,
			"second removed": localCSV,
			"third added":    localCSV + ", " + second + ", {to: out3/}",
		} {
			t.Run(name, func(t *testing.T) {
				w := restore(t, release, "committed-key-two-sinks")
				w.write("orders.yaml", fixture{columns: declared, sinks: sinks}.job())
				w.requireRejected()
			})
		}
	})
}

func (w *workspace) requireRejected() {
	before := w.visible()
	w.run(64, retryWithLostState)
	if !maps.Equal(before, w.visible()) {
		w.t.Error("the destinations were modified")
	}
}

// A rebuilt Parquet file has other bytes than the release wrote, and the manifest must describe it.
func TestUpgradeRebuildsLostFiles(t *testing.T) {
	eachRelease(t, first, func(t *testing.T, release string) {
		for _, f := range fixtures {
			// On S3, resume first waits to rule out a late completion.
			includesS3 := *long || !testing.Short() && len(Since(release)) == 1
			if f.phase != halfPublished || f.state == s3State && !includesS3 {
				continue
			}
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				w := restore(t, release, f.name)
				w.remove("out/.clinkctl/*/sub*")
				for _, upload := range w.store.Uploads(bucket) {
					w.store.ForgetUpload(bucket, upload.ID)
				}
				w.requireExport("resume --rebuild" + f.stateFlag())
			})
		}
	})
}
