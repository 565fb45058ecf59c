//go:build linux

package compat

import "testing"

// The script prints the rows of the file that is named after the bookmark, and adds an x to that.
const bookmarkJob = `source:
  command: 'cat "after-$CLINKCTL_VAR_BOOKMARK.csv" && echo "x$CLINKCTL_VAR_BOOKMARK" >"$CLINKCTL_VAR_BOOKMARK_FILE"'
  format: csv
sinks: [{to: out/}]
incremental: bookmark
checkpoint: {rows: 2}
`

// The release has exported the IDs 1 to 8, and reached the bookmark x.
func TestBookmarks(t *testing.T) {
	eachRelease(t, fifth, func(t *testing.T, release string) {
		ways := map[string]string{"same state": "run orders.yaml", "lost state": "run orders.yaml --state new"}
		for _, name := range []string{"bookmark-committed", "bookmark-half-published"} {
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				w.write("after-x.csv", ids(9, 10))
				w.ok(finish)
				w.requireIDs(1, 10)
			})
		}
	})
}
