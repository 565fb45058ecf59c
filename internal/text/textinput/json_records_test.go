package textinput

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/transform"
)

func readRecords(path string, r io.Reader) (string, error) {
	lines, err := io.ReadAll(transform.NewReader(r, Records(path)))
	return string(lines), err
}

func TestRecords(t *testing.T) {
	const one = `{"n":1}` + "\n"
	long := strings.Repeat("x", 3*maxKeyBytes)
	for _, c := range []struct{ path, text, want string }{
		{"data", `{"data":[]}`, ""},
		{"data", "\ufeff{\r\n\"data\" : [ {\"n\":1} ] }\ufeff" + `{"data":[{"n":1}]}`, one + one},
		{"data", `{"m":{"data":[{}]},"l":[{"data":[{}]}],"s":"\"data\":[{}]\\","d\u0061ta":[{"n":1}],"data2":[{}]}`, one},
		{".a.b[]", `{"b":[{}],"a":{"a":{"b":[{}]},"b":[{"n":1}]},"c":{"b":[{}]}}`, one},
		{"odata.value", `{"odata":1,"odata.value":[{"n":1}]}`, one},
		{".", `[{"n":1}][] [{"n":1}]`, one + one},
		{"data", `{"` + long + `":1,"data":[{"s":"]` + long + `"}]}`, `{"s":"]` + long + "\"}\n"},
	} {
		for _, r := range []io.Reader{strings.NewReader(c.text), iotest.OneByteReader(strings.NewReader(c.text))} {
			if got, err := readRecords(c.path, r); err != nil || got != c.want {
				t.Errorf("%.80s: got %.80q, %v", c.text, got, err)
			}
		}
	}
}

func TestRecordsRejectsOtherDocuments(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                     "empty",
		`{"a":{"b":null}}`:        `has null at "a.b"`,
		`{"a":{"b":{"n":1}}}`:     "no array",
		`{"a":{"b":{"":[{}]}}}`:   "no array",
		`{"a":[{"b":[{}]}]}`:      "no array",
		`[{"n":1}]`:               "no array",
		`{"a":{"b":[]}}{}`:        "document 2 has no array",
		`{"a":{"b":[]}}<html>`:    "document 2 starts with '<'",
		`{"a":{"b":[1]}}`:         "expected an object",
		`{"a":{"b":[],"b":[{}]}}`: "twice",
	} {
		if _, err := readRecords("a.b", strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestRecordsRejectsEveryTruncation(t *testing.T) {
	const page = `{"total":2,"a":{"b":[{"n":1},{"s":"x"}]},"next":"p2"}`
	for n := 1; n < len(page); n++ {
		for _, text := range []string{page[:n], page + page[:n], page[:n] + page} {
			if _, err := readRecords("a.b", strings.NewReader(text)); err == nil {
				t.Errorf("accepted %s", text)
			}
		}
	}
}

func TestWrapperOf(t *testing.T) {
	for text, want := range map[string]string{
		`{"links":[{}],"a":{"orders":[ {},{}]}}`:          "{[{a.orders 2} {links 1}] false false}",
		`{"schema":{"fields":[{},{},{}]},"data":[{},{}]}`: "{[{data 2} {schema.fields 3}] false false}",
		`{"total":9,"orders":[{"note":"cut`:               "{[{orders 1}] false true}",
		`{"data":[{}]}{"data":[{}]}`:                      "{[{data 1}] false false}",
		`{"id":"req-7","data":[{}]}`:                      "{[{data 1}] false false}",
		`{"data":[]}`:                                     "{[{data 0}] false false}",
		`{"n":2,"data":[[1,2],[3,4]]}`:                    "{[] true false}",
		`{"a":{"0":1,"1":2},"b":{"0":3,"1":4}}`:           "{[] true false}",
		`{"items":[{}]}{"items":[{}]}`:                    "{[] false false}",
		`{"id":1,"data":[{}]}{"id":2}`:                    "{[] false false}",
		`{"data":[1,2]}`:                                  "{[] false false}",
		`[{"data":[{}]}]`:                                 "{[] false false}",
		`{"data":[,`:                                      "{[] false true}",
	} {
		if got := fmt.Sprint(WrapperOf([]byte(text), "json")); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
