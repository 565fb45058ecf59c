package parquet

import (
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

var _ format.Table = (*Format)(nil)

// OpenTable reads a file's footer.
func (f *Format) OpenTable(r io.ReaderAt, size int64) (format.TableFile, error) {
	t := &tableFile{reading: f.reading, r: &source{r: r}, size: size}
	if err := t.guarded(t.open); err != nil {
		return nil, err
	}
	return t, nil
}

// source reads a file, and marks its errors, so that they are not taken for damage.
type source struct {
	r  io.ReaderAt
	mu sync.Mutex // a store's reader may keep a position
}

// readError is an error of the file.
type readError struct{ error }

func (e *readError) Unwrap() error { return e.error }

func (s *source) ReadAt(p []byte, at int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.r.ReadAt(p, at)
	if err != nil && err != io.EOF {
		err = &readError{err}
	}
	return n, err
}

// tableFile is a file whose footer is read.
type tableFile struct {
	reading // the options
	r       *source
	size    int64
	footer  int64             // where it begins
	digest  [sha256.Size]byte // of the footer
	meta    *pqformat.FileMetaData
	starts  []int64 // of the column chunks that have values, sorted
	root    *element
	leaves  []*element
	nodes   []*node
	named   map[string][]int // numbers of the nodes, by key of their names
}

const (
	damage      = "the Parquet file is corrupt: "
	adviceAgain = "fetch or regenerate the file"
)

// guarded tells damage from errors of the source. Panics of the library are damage.
func (t *tableFile) guarded(f func() error) error {
	err := guard(f)
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*format.DataError](err); ok {
		return e
	}
	if _, ok := errors.AsType[*readError](err); ok {
		return err
	}
	if _, ok := errors.AsType[rejection](err); ok {
		return err
	}
	return refuseFile(damage+strings.TrimPrefix(err.Error(), "parquet: "), adviceAgain)
}

func refuseFile(reason, advice string) error { return refuseColumn("", reason, advice) }

func refuseColumn(column, reason, fix string) error {
	return &format.DataError{Offset: format.Unplaced, Column: column, Reason: advice.Plain(reason), Advice: advice.Plain(fix)}
}

// adviseColumn is refuseColumn with advice that names settings.
func adviseColumn(column, reason string, fix advice.Text) error {
	e := &format.DataError{Offset: format.Unplaced, Column: column, Reason: advice.Plain(reason)}
	e.Advice = fix
	return e
}

const (
	errEncrypted  = "encrypted Parquet files are not supported"
	adviceDecrypt = "decrypt the file first"
	adviceCodec   = "rewrite the file with another codec, such as zstd"
)

func (t *tableFile) open() (err error) {
	var tail [len(magic)]byte
	if t.size >= int64(len(tail)) {
		if err := readAt(t.r, tail[:], t.size-int64(len(tail))); err != nil {
			return err
		}
	}
	switch string(tail[:]) {
	case magic:
	case "PARE":
		return refuseFile(errEncrypted, adviceDecrypt)
	default:
		return refuseFile("not a Parquet file: the footer is missing", "check that the file is complete and that the source format is correct")
	}
	footer, at, err := footerBytes(t.r, t.size)
	if err != nil {
		return err
	}
	t.footer, t.digest = at, sha256.Sum256(footer)
	if t.meta, err = parseFooter(footer); err != nil {
		return err
	}
	if t.root, t.leaves, err = elements(t.meta.Schema); err != nil {
		return err
	}
	t.nodes, t.named = columns(t.root), map[string][]int{}
	for i, n := range t.nodes {
		t.named[t.key(n.name)] = append(t.named[t.key(n.name)], i)
	}
	t.starts = chunkStarts(t.meta)
	return t.checkGroups()
}

// Columns is as format.TableFile has it.
func (t *tableFile) Columns() []columnar.Column {
	var columns []columnar.Column
	dropped := t.droppedAnnotations()
	for i, n := range t.nodes {
		c := n.column()
		if what := dropped[n.name]; len(what) > 0 {
			c.Sample = &columnar.Sample{Declare: new(c.Type), Warning: message.Warnf("inferred_type",
				"keeps its values as %s, but loses its type annotation (%s); to accept that", c.Type, strings.Join(what, ", "))}
			c.Sample.EvenIfCopied = slices.ContainsFunc(what, func(s string) bool { return strings.HasPrefix(s, "Arrow ") })
		}
		if t.isNull(i) {
			c.Type = columnar.Type{}
		}
		columns = append(columns, c)
	}
	return columns
}

