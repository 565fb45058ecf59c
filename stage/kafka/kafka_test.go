package kafka

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

func TestExpandNormalizesURL(t *testing.T) {
	for url, want := range map[string]string{
		"kafka://a/t":                   "kafka://a:9092/t",
		"kafka://a:1,[::1],b:2/t.x-y_/": "kafka://a:1,[::1]:9092,b:2/t.x-y_",
		"kafka://u%40x:se@c:%2Fret@a/t": "kafka://u%40x@a:9092/t",
	} {
		if at, err := expand(url, map[string]any{"mode": "append"}, 0); err != nil || at.To != want || len(at.Reach)+len(at.Shape) > 0 {
			t.Errorf("%s: got %+v, %v; want %s", url, at, err, want)
		}
	}
}

func TestExpandRejectsWithoutQuotingSecrets(t *testing.T) {
	type given = map[string]any
	for _, c := range []struct {
		url     string
		options given
		want    string
	}{
		{"u:secret@a", nil, "invalid Kafka URL"},
		{"u:secret/x@a/t", nil, "percent-encode"},
		{"u:secret%@a/t", nil, "percent-encode"},
		{"a/t?password=secret", nil, "without a query"},
		{"a:70000/t", nil, "invalid Kafka URL"},
		{"a,/t", nil, "invalid Kafka URL"},
		{"a/t t", nil, "topic name"},
		{"a/_clinkctl", nil, "must differ"},
		{"u@a/t", given{"password": "secret"}, "env:NAME"},
		{"u@a/t", given{"password": []any{"secret"}}, "env:NAME"},
		{"a/t", given{"sasl": "plain"}, "requires a user"},
		{"a/t", given{"mode": "replace"}, "use append"},
		{"a/t", given{"table": "x"}, "names the topic"},
		{"a/t", given{"tombstones": true}, "needs a key"},
		{"a/t", given{"tls": false, "ca_file": "ca.pem"}, "is false"},
		{"a/t", given{"transaction_timeout": "1ms"}, "from 1s"},
	} {
		_, err := expand("kafka://"+c.url, c.options, 0)
		text := strings.ReplaceAll(fmt.Sprint(err), "literal secret", "")
		if !strings.Contains(text, c.want) || strings.Contains(text, "secret") {
			t.Errorf("%s %v: got %v, want %q", c.url, c.options, err, c.want)
		}
	}
}

func TestCapabilitiesOfZeroPlace(t *testing.T) {
	if c := Backend(nil).Capabilities(stage.Place{}); !c.Ordered || !c.Spools || c.Lines {
		t.Errorf("got %+v", c)
	}
}

func TestPlainNeedsTLSOrAnExplicitChoice(t *testing.T) {
	for want, s := range map[string]settings{
		"[SCRAM-SHA-512 SCRAM-SHA-256]":       {},
		"[SCRAM-SHA-512 SCRAM-SHA-256 PLAIN]": {tls: true},
		"[PLAIN]":                             {sasl: "plain"},
	} {
		mechanisms, err := (&cluster{settings: s, address: address{user: "u", password: "p"}}).mechanisms()
		var names []string
		for _, m := range mechanisms {
			names = append(names, m.Name())
		}
		if fmt.Sprint(names) != want {
			t.Errorf("got %v, %v; want %s", names, err, want)
		}
	}
}

func TestRawLines(t *testing.T) {
	l, err := newLayout(defaults(), topic{maxBytes: 1000}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for text, values := range map[string][]string{
		"a\r\n\n\"b\n":               {"a", "", `"b`},
		"{}\n \r\n\n{\"\\\"\": 1}\n": {"{}", `{"\"": 1}`},
	} {
		var want spool.Buffer
		for _, v := range values {
			want.Add(append(appendNull(nil), v...))
		}
		p := newPart(l)
		if err := p.Encode(&columnar.Batch{Rows: len(values), Data: []byte(text)}); err != nil || string(p.out.Data) != string(want.Data) {
			t.Errorf("%q: got %q, %v", text, p.out.Data, err)
		}
	}
	// The empty record must not make up for the extra line.
	err = newPart(l).Encode(&columnar.Batch{Rows: 3, Data: []byte("a\n\"b\nc\"\n\n")})
	if e, ok := errors.AsType[*format.DataError](err); !ok || e.Row != 2 {
		t.Errorf("multiline CSV record: got %v, want an error in row 2", err)
	}
}
