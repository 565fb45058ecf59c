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

// layers lists the packages of this module that each package may import. "dir/*" matches the direct
// children of dir and "dir/..." the whole tree. Any package may import internal/..., which holds
// leaf packages only. A package that matches no pattern fails the test.
var layers = []struct {
	pkg   string
	mayGo []string
}{
	{"columnar", nil},
	{"setting", nil},
	{"format", []string{"columnar", "setting"}},
	{"format/bytemask", nil},
	{"format/jsontext", []string{"columnar", "format", "format/rowtext"}},
	{"format/rowtext", []string{"columnar", "format"}},
	{"format/*", []string{"columnar", "format", "setting", "format/bytemask", "format/jsontext", "format/rowtext"}},
	{"format/parquet/page", []string{"columnar"}},
	{"runstate/vfs", nil},
	{"runstate/narrow", nil},
	{"runstate", []string{"runstate/narrow", "runstate/vfs"}},
	{"runstate/objects", []string{"runstate", "runstate/vfs"}},
	{"runstate/objects/objectstest", []string{"runstate"}},
	{"stage", []string{"columnar", "format", "runstate", "setting"}},
	{"stage/stagetest/switches", nil},
	{"stage/s3/s3test", []string{"stage/stagetest/switches"}},
	{"stage/webhdfs/webhdfstest", []string{"stage/stagetest/switches"}},
	{"stage/options", []string{"format", "setting"}},
	{"stage/ranged", []string{"stage"}},
	{"stage/iceberg", []string{"columnar", "format", "format/parquet", "runstate", "runstate/vfs", "setting", "stage", "stage/options", "stage/internal/alter", "stage/internal/upsert", "stage/internal/vended"}},
	{"stage/namenode", []string{"runstate", "stage", "stage/options", "stage/ranged"}},
	{"stage/webhdfs", []string{"runstate", "setting", "stage", "stage/kerberos", "stage/options", "stage/ranged", "stage/namenode"}},
	{"stage/sftp", []string{"columnar", "runstate", "setting", "stage", "stage/options", "stage/namenode"}},
	{"stage/hdfs", []string{"runstate", "setting", "stage", "stage/kerberos", "stage/options", "stage/ranged", "stage/namenode"}},
	{"stage/...", []string{"format/jsontext", "format/rowtext", "format/ndjson", "stage/internal/alter", "stage/internal/loadorder", "stage/internal/spool", "stage/internal/upsert", "stage/internal/blob", "stage/internal/vended", "columnar", "format", "runstate", "runstate/vfs", "setting", "stage", "stage/options", "stage/ranged"}},
	{"publish", []string{"columnar", "format", "runstate", "runstate/vfs", "stage"}},
	{"pipeline", []string{"columnar", "format", "runstate", "runstate/vfs", "stage", "publish"}},
	{"pipeline/internal/sqlparse", []string{"columnar"}},
	{"pipeline/internal/transform", []string{"columnar", "format", "pipeline/internal/sqlparse"}},
	{"pipeline/internal/lineage", []string{"columnar", "pipeline/internal/sqlparse", "pipeline/internal/transform"}},
	{"pipeline/plan", []string{"pipeline/internal/lineage", "pipeline/internal/sqlparse", "pipeline/internal/transform", "columnar", "format", "runstate", "stage"}},
	{"pipeline/source", []string{"columnar", "format", "runstate", "stage", "pipeline/plan"}},
	{"pipeline/internal/sourcefiles", []string{"format", "runstate", "runstate/vfs", "stage"}},
	{"pipeline/internal/ownership", []string{"runstate", "pipeline/plan"}},
	{"internal/features", []string{"columnar", "format", "runstate", "stage"}},
	{"pipeline/internal/changes", []string{"runstate", "stage", "pipeline/plan", "pipeline/internal/sqlparse", "pipeline/internal/tableset"}},
	{"pipeline/internal/tableset", []string{"runstate", "stage", "pipeline/plan", "pipeline/source"}},
	{"pipeline/internal/remote", []string{"runstate", "pipeline/plan"}},
	{"pipeline/internal/streams", []string{"runstate", "pipeline/plan", "pipeline/source"}},
	{"pipeline/internal/runindex", []string{"runstate", "runstate/vfs"}},
	{"pipeline/internal/readback", []string{"columnar", "format", "runstate"}},
	{"internal/regroup", []string{"columnar", "format", "stage"}},
	{"internal/xlsx", []string{"format", "format/csv", "setting"}},
	{"internal/rehearse", []string{"runstate", "stage"}},
	{"internal/filename", []string{"runstate"}},
	{"internal/splitsink", []string{"runstate", "stage"}},
	{"internal/clientpool", []string{"stage"}},
	{"internal/envlocation", []string{"stage"}},
	{"internal/dbconn", []string{"stage"}},
	{"pipeline/internal/task", []string{"format/jsontext", "pipeline/internal/transform", "columnar", "format", "runstate", "runstate/vfs", "stage", "publish", "pipeline/plan", "pipeline/source"}},
	{"pipeline/job", []string{"pipeline/internal/changes", "pipeline/internal/tableset", "pipeline/internal/sourcefiles", "pipeline/internal/sqlparse", "pipeline/internal/transform", "columnar", "format", "runstate", "runstate/vfs", "setting", "stage", "pipeline", "pipeline/plan", "pipeline/source"}},
	{"pipeline/source/duckdb", []string{"pipeline/internal/sqlparse", "pipeline/internal/task", "pipeline/internal/transform", "pipeline/source/stream", "columnar", "format", "runstate", "runstate/vfs", "stage", "pipeline/plan", "pipeline/source"}},
	{"pipeline/source/...", []string{"pipeline/internal/remote", "pipeline/internal/changes", "pipeline/internal/sourcefiles", "pipeline/internal/sqlparse", "pipeline/internal/transform", "pipeline/source/stream", "setting", "format/jsontext", "pipeline/source/files", "pipeline/source/internal/sqldb", "pipeline/source/internal/changerows", "pipeline/internal/tableset", "columnar", "format", "runstate", "runstate/vfs", "stage", "pipeline", "pipeline/plan", "pipeline/source"}},
	{"cmd/clinkctl/internal/ui", []string{"runstate", "runstate/vfs", "pipeline"}},
	{"cmd/clinkctl/internal/config", []string{"format", "setting", "pipeline/job", "cmd/clinkctl/internal/wiring", "cmd/clinkctl/internal/ui"}},
	{"cmd/clinkctl/internal/status", []string{"runstate", "runstate/vfs", "stage", "pipeline", "pipeline/plan", "cmd/clinkctl/internal/ui"}},
	{"cmd/clinkctl/internal/telemetry", []string{"runstate", "pipeline", "cmd/clinkctl/internal/status"}},
	{"cmd/...", []string{"*"}},
	{"internal/...", []string{"setting", "columnar"}},
}

