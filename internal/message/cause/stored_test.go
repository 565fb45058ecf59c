package cause

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	for reason, want := range map[string]Cause{
		"the command was stopped":                                                                       Stopped,
		"the command was stopped: --timeout expired":                                                    Stopped,
		"source: table a: a privilege is missing (SQLSTATE 42501)":                                      Privilege,
		"destination s3://b/x: the server answered with HTTP status 503":                                httpStatus,
		"table connection refused: authentication failed":                                               Authentication,
		"a.csv:3: column x: invalid data":                                                               InvalidData,
		"row 3: invalid data: a column has the date 0000-00-00":                                         ZeroDates,
		"source: the command failed: exit status 3":                                                     CommandFailed,
		"its mirror belongs to job shop":                                                                foreignMirror,
		"starts a field longer than 1024 bytes":                                                         FieldTooLong,
		"source: the environment variable is not set; set it, and write its":                            unsetVariable,
		"the source has changed since this key was exported, and the changes were not exported (a.csv)": ChangedSource,
		"state: read-only file system":                                                                  "",
		"":                                                                                              "",
	} {
		if got := Of(reason); got != want {
			t.Errorf("Of(%q) = %q, want %q", reason, got, want)
		}
	}
}

// TestManualPinsCauses keeps the stored texts and their codes from changing. Add a new cause to the
// manual's table by hand.
func TestManualPinsCauses(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/messages.md")
	if err != nil {
		t.Fatal(err)
	}

	listed := map[Cause]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z_]+)` \\| (`.*`) \\|$").FindAllStringSubmatch(string(page), -1) {
		for text := range strings.SplitSeq(row[2], "<br>") {
			c := Of("source: " + strings.Trim(text, "`"))
			if c.Code() != Code(row[1]) {
				t.Errorf("%s has the code %s, but scripts expect %s", text, c.Code(), row[1])
			}
			listed[c] = true
		}
	}

	for _, c := range declaredCauses(t) {
		isReasonOfData := slices.Contains([]Cause{UndeclaredKey, FieldTooLong, LostSpelling}, c) // a result never has these
		if c.Code() == Other || !listed[c] && !isReasonOfData {
			t.Errorf("%q needs an entry in codes, and in the manual", c)
		}
	}
}

// declaredCauses returns the package's constants of type Cause.
func declaredCauses(t *testing.T) (causes []Cause) {
	for _, name := range []string{"cause.go", "stored.go"} {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}

		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok {
				continue
			}
			if typ, ok := spec.Type.(*ast.Ident); ok && typ.Name == "Cause" {
				text, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
				causes = append(causes, Cause(text))
			}
		}
	}

	if len(causes) < 100 {
		t.Fatalf("found only %d causes", len(causes))
	}
	return causes
}

func TestWithoutRerunAdvice(t *testing.T) {
	const stored = "connection reset; this source cannot be resumed, so the run was aborted and nothing was published; run the export again"
	if got := WithoutRerunAdvice(stored); got != "connection reset" || !strings.HasSuffix(stored, RerunAdvice) {
		t.Errorf("got %q", got)
	}
}
