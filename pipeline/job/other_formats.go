package job

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// converter is a command that prints the files in its arguments in a format that can be read.
type converter struct{ from, to, pythonPackage, command string }

func converterOf(name string) converter {
	const pyarrow = `python3 -c "import sys, pyarrow as a, pyarrow.%s as r, pyarrow.parquet as p; ` +
		`p.write_table(a.concat_tables(%s for f in sys.argv[1:]), sys.stdout.buffer)"`
	switch format.Extension(name) {
	case "avro":
		return converter{"Avro", "ndjson", "fastavro", "python3 -m fastavro"}
	case "orc":
		return converter{"ORC", "parquet", "pyarrow", fmt.Sprintf(pyarrow, "orc", "r.read_table(f)")}
	case "arrow", "arrows", "feather", "ipc": // the extension does not tell a file from a stream
		const read = `(r.open_file if a.OSFile(f).read(6) == b\"ARROW1\" else r.open_stream)(f).read_all()`
		return converter{"Arrow", "parquet", "pyarrow", fmt.Sprintf(pyarrow, "ipc", read)}
	}
	return converter{}
}

// maxConverted is the most files that a suggested command lists.
const maxConverted = 20

// offerConversion reports a problem, and returns true, if one of names needs a converter.
func (d *decoding) offerConversion(s *section, src plan.Source, names []string) bool {
	at := slices.IndexFunc(names, func(name string) bool { return converterOf(name).from != "" })
	if at < 0 {
		return false
	}
	c := converterOf(names[at])

	var files []string
	for _, pattern := range src.Paths() {
		if !scheme.MatchString(pattern) {
			listed, _, _ := d.listFiles(src, plan.ExpandRun(pattern, d.next), false)
			files = append(files, slices.DeleteFunc(listed, func(name string) bool { return converterOf(name) != c })...)
		}
	}

	command := c.command
	note := ""
	if len(files) == 0 || len(files) > maxConverted {
		files = []string{"FILES"}
		note = ", where FILES is a glob of local files"
	}
	for _, name := range files {
		command += " " + shell.Quote(name)
	}

	s.problem("path", "is in the %s format, which needs converting; install the Python package %s, and use this source instead%s: --from-format %s --from-command %s",
		c.from, c.pythonPackage, note, c.to, shell.Quote(command))
	return true
}

// offerSQLite reports a problem, and returns true, if a local path is a SQLite database.
func (d *decoding) offerSQLite(s *section, src plan.Source, at string) bool {
	const signature = "SQLite format 3\x00"
	if scheme.MatchString(at) || d.isDirectory(at) || d.env.firstBytes(src, at, len(signature)) != signature {
		return false
	}
	url := shell.Quote("sqlite://" + at)
	s.problem("path", "is a SQLite database; write it as %s, and list its tables with `clinkctl preview %[1]s`", url)
	return true
}

// checkSameFile refuses to load the SQLite database that the job reads, unless it is in WAL mode. The job would
// otherwise wait for its own read lock.
func (d *decoding) checkSameFile(s *sink, src plan.Source) {
	const versionOffset, walVersion = 18, 2 // in the file's header
	path, isSQLite := strings.CutPrefix(src.Path, "sqlite://")
	if !isSQLite || !strings.HasPrefix(s.records.To, src.Path+"?") || d.env.Loose {
		return
	}

	if header := d.env.firstBytes(plan.Source{Path: path}, path, versionOffset+1); header != "" && header[versionOffset] != walVersion {
		s.problem("to", "is also the source, which needs WAL mode; use another file, or run `%s`", shell.Format("sqlite3 %s %s", path, "PRAGMA journal_mode = WAL"))
	}
}
