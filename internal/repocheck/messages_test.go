package repocheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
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

// TestMessageCodesStay keeps the codes of warnings, which scripts rely on. A release adds the new ones to the list.
func TestMessageCodesStay(t *testing.T) {
	literals := map[string]bool{}
	productCode(t, func(_ token.Position, node ast.Node) {
		if literal, ok := node.(*ast.BasicLit); ok {
			literals[literal.Value] = true
		}
	})

	for code := range strings.FieldsSeq(string(read(t, "internal/repocheck/testdata/message-codes.txt"))) {
		if !literals[`"`+code+`"`] {
			t.Errorf("no message has the code %s any more", code)
		}
	}
}
