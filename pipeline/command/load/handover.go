package load

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Handover is what a loader's command receives: one table of one run. No field is omitted or null.
type Handover struct {
	Run     runstate.Token `json:"run"`
	Job     string         `json:"job"`
	Key     string         `json:"key"`
	Table   string         `json:"table"`
	Rows    int64          `json:"rows"`
	Columns []Column       `json:"columns"`

	// These have one entry for each file. A partition's value is nil for NULL.
	Files      []string             `json:"files"`
	Sizes      []int64              `json:"sizes"` // in bytes
	Partitions []map[string]*string `json:"partitions"`

	Replaces []runstate.Token `json:"replaces"`
}

// Column is a column of a Handover.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// table is the files of one table in an export.
type table struct {
	publish.ManifestTable
	dir        string
	singleFile string // the address of its only file, if the job names that file
}

// tables returns the tables of an export. A job that does not export many has one.
func (x *export) tables() (all []table) {
	m := x.manifest
	if m == nil {
		return nil
	}

	listed := m.Tables
	if len(listed) == 0 {
		listed = []publish.ManifestTable{{Table: tableName(m), To: ".", Rows: m.Rows, Artifacts: m.Artifacts, Columns: m.Columns}}
	}
	for _, entry := range listed {
		t := table{ManifestTable: entry, dir: join(x.filesDir, entry.To)}
		if len(entry.Artifacts) == 1 && entry.Artifacts[0].As != "" && m.FileName == "" {
			t.singleFile = join(t.dir, entry.Artifacts[0].As)
		}
		all = append(all, t)
	}
	return all
}

var (
	generatedSuffix = regexp.MustCompile(`-[0-9a-f]{8}$`)
	dateSuffix      = regexp.MustCompile(`[._-]*(19|20)[0-9]{2}[0-9._-]*$`)
	keySuffix       = regexp.MustCompile(`(^|[._-]+)key[._-]*$`)
)

// tableName returns the job's name. A generated name is that of the source and a digest, and loses the
// parts that differ between sales-2026-11-29.csv and the next day's file.
func tableName(m *publish.Manifest) string {
	if m.Identity == nil || !m.Identity.GeneratedName {
		return m.Job
	}

	source := generatedSuffix.ReplaceAllString(m.Job, "")
	if m.Key != "" {
		source = keySuffix.ReplaceAllString(source, "")
	}
	return cmp.Or(dateSuffix.ReplaceAllString(source, ""), "export")
}

// handover describes one table of an export to the command.
func (o *outbox) handover(ctx context.Context, x *export, t table, replaces []runstate.Token) (Handover, error) {
	h := Handover{
		Run:        x.Run,
		Job:        x.manifest.Job,
		Key:        x.manifest.Key,
		Table:      t.Table,
		Rows:       t.Rows,
		Columns:    []Column{},
		Files:      []string{},
		Sizes:      []int64{},
		Partitions: []map[string]*string{},
		Replaces:   append([]runstate.Token{}, replaces...),
	}
	for _, a := range t.Artifacts {
		h.Files = append(h.Files, join(t.dir, a.Final()))
		h.Sizes = append(h.Sizes, a.Bytes)
		h.Partitions = append(h.Partitions, partitionOf(a.Name))
	}

	columns, err := o.columnsOf(ctx, x, t)
	for _, c := range columns {
		h.Columns = append(h.Columns, Column{Name: c.Name, Type: c.Type})
	}
	return h, err
}

// columnsOf returns a table's columns. One that has a directory of its own has them in its manifest there.
func (o *outbox) columnsOf(ctx context.Context, x *export, t table) ([]runstate.Column, error) {
	if t.To == "." || len(t.Columns) > 0 {
		return t.Columns, nil
	}

	own := history.ListedManifest{Run: x.Run, Dir: join(x.Dir, t.To)}
	read := map[history.ListedManifest]*export{}
	if err := o.readManifests(ctx, []history.ListedManifest{own}, read); err != nil || read[own].manifest == nil {
		return nil, err
	}
	return read[own].manifest.Columns, nil
}

// partitionOf returns the values in the Hive partition directories of an artifact's name.
func partitionOf(name string) map[string]*string {
	values := map[string]*string{}
	for segment := range strings.SplitSeq(path.Dir(name), "/") {
		column, value, isPartition := strings.Cut(segment, "=")
		if !isPartition {
			continue
		}

		// Every % in such a name starts an escape, so decoding cannot fail.
		column, _ = url.PathUnescape(column)
		values[column] = nil
		if value != runstate.NullFolder {
			value, _ = url.PathUnescape(value)
			values[column] = &value
		}
	}
	return values
}
