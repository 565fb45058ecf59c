package clinkctl_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/clinkctl/clinkctl/"

// A pattern is a package, "dir/*" for the direct children of dir, or "dir/..." for dir and all below it.
var (
	// utilities are the packages directly in internal, and the groups that know no contract.
	utilities = []string{"setting", "columnar", "internal/*", "internal/message/*", "internal/names/*", "internal/table/*", "internal/text/*"}
	contracts = with(utilities, "format", "runstate", "runstate/vfs", "stage", "internal/sink/*")
	// Only connectors may import internal/connector/dbconn, and with it the database drivers.
	sinks   = with(contracts, "internal/connector/*", "stage/options", "stage/ranged", "stage/internal/*")
	jobs    = with(contracts, "pipeline/expr/*", "pipeline/plan", "pipeline/source", "pipeline/sources/*")
	sources = with(jobs, "internal/connector/*", "format/jsontext", "pipeline/base/outcome", "pipeline/source/files", "pipeline/source/stream", "pipeline/source/internal/*")

	// The coordinator's groups. Each may import the earlier ones, and none package pipeline.
	base    = with(jobs, "publish", "pipeline/base/*")
	records = with(base, "pipeline/records/*")
	schema  = with(records, "pipeline/schema/...")
	execute = with(schema, "pipeline/execute/*", "format/jsontext")
	prepare = with(execute, "pipeline/prepare/*")
	command = with(prepare, "pipeline/command/*")
)

func with(patterns []string, more ...string) []string { return slices.Concat(patterns, more) }

// layers lists what each package may import from this module, apart from its own subfolders. The
// first matching rule applies, and a package that matches none fails the test.
var layers = []struct {
	pattern   string
	mayImport []string
}{
	{"setting", nil},
	{"columnar", []string{"internal/message/..."}},
	{"internal/message/...", []string{"internal/message/..."}},
	{"internal/pgp", contracts},
	{"internal/*", []string{"setting", "internal/*", "internal/message/*"}},
	{"internal/names/*", []string{"runstate", "internal/names/*"}},
	{"internal/table/*", []string{"setting", "columnar", "internal/names/template", "internal/table/*"}},
	{"internal/text/*", with(utilities, "format", "format/csv", "format/jsontext")},
	{"internal/sink/*", contracts},
	{"internal/connector/*", with(contracts, "internal/connector/sshlogin", "internal/connector/tunnel")},
	{"internal/testenv/*", nil},

	{"format", utilities},
	{"format/...", with(utilities, "format", "format/bytemask", "format/jsontext", "format/rowtext")},
	{"runstate", nil},
	{"runstate/objects/...", []string{"runstate", "runstate/vfs", "internal/retry", "internal/concurrent", "internal/message", "internal/objectcache"}},
	{"runstate/*", nil},
	{"runstate/internal/*", nil},

	{"stage", with(utilities, "format", "runstate")},
	{"stage/s3/s3test", []string{"stage/stagetest/switches"}},
	{"stage/webhdfs/webhdfstest", []string{"stage/stagetest/switches"}},
	{"stage/iceberg", with(sinks, "format/parquet")},
	{"stage/sftp", with(sinks, "stage/namenode")},
	{"stage/hdfs", with(sinks, "stage/namenode", "stage/kerberos")},
	{"stage/webhdfs", with(sinks, "stage/namenode", "stage/kerberos")},
	{"stage/...", with(sinks, "format/jsontext", "format/rowtext", "format/ndjson")},
	{"publish", contracts},

	{"pipeline/expr/*", with(utilities, "format", "format/jsontext", "pipeline/expr/*")},
	{"pipeline/plan", with(contracts, "pipeline/expr/*")},
	{"pipeline/source", with(contracts, "pipeline/plan")},
	{"pipeline/sources/*", jobs},
	{"pipeline/base/*", base},
	{"pipeline/records/*", records},
	{"pipeline/schema/...", schema},
	{"pipeline/execute/task", with(jobs, "publish", "format/jsontext")}, // the data path knows no journal
	{"pipeline/execute/*", execute},
	{"pipeline/prepare/*", prepare},
	{"pipeline/command/*", with(prepare, "pipeline/command/cluster")},
	{"pipeline", command},
	{"pipeline/job", with(jobs, "pipeline/base/outcome", "internal/connector/envlocation")},
	{"pipeline/source/duckdb", with(sources, "pipeline/execute/task")},
	{"pipeline/source/...", sources},

	{"cmd/clinkctl/internal/ui", with(utilities, "runstate", "runstate/vfs", "pipeline", "pipeline/base/outcome", "pipeline/records/history")},
	{"cmd/clinkctl/internal/config", with(utilities, "format", "pipeline/job", "cmd/clinkctl/internal/wiring", "cmd/clinkctl/internal/ui")},
	{"cmd/clinkctl/internal/status", with(command, "pipeline", "cmd/clinkctl/internal/ui")},
	{"cmd/clinkctl/internal/telemetry", with(command, "pipeline", "cmd/clinkctl/internal/status")},
	{"cmd/...", []string{"..."}},
}

