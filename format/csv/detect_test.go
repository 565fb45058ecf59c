package csv

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

func detect(t *testing.T, given options, text string, columns ...string) textinput.Dialect {
	return mustNew(t, given).Detect(textinput.Sample{Start: []byte(text), End: []byte(text), Whole: true, Columns: columns})
}

func TestDetect(t *testing.T) {
	for name, c := range map[string]struct {
		text, columns string
		given         options
		want, warning string
	}{
		"clean":             {text: "n,city\n1,Oslo;Bergen\n"},
		"semicolons":        {text: "n;city\n1;Oslo, Norway\n", want: "delimiter:;"},
		"quoted semicolons": {text: "\"n\";\"city\"\r\n\"1\";\"Oslo\"", want: "delimiter:;"},
		"tabs":              {text: "n\tcity, land\n1\tOslo\n", want: "delimiter:\t"},
		"pipes":             {text: "n|city\n", want: "delimiter:|"},
		"two delimiters":    {text: "a,b;c\nx,y;z\n", warning: "could be the delimiter"},
		"wrong delimiter":   {text: "n,city\n1,Oslo\n", given: options{"delimiter": "tab"}, warning: `{delimiter: ","}`},
		"no header":         {text: "1;Oslo\n2;Rome\n", given: options{"header": false}, want: "delimiter:;"},
		"one named field":   {text: "a;b\nc;d\n", given: options{"header": false}, columns: "tags"},
		"sep line":          {text: "\ufeffsep=^\r\nn^city\r\n", want: "delimiter:^ skip:1"},
		"single quotes":     {text: "'n','city'\n1,'Oslo, Norway'\n", want: "quote:'"},
		"backslashes":       {text: "n,s\n1,\"a \\\"b\\\"\"\n", want: `escape:\`},
		"Windows path":      {text: "n,s\n1,\"C:\\tmp\\\"\n"},

		"title":              {text: "Cities\nn,city\n1,Oslo\n", want: "skip:1", warning: "as a title"},
		"padded title":       {text: "Cities,\n,\nland,city\nNO,Oslo\n", want: "skip:2", warning: "as a title"},
		"title with a comma": {text: "Cities, 2026\n\nn;city\n1;Oslo\n", want: "delimiter:; skip:2", warning: "as a title"},
		"metadata":           {text: "Report:,Cities,\nPages:,1,\n,,\nn,city,land\n1,Oslo,NO\n", want: "skip:3", warning: "as a title"},
		"comments":           {text: "# a \"note\"\n# a, b, c\nland,city\nNO,Oslo\n", want: "skip:2", warning: "as a title"},
		"wide comment":       {text: "# cities, all\nn,city\n1,Oslo\n", want: "skip:1", warning: "as a title"},
		"declared header":    {text: "Cities\nLand,City\nNO,Oslo\n", columns: "land city", want: "skip:1"},
		"unconfirmed title":  {text: "Cities,,\na,b,c\nx,y,z\n", warning: "skip: 1"},
		"skip is set":        {text: "Cities\nn,city\n1,Oslo\n", given: options{"skip": 0}},
		"hash in the header": {text: "#,city\nx,Oslo\n2,Rome\n"},
		"pandas index":       {text: ",v\na,none\nb,2\n"},
		"single column":      {text: "tags\na;b\nc;d\n"},
		"short header":       {text: "a,b\nx,y,z\n1,2,3\n", warning: "{skip: 1}"},
		"data, then a gap":   {text: "a,b,\nx,y,\n\nu,v,w\np,q,r\n"},

		"decimal comma":     {text: "n;v\n1;2,5\n2;1,250\n", want: "decimal:, delimiter:;"},
		"maybe thousands":   {text: "n;v\n1;1,250\n", want: "delimiter:;"},
		"lists and points":  {text: "l;v\n1,2;2.5\n", want: "delimiter:;"},
		"spaces":            {text: "n, city\n1, Oslo\n", want: "trim:true"},
		"line of spaces":    {text: "n,city\n  \n1,Oslo\n", want: "empty_rows:skip", warning: "blank rows"},
		"NULLs sorted last": {text: "a,b,c\n1,,\n,2,3\n,,\n,,\n", warning: "empty_rows: skip"},
		"row of NULLs":      {text: "n,city\n1,Oslo\n,\n", warning: "empty_rows: skip"},
		"blank rows":        {text: "n,city,km\r\n1,Oslo,\r\n,,\r\n,,\r\n", want: "empty_rows:skip", warning: "empty_rows: keep"},
	} {
		got := detect(t, c.given, c.text, strings.Fields(c.columns)...)
		warnings := findings(got)
		if fmt.Sprint(got.Options) != "map["+c.want+"]" || !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
			t.Errorf("%s: got %v, want %q and warning %q", name, got, c.want, c.warning)
		}
	}
}

// Whatever the records hold, a plain header is never skipped, and any text gives valid options.
func TestDetectOnRandomText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{",", ",", ";", "\t", "\n", "\n", "\n", "\r\n", `"`, "'", `\`, "#", "a", "b", "1", " ", "sep="}
	for range 3000 {
		var text string
		for range random.IntN(30) {
			text += pieces[random.IntN(len(pieces))]
		}
		if got := detect(t, nil, "id,name\n1,x\n"+text); got.Options["skip"]+got.Options["delimiter"] != "" {
			t.Errorf("%q: %q", text, got.Options)
		}
		detected := options{}
		for name, value := range detect(t, nil, text).Options {
			detected[name] = value
		}
		if _, err := New(detected); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// findings returns the refusal and the warnings of a detection.
func findings(d textinput.Dialect) (joined string) {
	texts := d.Warnings
	if d.Refusal != nil {
		texts = append([]advice.Text{d.Refusal.Problem}, texts...)
	}
	for _, text := range texts {
		joined += text.String() + "\n"
	}
	return joined
}