// coordinator lists the packages of pipeline/internal behind the Engine facade. Each may import those
// before it and coordinatorBase, and none may import the facade. The commands at the end are
// independent of each other.
var (
	coordinator     = []string{"outcome", "process", "runstore", "sinks", "parts", "history", "attempts", "schema", "run", "repair", "request", "position", "capture", "export", "cluster"}
	commands        = []string{"retention", "verify", "gc", "doctor"}
	coordinatorBase = []string{"columnar", "format", "runstate", "runstate/vfs", "stage", "publish", "pipeline/plan", "pipeline/source",
		"pipeline/internal/changes", "pipeline/internal/ownership", "pipeline/internal/readback", "pipeline/internal/runindex", "pipeline/internal/sourcefiles", "pipeline/internal/streams", "pipeline/internal/tableset", "pipeline/internal/task",
		"pipeline/internal/lineage", "pipeline/internal/remote", "pipeline/internal/sqlparse", "pipeline/internal/transform"}
)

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
		for prefix, home := range only {
			if (to == prefix || strings.HasPrefix(to, prefix+"/")) && !strings.HasPrefix(pkg+"/", home) && pkg != "internal/awstest" {
				t.Errorf("%s imports %s, which only %s may", name, to, home)
			}
		}
		ours, ok := strings.CutPrefix(to, module)
		if ok && !slices.Contains(may, "*") && !slices.Contains(may, ours) && !strings.HasPrefix(ours, pkg+"/") && !strings.HasPrefix(ours, "internal/") {
			t.Errorf("%s imports %s: %s may import %v", name, ours, pkg, may)
		}
	}
}

func allowed(pkg string) ([]string, bool) {
	if name, ok := strings.CutPrefix(pkg, "pipeline/internal/"); ok && slices.Contains(slices.Concat(coordinator, commands), name) {
		may := slices.Clone(coordinatorBase)
		for _, below := range coordinator {
			if below == name {
				break
			}
			may = append(may, "pipeline/internal/"+below)
		}
		return may, true
	}
	for _, l := range layers {
		if tree, ok := strings.CutSuffix(l.pkg, "..."); ok && strings.HasPrefix(pkg, tree) {
			return l.mayGo, true
		}
		if l.pkg == pkg || strings.HasSuffix(l.pkg, "/*") && path.Dir(pkg) == strings.TrimSuffix(l.pkg, "/*") {
			return l.mayGo, true
		}
	}
	return nil, false
}