// isNull tells whether the i-th column says that all its values are NULL, as one does of which its writer never knew the type.
func (t *tableFile) isNull(i int) bool {
	_, is := t.root.kids[i].LogicalType.Value.(*pqformat.NullType)
	return is
}

// Groups gives the row groups.
func (t *tableFile) Groups() []format.Group {
	var groups []format.Group
	for _, g := range t.meta.RowGroups {
		size := int64(0)
		for i := range g.Columns {
			size += min(t.size, max(0, g.Columns[i].MetaData.TotalCompressedSize))
		}
		groups = append(groups, format.Group{Rows: g.NumRows, Bytes: size})
	}
	return groups
}

// unreadable says why a column cannot be read.
func (t *tableFile) unreadable(n *node) string {
	what := unreadable(t.root.kids[slices.Index(t.nodes, n)])
	if what == "" {
		return "has duplicate field names"
	}
	return "has an unsupported type: " + what
}

// NewReader is as format.TableFile has it.
func (t *tableFile) NewReader(r format.Reading, from, to int64) (format.TableReader, error) {
	if r.Schema == nil {
		r.Schema = &columnar.Schema{}
	}
	reader := &tableReader{file: t, reject: r.Reject, flawed: r.Flawed, digest: r.Digest, excludes: r.Excludes, columns: r.Schema.Columns, row: from, to: to, room: room{most: maxHeld}}
	if err := t.guarded(func() error { return reader.open(r, from) }); err != nil {
		return nil, err
	}
	return reader, nil
}

// find gives the node of a column, nil if the file has none and it becomes NULL.
func (t *tableFile) find(c columnar.Column) (*node, error) {
	found := t.named[t.key(c.Name)]
	switch {
	case len(found) > 1:
		return nil, refuseColumn(c.Name, "appears twice in the file", "rename one of them in the source")
	case len(found) == 0 && (c.Required || !t.missingNull && !c.Optional):
		return nil, t.lacks(c)
	case len(found) == 0 || !c.Required && t.isNull(found[0]): // of any type
		return nil, nil
	}
	return t.nodes[found[0]], nil
}

func (t *tableFile) lacks(c columnar.Column) error {
	var names []string
	for _, n := range t.nodes {
		names = append(names, n.name)
	}
	fix := advice.Textf("use a name from the file: %s", strings.Join(names, ", "))
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, c.Name) }); i >= 0 {
		fix = advice.Textf("found %s; %s to match it", names[i], advice.Option("parquet", "case: ignore").Set())
	} else if len(fix.String()) > 200 {
		fix = advice.Textf("use one of the %d names in the file", len(names))
	}
	if !c.Required {
		fix = advice.Textf("%s; or %s", fix, advice.Option("parquet", `missing: "null"`).Set())
	}
	return adviseColumn(c.Name, "is not in the file", fix)
}

// checkExtra refuses columns that nobody has declared, where that is asked for.
func (t *tableFile) checkExtra(schema *columnar.Schema) error {
	if t.extra == "ignore" || t.extra == "" && !schema.Closed {
		return nil
	}
	declared := map[string]bool{}
	for _, c := range schema.Columns {
		declared[t.key(c.Name)] = true
	}
	for _, n := range t.nodes {
		if !declared[t.key(n.name)] {
			fix := advice.Textf("declare it, or %s", advice.Option("parquet", "extra: ignore").Set())
			if schema.Closed && !t.missingNull {
				fix = advice.Textf(`to read the columns of all files, %s; to drop this one, %s`, advice.Option("parquet", `missing: "null"`).Set(), advice.Option("parquet", "extra: ignore").Set())
			}
			return adviseColumn(n.name, "is in the file, but is not declared", fix)
		}
	}
	return nil
}

// reading are the options of reading.
type reading struct {
	missingNull bool   // a column that the file lacks is NULL
	extra       string // ignore, fail: a column that is not declared; "": fail where there are to be no others
	ignoreCase  bool   // of names
}

func readReading(o *format.Options) reading {
	return reading{
		missingNull: o.Choice("missing", "action for a column or struct field that is missing from the file", "fail", "null") == "null",
		ignoreCase:  o.Choice("case", "case sensitivity when matching column names", "exact", "ignore") == "ignore",
		extra:       o.Said("extra", "action for an undeclared column in the file; defaults to fail for inferred columns and ignore for declared ones", "ignore", "fail"),
	}
}

// key is the same for all names of one column.
func (r reading) key(name string) string {
	if r.ignoreCase {
		return format.Folded(name)
	}
	return name
}
