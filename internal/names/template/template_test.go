package template

import "testing"

func TestExpandKeyInPath(t *testing.T) {
	for _, c := range []struct{ text, key, want string }{
		{"{key:%Y}/{key:%m}/{key}/{run}", "eu-20261130", "2026/11/eu-20261130/{run}"},
		{"{key:%H}", "2026/11/30/06", "06"},
		{"{key}", "2026/11/30", ""},
		{"{key}", "..", ""},
		{"{key:%Y}", "7", ""},
		{"{key:%D}", "2026-11-30", ""},
		{"{key:%J}", "2026-11-30", ""},
	} {
		if got, ok := ExpandKeyInPath(c.text, c.key); got != c.want || ok != (c.want != "") {
			t.Errorf("%s with %s: got %q, %v; want %q", c.text, c.key, got, ok, c.want)
		}
	}
}

func TestSharedByKeys(t *testing.T) {
	for text, want := range map[string]bool{"{key}": false, "{key:%Y}/{key:%j}": false, "{key:%Y-%m}": true} {
		for _, key := range []string{"2026-11-01", "2026-11-30"} {
			if SharedByKeys(text, key) != want {
				t.Errorf("%s with %s: want %v", text, key, want)
			}
		}
	}
}

func TestUnexpanded(t *testing.T) {
	for _, c := range []struct {
		in         Context
		text, want string
	}{
		{InPath, "s3://b/{key:%Y}/a%20b%F0/{run}", ""},
		{InPath, "{key}/dt={date-1}/", "{date-1}"},
		{InPath, "{date-1:%Y}", "{date-1:%Y}"},
		{InPath, "{date:YYYYMMDD}", "{date:YYYYMMDD}"},
		{InPath, "a/{{key}}", "{{key}}"},
		{InPath, "a/${key}", "${key}"},
		{InPath, "a/dt=$day", "$day"},
		{InPath, "a/%DATE%", "%DATE%"},
		{InName, "t_{date}", "{date}"},
		{InName, "`date +%F`", "`date +%F`"},
		{InName, "Company$Customer", ""},
		{InValue, "d = '{{ ds }}'", "{{ ds }}"},
		{InValue, "`date` = strftime(d, '%Y') AND j = '{key: 1}' AND p = '$.a'", ""},
		{InCommand, "get $(date +%F) $DAY | awk '{ key }'", ""},
	} {
		if got := Unexpanded(c.text, c.in); got != c.want {
			t.Errorf("%s: got %q, want %q", c.text, got, c.want)
		}
	}
}