// only says who may import a module that is kept in one place.
var only = map[string]string{
	"github.com/spf13/cobra":            "cmd/",
	"github.com/spf13/viper":            "cmd/",
	"github.com/schollz/progressbar/v3": "cmd/",
	"github.com/parquet-go/parquet-go":  "format/parquet",
	"go.yaml.in/yaml/v3":                "cmd/",
	"golang.org/x/sys/unix":             "runstate/vfs",
	"github.com/zeebo/xxh3":             "runstate",
	"github.com/klauspost/cpuid/v2":     "runstate/narrow",
	"github.com/rogpeppe/go-internal":   "cmd/",
	"github.com/colinmarc/hdfs/v2":      "stage/hdfs",
	"github.com/aws/aws-sdk-go-v2":      "stage/s3",
	"github.com/aws/smithy-go":          "stage/s3",
	"github.com/minio/crc64nvme":        "stage/",
}

// TestImportsRunOneWay reads every file that is built, tests left out, and compares its imports with the layers.
func TestImportsRunOneWay(t *testing.T) {
	seen := 0
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (name == "model" || name == "scripts" || name != "." && strings.HasPrefix(d.Name(), ".")) {
			return filepath.SkipDir
		}
		if d.IsDir() || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		seen++
		checkImports(t, filepath.ToSlash(name))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if seen < 50 {
		t.Fatalf("only %d files were found: does the test run in the repository's root?", seen)
	}
}

func checkImports(t *testing.T, name string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	pkg := path.Dir(name)
	may, known := allowed(pkg)
	if !known {
		t.Errorf("%s: package %s is in no layer", name, pkg)
		return
	}
	for _, i := range f.Imports {
		to, err := strconv.Unquote(i.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		isDriver := strings.HasPrefix(to, "github.com/jackc/") || strings.HasPrefix(to, "github.com/go-sql-driver/")
		if isDriver && !matches(pkg, "internal/connector/dbconn", "stage/*", "pipeline/source/*", "pipeline/source/internal/*", "cmd/clinkctl/internal/e2e/...") {
			t.Errorf("%s imports the driver %s, which only connectors may", name, to)
		}
		for prefix, home := range only {
			if (to == prefix || strings.HasPrefix(to, prefix+"/")) && !strings.HasPrefix(pkg+"/", home) && pkg != "internal/testenv/awstest" {
				t.Errorf("%s imports %s, which only %s may", name, to, home)
			}
		}
		imported, isOurs := strings.CutPrefix(to, module)
		if isOurs && !matches(imported, with(may, pkg+"/...")...) {
			t.Errorf("%s imports %s: %s may import %v", name, imported, pkg, may)
		}
	}
}

func allowed(pkg string) ([]string, bool) {
	for _, layer := range layers {
		if matches(pkg, layer.pattern) {
			return layer.mayImport, true
		}
	}
	return nil, false
}

func matches(pkg string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if tree, ok := strings.CutSuffix(pattern, "..."); ok {
			return strings.HasPrefix(pkg+"/", tree)
		}
		matched, _ := path.Match(pattern, pkg)
		return matched
	})
}
