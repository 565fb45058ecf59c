package manual

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const repository = "../../.."

// TestCitedPagesExist checks the pages that this package names, and those that comments mention. No
// other string may cite a page, since it would escape the check or lack the URL.
func TestCitedPagesExist(t *testing.T) {
	ownPage, mention := regexp.MustCompile(`(?:^"|docs/)([\w/.-]+\.(?:md|json))"$`), regexp.MustCompile(`\bdocs/([\w/-]+\.md)`)
	pages := 0
	eachToken(t, func(file string, kind token.Token, text string) {
		cited := mention.FindAllStringSubmatch(text, -1)
		if kind == token.STRING && filepath.Dir(file) == filepath.Join(repository, "internal", "message", "manual") {
			cited = ownPage.FindAllStringSubmatch(text, -1)
			pages += len(cited)
		} else if kind == token.STRING && cited != nil {
			t.Errorf("%s cites %s; use a constant of package manual", file, cited[0][0])
		}
		for _, m := range cited {
			if _, err := os.Stat(filepath.Join(repository, "docs", m[1])); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	})
	if pages == 0 {
		t.Error("found no page in package manual")
	}
}

// eachToken visits the tokens and comments of the repository's Go files, apart from tests.
func eachToken(t *testing.T, visit func(file string, kind token.Token, text string)) {
	err := filepath.WalkDir(repository, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return err
		}
		src, err := os.ReadFile(name)
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(name, -1, len(src)), src, nil, scanner.ScanComments)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			visit(name, kind, text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
