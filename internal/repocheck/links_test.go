package repocheck

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan    = regexp.MustCompile("`[^`\n]*`")
	localLink   = regexp.MustCompile(`\]\(([^):#]*)(?:#([^)]*))?\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// link is a relative link. Both paths are relative to the repository's root.
type link struct{ page, target, anchor string }

// TestLinks checks that every relative link in the documentation leads to a file and heading.
func TestLinks(t *testing.T) {
	for _, l := range links(t) {
		if _, err := os.Stat(l.target); err != nil {
			t.Errorf("%s: %v", l.page, err)
		} else if l.anchor != "" && !slices.Contains(anchors(prose(t, l.target)), l.anchor) {
			t.Errorf("%s: %s has no heading #%s", l.page, l.target, l.anchor)
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	all := links(t)
	for _, page := range pages(t) {
		listed := slices.ContainsFunc(all, func(l link) bool { return l.page == index && l.target == page })
		hasMoved := strings.HasPrefix(prose(t, page), "# Moved\n")
		if strings.HasPrefix(page, "docs/") && page != index && !listed && !hasMoved {
			t.Errorf("%s does not link to %s", index, page)
		}
	}
}

// TestPackagedLinks checks that the release archive and packages hold every page and link target.
func TestPackagedLinks(t *testing.T) {
	var release struct {
		Archives []struct{ Files []struct{ Src string } }
		Nfpms    []struct{ Contents []struct{ Dst string } }
	}
	if err := yaml.Unmarshal(read(t, ".goreleaser.yaml"), &release); err != nil {
		t.Fatal(err)
	}
	contents := map[string][]string{} // files and whole directories
	for _, f := range release.Archives[0].Files {
		contents["archive"] = append(contents["archive"], f.Src)
	}
	for _, f := range release.Nfpms[0].Contents {
		contents["package"] = append(contents["package"], strings.TrimPrefix(f.Dst, "/usr/share/doc/clinkctl/"))
	}
	for _, l := range links(t) {
		for kind, names := range contents {
			if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(l.target+"/", name+"/") }) {
				t.Errorf("%s links to %s, which the %s lacks", l.page, l.target, kind)
			}
		}
	}
}

// pages returns the Markdown files in the root directory and under docs/.
func pages(t *testing.T) []string {
	t.Helper()
	root := os.DirFS(".")
	found, err := fs.Glob(root, "*.md")
	err = errors.Join(err, fs.WalkDir(root, "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" {
			found = append(found, name)
		}
		return err
	}))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func links(t *testing.T) (all []link) {
	t.Helper()
	for _, page := range pages(t) {
		for _, m := range localLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(prose(t, page), ""), -1) {
			target := page
			if m[1] != "" {
				target = path.Join(path.Dir(page), m[1])
			}
			all = append(all, link{page, target, m[2]})
		}
	}
	if len(all) == 0 {
		t.Fatal("no links found")
	}
	return all
}

// prose returns a page without its code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

// anchors returns the IDs that GitHub gives to a page's headings.
func anchors(text string) (ids []string) {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		ids = append(ids, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return ids
}
