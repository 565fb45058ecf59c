package sourcefiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/stage"
)

// tableKind is a table format: a directory of Parquet files, of which only those count that its
// metadata lists.
type tableKind struct {
	name      string // with its article
	directory string // of the metadata, in the table's root
	files     string // a glob of files in directory
	pattern   *regexp.Regexp
}

var tableKinds = []tableKind{
	{"a Delta Lake", "_delta_log", "*", regexp.MustCompile(`^\d+\.`)},
	{"a Hudi", ".hoodie", "hoodie.properties", regexp.MustCompile(`^hoodie\.properties$`)},
	{"an Iceberg", "metadata", "*.metadata.json*", regexp.MustCompile(`^(v\d+|\d+-[0-9a-f-]{36})(\.gz)?\.metadata\.json(\.gz)?$`)},
}

type table struct {
	kind tableKind
	root string // ends in a slash
}

func (t table) String() string {
	return fmt.Sprintf("%s is %s table (it has %s/), whose data files can include deleted rows and old versions of rows", t.root, t.kind.name, t.kind.directory)
}

// tableOf returns the table that has a file among its metadata.
func tableOf(name string) (table, bool) {
	slash := strings.LastIndexByte(name, '/')
	for _, kind := range tableKinds {
		if root, ok := strings.CutSuffix(name[:max(slash, 0)], kind.directory); ok && strings.HasSuffix(root, "/") && kind.pattern.MatchString(name[slash+1:]) {
			return table{kind, root}, true
		}
	}
	return table{}, false
}

// IsTableMetadata reports whether a file belongs to the metadata of a table format.
func IsTableMetadata(name string) bool { _, ok := tableOf(name); return ok }

// findTable returns a table whose root matches a glob and which holds one of files, or nil.
func findTable(ctx context.Context, store stage.Store, roots string, files []string) (*table, error) {
	for _, kind := range tableKinds {
		metadata := files
		if hidden := !glob.MatchSegment("*", kind.directory); hidden || !slices.ContainsFunc(files, IsTableMetadata) {
			var err error
			if metadata, err = store.List(ctx, roots+"/"+kind.directory+"/"+kind.files); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
		checked := ""
		for _, name := range metadata {
			if t, ok := tableOf(name); ok && t.root != checked {
				checked = t.root
				if slices.ContainsFunc(files, func(f string) bool { return strings.HasPrefix(f, t.root) }) {
					return &t, nil
				}
			}
		}
	}
	return nil, nil
}

const tableAdvice = "export the table with a query engine that reads this format, for example through --from-command"

// RefuseTables fails if the files that a pattern ending in ** has matched include a table's.
func RefuseTables(ctx context.Context, store stage.Store, pattern string, files []string) error {
	if !slices.ContainsFunc(files, func(name string) bool { return format.Extension(name) == "parquet" }) {
		return nil
	}
	t, err := findTable(ctx, store, pattern, files)
	if t == nil {
		return err
	}
	return t.refusal(pattern)
}

// everyDataFile ends a glob that reads a table's files regardless of its metadata.
const everyDataFile = glob.Recursive + "/*.parquet"

// refusal returns the error for a source with the table's files. pattern ends in **.
func (t table) refusal(pattern string) error {
	return stage.Refuse(fmt.Errorf("source %s; %s. To read every data file regardless, use --from %s", t, tableAdvice, shell.Quote(pattern+"/*.parquet")))
}

// RefuseInsideTable fails if a glob or directory has selected data files inside a table. It looks for
// the root up to the second directory that is neither a wildcard nor a partition.
func RefuseInsideTable(ctx context.Context, store stage.Store, pattern string, files []string) error {
	if slices.Contains(files, pattern) || strings.HasSuffix(pattern, everyDataFile) {
		return nil // chosen on purpose
	}
	for dir, plain := strings.TrimSuffix(pattern, "/"), 0; plain < 2; {
		slash := strings.LastIndexByte(dir, '/')
		if slash <= 0 || strings.HasSuffix(dir[:slash], ":") {
			break
		}
		dir = dir[:slash]
		name := dir[strings.LastIndexByte(dir, '/')+1:]
		if strings.Contains(name, "=") || strings.HasSuffix(dir, "/") {
			continue
		}
		if !glob.HasWildcard(name) {
			plain++
		}
		// The job may have no access above its source, which must not fail it.
		if t, _ := findTable(ctx, store, dir, files); t != nil {
			return t.refusal(t.root + glob.Recursive)
		}
	}
	return nil
}
