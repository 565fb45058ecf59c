package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// connectorName matches an expression that is the name of a connector.
var connectorName = regexp.MustCompile(`^("(postgres|mysql|sqlite|iceberg|cassandra|redis|kafka|duckdb)"|(plan\.)?Connector(Pipe|Command|DuckDB))$`)

// mayCompareNames lists the files outside the connectors that may compare a connector's name, and why.
var mayCompareNames = map[string]string{
	"pipeline/plan/capabilities.go":         "it interprets the names in stored plans",
	"internal/sink/features/namespaces.go":  "it serves backends that predate the declaration",
	"pipeline/job/sql_options.go":           "the names are part of the syntax of SQL jobs",
	"publish/source_plan.go":                "it reads the JSON of stored plans, and cannot import their type",
	"cmd/clinkctl/internal/cli/backends.go": "it prints the flag that selects each source",
}

// TestConnectorNamesAreNotCompared makes the core ask what a connector can do, so that a new connector
// needs no change there.
func TestConnectorNamesAreNotCompared(t *testing.T) {
	exempt := []string{"pipeline/source", "cmd/clinkctl/internal/e2e", "cmd/clinkctl/internal/modetest"}
	files := token.NewFileSet()

	check := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && slices.Contains(exempt, name) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || mayCompareNames[name] != "" {
			return nil
		}

		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, e := range comparedNames(file) {
			t.Errorf("%s: do not compare with %s; declare a capability in plan.Capabilities or stage.Backend", files.Position(e.Pos()), types.ExprString(e))
		}
		return nil
	}

	for _, root := range []string{"cmd", "pipeline", "publish", "internal/sink"} {
		if err := filepath.WalkDir(root, check); err != nil {
			t.Fatal(err)
		}
	}
}

func TestComparedNames(t *testing.T) {
	for code, want := range map[string]int{
		`_ = c != "postgres" && "mysql" != c`:                    2,
		`switch c { case plan.ConnectorPipe, "other": }`:         1,
		`_ = slices.Contains([]string{"postgres", "mysql"}, c)`:  2,
		`c = plan.ConnectorCommand; _ = c == ""; print("mysql")`: 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(comparedNames(file)); got != want {
			t.Errorf("%s: found %d comparisons, want %d", code, got, want)
		}
	}
}

// comparedNames returns the connectors' names that are operands of == or !=, cases of a switch, or
// elements of a list that slices.Contains searches.
func comparedNames(file *ast.File) []ast.Expr {
	var compared []ast.Expr
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.BinaryExpr:
			if node.Op == token.EQL || node.Op == token.NEQ {
				compared = append(compared, node.X, node.Y)
			}
		case *ast.CaseClause:
			compared = append(compared, node.List...)
		case *ast.CallExpr:
			if types.ExprString(node.Fun) != "slices.Contains" {
				continue
			}
			if list, ok := node.Args[0].(*ast.CompositeLit); ok {
				compared = append(compared, list.Elts...)
			}
		}
	}

	return slices.DeleteFunc(compared, func(e ast.Expr) bool { return !connectorName.MatchString(types.ExprString(e)) })
}
