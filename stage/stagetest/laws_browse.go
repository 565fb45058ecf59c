package stagetest

import (
	"slices"

	"github.com/clinkctl/clinkctl/stage"
)

var browseLaws = []law{{name: "subdirectories are listed one level at a time", check: subdirectories}}

func subdirectories(k *kit) {
	browser := k.Open().(stage.Directory)
	for _, name := range []string{"dt=1/a.csv", "dt=1/h=2/a.csv", "dt=a b/deep/a.csv", "dt=file", "other/a.csv"} {
		k.Plant(name, []byte("x"))
	}
	for _, test := range []struct {
		dir, prefix string
		want        []string
	}{
		{"", "", []string{"dt=1", "dt=a b", "other"}},
		{"", "dt=", []string{"dt=1", "dt=a b"}},
		{"dt=1", "", []string{"h=2"}},
		{"dt=a b", "d", []string{"deep"}},
		{"absent", "", nil},
		{"dt=file", "", nil},
	} {
		got, err := browser.Subdirectories(k.Context(), test.dir, test.prefix)
		k.must(err)
		got = slices.DeleteFunc(got, func(name string) bool { return name == stage.Hidden })
		slices.Sort(got)
		if !slices.Equal(got, test.want) {
			k.Errorf("in %q with prefix %q: got %q, want %q", test.dir, test.prefix, got, test.want)
		}
	}
}
