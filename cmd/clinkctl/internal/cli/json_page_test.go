//go:build !slim

package cli

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/publish"
)

// A jsonTable is a table of fields in json.md, and the Go type that is encoded.
type jsonTable struct {
	heading string
	typ     reflect.Type
}

func (j jsonTable) link(text string) string {
	return fmt.Sprintf("[%s](#%s)", text, strings.ReplaceAll(strings.ToLower(j.heading), " ", "-"))
}

// jsonTables is in the order of the page.
var jsonTables = []jsonTable{
	{"Manifests", reflect.TypeFor[publish.Manifest]()},
	{"Events", reflect.TypeFor[telemetry.Event]()},
	{"Progress", reflect.TypeFor[ui.Progress]()},
	{"run and resume", reflect.TypeFor[report]()},
	{"Result", reflect.TypeFor[resultJSON]()},
	{"Verdict", reflect.TypeFor[health.Verdict]()},
	{"plan", reflect.TypeFor[planJSON]()},
	{"run --dry-run", reflect.TypeFor[dryRunJSON]()},
	{"status", reflect.TypeFor[status.Report]()},
	{"history", reflect.TypeFor[historyJSON]()},
	{"position", reflect.TypeFor[position.Report]()},
	{"load", reflect.TypeFor[loadJSON]()},
	{"doctor", reflect.TypeFor[doctorJSON]()},
	{"verify", reflect.TypeFor[verifyJSON]()},
	{"gc", reflect.TypeFor[gcJSON]()},
	{"forget", reflect.TypeFor[forgetJSON]()},
}

// jsonLeaves names the types that encode themselves, or whose fields another page describes.
var jsonLeaves = map[reflect.Type]string{
	reflect.TypeFor[time.Time]():       "time",
	reflect.TypeFor[json.RawMessage](): "any",
	reflect.TypeFor[message.List]():    "string[]",
	reflect.TypeFor[message.Message](): "[message](messages.md)",
	reflect.TypeFor[plan.Plan]():       "object",
}

const jsonTableHeader = "| Field | Type | Description |\n|---|---|---|\n"

// TestPagesListJSONFields checks that json.md describes exactly the fields that are encoded. The page is
// the source of its prose and descriptions; -update rewrites the tables' fields and types around them.
func TestPagesListJSONFields(t *testing.T) {
	const name = "../../../../docs/reference/json.md"
	old, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}

	w := jsonWalker{t: t, known: maps.Clone(jsonLeaves)}
	for _, table := range jsonTables {
		w.known[table.typ] = table.link(strings.ToLower(table.heading))
	}

	page := string(old)
	for _, w.table = range jsonTables {
		// The rows are those of the first table of fields after the heading.
		rows := `(?s)\n#+ ` + regexp.QuoteMeta(w.table.heading) + `\n.*?` + regexp.QuoteMeta(jsonTableHeader) + `((?:\|[^\n]*\n)*)`
		at := regexp.MustCompile(rows).FindStringSubmatchIndex(page)
		if at == nil {
			t.Fatalf("json.md has no table of fields under the heading %q", w.table.heading)
		}
		page = page[:at[2]] + w.rows(page[at[2]:at[3]]) + page[at[3]:]
	}

	if *update {
		if err := os.WriteFile(name, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if page != string(old) {
		t.Errorf("%s is stale; run go test ./cmd/clinkctl/internal/cli -run TestPages -update", name)
	}
}

// jsonWalker lists the fields of one table after another.
type jsonWalker struct {
	t     *testing.T
	table jsonTable
	known map[reflect.Type]string // what to print for a type whose fields are not to be listed, or not again
}

// rows returns a row for each field of the current table, with its description from the old rows.
func (w *jsonWalker) rows(old string) string {
	descriptions := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\|.*?\\|(.*)\\|$").FindAllStringSubmatch(old, -1) {
		descriptions[row[1]] = strings.TrimSpace(row[2])
	}

	var rows strings.Builder
	for _, f := range w.fields("", w.table.typ) {
		if descriptions[f.path] == "" {
			w.t.Errorf("json.md, %s: the field %s has no description; -update adds a row for it", w.table.heading, f.path)
		}
		fmt.Fprintf(&rows, "| `%s` | %s | %s |\n", f.path, f.typ, descriptions[f.path])
		delete(descriptions, f.path)
	}
	for _, path := range slices.Sorted(maps.Keys(descriptions)) {
		w.t.Errorf("json.md, %s: %s is described, but is not a field; -update removes its row", w.table.heading, path)
	}
	return rows.String()
}

type jsonField struct{ path, typ string }

// fields returns the fields that encoding/json writes for a struct, each followed by its nested fields.
func (w *jsonWalker) fields(prefix string, typ reflect.Type) (fields []jsonField) {
	visible := slices.DeleteFunc(reflect.VisibleFields(typ), func(f reflect.StructField) bool {
		return f.Anonymous || !f.IsExported() || f.Tag.Get("json") == "-"
	})
	for _, f := range visible {
		name := jsonName(f)
		isHidden := slices.ContainsFunc(visible, func(o reflect.StructField) bool {
			return jsonName(o) == name && len(o.Index) < len(f.Index)
		})
		if name == "" {
			w.t.Errorf("%s.%s has no name in its json tag", typ, f.Name)
		} else if !isHidden {
			text, nested := w.typeOf(prefix+name, f.Type)
			fields = append(append(fields, jsonField{prefix + name, text}), nested...)
		}
	}
	return fields
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// typeOf describes the type of the value at path, and returns the fields below it.
func (w *jsonWalker) typeOf(path string, typ reflect.Type) (string, []jsonField) {
	if text, ok := w.known[typ]; ok {
		return text, nil
	}

	zero := reflect.Zero(typ)
	switch kind := typ.Kind(); {
	case kind == reflect.Pointer:
		return w.typeOf(path, typ.Elem())
	case typ == reflect.TypeFor[resultList]():
		return w.typeOf(path, reflect.TypeFor[[]resultJSON]())
	case typ.Implements(reflect.TypeFor[json.Marshaler]()):
		w.t.Errorf("%s, the type of %s, encodes itself; add it to jsonLeaves", typ, path)
	case kind == reflect.String || typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "string", nil
	case kind == reflect.Bool:
		return "boolean", nil
	case zero.CanInt() || zero.CanUint():
		return "integer", nil
	case zero.CanFloat():
		return "number", nil
	case kind == reflect.Slice:
		text, nested := w.typeOf(path+"[]", typ.Elem())
		first, rest, _ := strings.Cut(text, " ")
		return strings.TrimSpace(first + "[] " + rest), nested
	case kind == reflect.Struct:
		w.known[typ] = "object like " + w.table.link("`"+strings.TrimSuffix(path, "[]")+"`")
		return "object", w.fields(path+".", typ)
	case kind == reflect.Map:
		return "object", nil
	}
	return "any", nil
}
