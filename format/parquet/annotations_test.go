package parquet

import (
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

func openTestdata(t *testing.T, name string) format.TableFile {
	t.Helper()
	file, err := os.ReadFile("testdata/" + name + ".parquet")
	if err != nil {
		t.Fatal(err)
	}
	return tableOf(t, nil, file)
}

func TestDroppedAnnotationsWarn(t *testing.T) {
	for name, want := range map[string]string{
		"annotated/geometry": "GEOMETRY", "annotated/duration": "Arrow duration in milliseconds", "files/others": "FLOAT16", "files/map": "",
	} {
		got := ""
		for _, c := range openTestdata(t, name).Columns() {
			if c.Sample != nil {
				got += c.Sample.Warning.String()
			}
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got warning %q, want %q", name, got, want)
		}
	}
}

func TestMetadataKeyWithoutValue(t *testing.T) {
	table := openTestdata(t, "annotated/key-without-value")
	rows, _, err := rowsOf(table, &columnar.Schema{Columns: table.Columns()}, 0, 2, 2, false)
	if got := strings.Join(rows, " "); err != nil || got != `"1" "2"` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestInt96AsNanoseconds(t *testing.T) {
	raw := values{data: append(int96(1, julianEpoch+1), int96(0, 0)...)}
	got := values{}
	refused := refusals{}
	raw.Str = []columnar.Span{{Len: 12}, {Off: 12, Len: 12}}
	int96Nanos(&raw, &got, &refused)
	if got.I64[0] != 86_400_000_000_001 || len(refused.list) != 1 || refused.list[0].value != 1 {
		t.Errorf("got %v, rejected %v", got.I64, refused.list)
	}
}
