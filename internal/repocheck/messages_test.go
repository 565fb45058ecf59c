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
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message"
)

// productCode calls visit for each syntax node of the product's own Go files.
func productCode(t *testing.T, visit func(at token.Position, node ast.Node)) {
	t.Helper()
	notProduct := regexp.MustCompile(`^(model|scripts)/|_test\.go$|/(e2e|testenv|[a-z0-9]*test)/`)
	files := token.NewFileSet()

	err := filepath.WalkDir(".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || notProduct.MatchString(filepath.ToSlash(name)) {
			return err
		}

		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			visit(files.Position(node.Pos()), node)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestMessagesAreValues finds the usual ways around packages message and cause.
func TestMessagesAreValues(t *testing.T) {
	plainWarning := regexp.MustCompile(`(?i)(log|logger)\.Warn(Context)?$`)
	search := regexp.MustCompile(`^strings\.(Contains|HasPrefix|HasSuffix|Cut|CutPrefix|CutSuffix|Index|LastIndex)$`)
	ownText := regexp.MustCompile(`(?i)(\.(Reason|Warning|Next|Cause|Fix|Remedy|Advice|Error)|^(hint|warning|remedy))$`)
	words := regexp.MustCompile(`^string\(cause\.|^".*[A-Za-z]{2}`)

	productCode(t, func(at token.Position, node ast.Node) {
		call, ok := node.(*ast.CallExpr)
		if !ok || len(call.Args) == 0 {
			return
		}

		name := types.ExprString(call.Fun)
		_, isLiteral := call.Args[0].(*ast.BasicLit)
		switch {
		case plainWarning.MatchString(name):
			t.Errorf("%s: log a warning with message.Warnf, so that it has a code", at)
		case isLiteral && (strings.HasSuffix(name, ".Because") || name == "cause.Cause"):
			t.Errorf("%s: declare the cause in package cause, so that it has a code", at)
		case search.MatchString(name) && ownText.MatchString(types.ExprString(call.Args[0])) && words.MatchString(types.ExprString(call.Args[1])):
			t.Errorf("%s: decide by a message's code, or by cause.Of, and not by its wording", at)
		}
	})
}

// TestWarningsHaveClasses keeps a warning from standing for a fault: its author must find a class for its code.
func TestWarningsHaveClasses(t *testing.T) {
	// These pass on a code that another place has chosen.
	relayed := []string{"message.Code(f.Kind)", "message.Code(g[0].Kind)", "w.Code"}

	used := map[string]token.Position{} // by quoted code
	constants := map[string]bool{}
	named := map[string]token.Position{}
	productCode(t, func(at token.Position, node ast.Node) {
		switch node := node.(type) {
		case *ast.ValueSpec:
			codeType := "message.Code"
			if filepath.Dir(at.Filename) == "internal/message" {
				codeType = "Code"
			}
			if node.Type != nil && types.ExprString(node.Type) == codeType && len(node.Values) == 1 {
				constants[node.Names[0].Name] = true
				used[types.ExprString(node.Values[0])] = at
			}
		case *ast.CallExpr:
			if name := types.ExprString(node.Fun); name != "message.Warnf" && name != "message.Notef" {
				return
			}
			if code := types.ExprString(node.Args[0]); strings.HasPrefix(code, `"`) {
				used[code] = at
			} else if !slices.Contains(relayed, code) {
				named[code[strings.LastIndex(code, ".")+1:]] = at
			}
		}
	})
	for name, at := range named {
		if !constants[name] {
			t.Errorf("%s: give the message a constant code", at)
		}
	}

	for _, class := range message.Classes() {
		for _, code := range class.Codes {
			quoted := strconv.Quote(string(code))
			if _, ok := used[quoted]; !ok {
				t.Errorf("%s is in two classes, or no message has it", code)
			}
			delete(used, quoted)
		}
	}
	for code, at := range used {
		t.Errorf("%s: %s has no class in message.Classes; if rows may be wrong or missing, refuse the run or add a finding", at, code)
	}
}
