package config

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// messageBuilder matches the functions and fields that take the text of an error or a warning.
var messageBuilder = regexp.MustCompile(`^(\w*Errorf|New|Textf|Plain|Failf?|Refusef?|Try|[Ww]arn|problem|Reason|Advice)$`)

// TestMessagesPassKeysAsSettings finds errors and warnings that would show a job key to a user of
// flags. It looks only for compound keys, because the others are also ordinary words.
func TestMessagesPassKeysAsSettings(t *testing.T) {
	flagOf := map[string]string{}
	for _, o := range JobOptions() {
		_, last := SplitPath(o.Path)
		flagOf[o.Path] = "--" + o.Name()
		flagOf[last] = "--" + o.Name()
	}
	compound := regexp.MustCompile(`\w+([_.]\w+)+:?`) // with a colon, it is a location or YAML
	files := token.NewFileSet()
	check := func(node ast.Node, parents []ast.Node) bool {
		text, ok := node.(*ast.BasicLit)
		if !ok || !strings.Contains(text.Value, " ") || !messageBuilder.MatchString(receiverOf(parents)) {
			return true
		}
		for _, key := range compound.FindAllString(text.Value, -1) {
			flag, isKey := flagOf[key]
			suitsEveryone := strings.Contains(text.Value, flag) || strings.Contains(text.Value, "job file")
			if isKey && !suitsEveryone {
				t.Errorf("%s: pass %s as an argument from package advice", files.Position(text.Pos()), key)
			}
		}
		return true
	}
	for _, root := range []string{"cmd", "format", "internal", "pipeline", "publish", "stage"} {
		err := filepath.WalkDir(filepath.Join("../../../..", root), func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.PreorderStack(file, nil, check)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// receiverOf returns the name of the innermost function or field that an expression is passed to.
func receiverOf(parents []ast.Node) string {
	switch parent := parents[len(parents)-1].(type) {
	case *ast.BinaryExpr, *ast.CompositeLit:
		return receiverOf(parents[:len(parents)-1])
	case *ast.CallExpr:
		if selector, ok := parent.Fun.(*ast.SelectorExpr); ok {
			return selector.Sel.Name
		}
	case *ast.KeyValueExpr:
		if field, ok := parent.Key.(*ast.Ident); ok {
			return field.Name
		}
	}
	return ""
}
