package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// TestSinksAreNotAsserted keeps type assertions on sinks out of the coordinator. Its sinks are
// features.Sink values, on which such an assertion would compile and always fail.
func TestSinksAreNotAsserted(t *testing.T) {
	optional := map[string]bool{}
	for field := range reflect.TypeFor[features.Sink]().Fields() {
		optional[field.Type.String()] = !field.Anonymous
	}
	files := token.NewFileSet()
	check := func(typ ast.Expr) {
		if s, ok := typ.(*ast.SelectorExpr); ok && optional[s.X.(*ast.Ident).Name+"."+s.Sel.Name] {
			t.Errorf("%s: use the field of features.Sink instead of asserting %s", files.Position(s.Pos()), s.Sel.Name)
		}
	}
	for _, root := range []string{"cmd", "pipeline", "publish", "internal/sink/rehearse"} {
		err := filepath.WalkDir(root, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for node := range ast.Preorder(file) {
				switch node := node.(type) {
				case *ast.TypeAssertExpr:
					check(node.Type)
				case *ast.TypeSwitchStmt:
					for _, clause := range node.Body.List {
						for _, typ := range clause.(*ast.CaseClause).List {
							check(typ)
						}
					}
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestEveryFeatureIsResolved finds a field of features.Sink that features.Of would leave nil for every sink.
func TestEveryFeatureIsResolved(t *testing.T) {
	code := string(read(t, "internal/sink/features/features.go"))
	for field := range reflect.TypeFor[features.Sink]().Fields() {
		if line := "resolve(sink, &s." + field.Name + ")"; !field.Anonymous && field.Type.Kind() == reflect.Interface && !strings.Contains(code, line) {
			t.Errorf("add %s to features.Of", line)
		}
	}
}
