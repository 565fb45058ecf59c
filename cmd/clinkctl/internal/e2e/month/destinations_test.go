//go:build integration && long && unix

package month_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// The kinds of destination. A place is one of them and a feed's name, such as lake/orders.
const (
	lake      = "lake"
	reports   = "reports"
	warehouse = "warehouse"
)

// row holds the values that are not NULL, as text. Every row has the column id.
type row map[string]string

func (r row) String() string { return fmt.Sprint(map[string]string(r)) }

// feed is the model of one source table or series of files.
type feed struct {
	name   string
	wanted map[string]string // the right rows, by ID
	copies map[string]*feedCopy
}

// feedCopy is a feed's copy at one kind of destination.
type feedCopy struct {
	// allowed holds every row that was right at some time since the copy was last up to date.
	allowed map[string]bool
	seen    map[string]string // at the last look, by ID
	// isCurrent is set if a command has succeeded since the feed last changed.
	isCurrent bool
	// isReplacing is set during an overwrite, when a listing of files may show the old and the new ones.
	isReplacing bool
}

func newFeed(name string, destinations ...string) *feed {
	f := &feed{name: name, copies: map[string]*feedCopy{}}
	for _, destination := range destinations {
		f.copies[destination] = &feedCopy{allowed: map[string]bool{}}
	}
	return f
}

// want sets the rows that the feed's destinations should get.
func (f *feed) want(rows []row) {
	f.wanted = map[string]string{}
	for _, r := range rows {
		f.wanted[r["id"]] = r.String()
	}

	for _, c := range f.copies {
		c.isCurrent = false
		for _, text := range f.wanted {
			c.allowed[text] = true
		}
	}
}

// inspect reads all destinations. It fails if one shows a row that is unwanted, shows a row twice, or has
// lost a row.
func (m *month) inspect() {
	m.T.Helper()
	visible := m.readDestinations()

	for _, f := range m.feeds {
		for destination, c := range f.copies {
			place := destination + "/" + f.name
			if err := c.observe(visible[place], f.wanted); err != nil {
				m.T.Fatalf("%s %v", place, err)
			}
			delete(visible, place)
		}
	}

	for place, rows := range visible {
		if len(rows) > 0 {
			m.T.Fatalf("%s should not exist, but has %d rows, such as %s", place, len(rows), rows[0])
		}
	}
}

func (c *feedCopy) observe(rows []row, wanted map[string]string) error {
	seen := map[string]string{}
	for _, r := range rows {
		text := r.String()
		if !c.allowed[text] {
			return fmt.Errorf("shows the unwanted row %s", r)
		}
		if seen[r["id"]] != "" && !c.isReplacing {
			return fmt.Errorf("shows row %s twice", r["id"])
		}
		seen[r["id"]] = text
	}

	for id, text := range c.seen {
		if seen[id] == "" && wanted[id] != "" {
			return fmt.Errorf("has lost the row %s", text)
		}
	}
	c.seen = seen
	return nil
}

// assertCurrent checks that a destination has exactly a feed's rows. Older ones may then never return.
func (m *month) assertCurrent(f *feed, destination string) {
	m.T.Helper()
	c := f.copies[destination]
	if c.isReplacing {
		c.isReplacing = false
		m.inspect()
	}

	for _, id := range slices.Concat(slices.Sorted(maps.Keys(f.wanted)), slices.Sorted(maps.Keys(c.seen))) {
		if c.seen[id] != f.wanted[id] {
			m.T.Fatalf("%s/%s has %q, want %q", destination, f.name, c.seen[id], f.wanted[id])
		}
	}

	c.isCurrent = true
	clear(c.allowed)
	for _, text := range f.wanted {
		c.allowed[text] = true
	}
}

func (m *month) assertExact(feeds ...*feed) {
	for _, f := range feeds {
		for destination := range f.copies {
			m.assertCurrent(f, destination)
		}
		m.T.Logf("%s: %d rows, exactly once at each of %v", f.name, len(f.wanted), slices.Sorted(maps.Keys(f.copies)))
	}
}

// readDestinations returns all visible rows, by place.
func (m *month) readDestinations() (visible map[string][]row) {
	_, err := io.WriteString(m.reader.requests, "\n")
	must(m.T, err)
	must(m.T, m.reader.replies.Decode(&visible))

	for _, table := range m.reports.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public' AND tablename NOT LIKE 'clinkctl%'") {
		visible[reports+"/"+table] = m.reports.rows("SELECT * FROM " + table)
	}
	return visible
}

// rows returns the result of a query.
func (d *database) rows(query string) (rows []row) {
	const asText = "SELECT (SELECT json_object_agg(key, value) FROM json_each_text(to_json(r)) WHERE value IS NOT NULL) FROM (%s) r"
	list := "[" + strings.Join(d.query(fmt.Sprintf(asText, query)), ",") + "]"
	must(d.t, json.Unmarshal([]byte(list), &rows))
	return rows
}

// reader is the process of testdata/read.py.
type reader struct {
	requests io.WriteCloser
	replies  *json.Decoder
}

// startReader also prepares DuckDB, so that the loader can read the bucket.
func (m *month) startReader() {
	cmd := exec.Command(setting(m.T, "PYTHON"), "testdata/read.py", m.bucketDir, m.Path("warehouse.duckdb"))
	cmd.Env = m.Environ()
	cmd.Stderr = os.Stderr

	requests, err := cmd.StdinPipe()
	must(m.T, err)
	replies, err := cmd.StdoutPipe()
	must(m.T, err)
	must(m.T, cmd.Start())
	m.T.Cleanup(func() {
		must(m.T, requests.Close())
		must(m.T, cmd.Wait())
	})

	m.reader = &reader{requests, json.NewDecoder(replies)}
	m.readDestinations() // waits until it is ready
}
