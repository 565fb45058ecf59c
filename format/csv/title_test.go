package csv

import (
	"strings"
	"testing"
)

func TestSingleColumnWithNullHasNoTitle(t *testing.T) {
	for _, text := range []string{
		"genres\nDrama\n\nA|B\nC|D\nE|F\n",
		"genres\n\nA;B\nC;D\nDrama\n",
		"note\n\"a, b\"\n\nlate; call first\n",
	} {
		if got := detect(t, nil, text); len(got.Options) > 0 {
			t.Errorf("%q: detected %q", text, got.Options)
		}
	}
}

func TestAmbiguousDetectionWarns(t *testing.T) {
	for text, want := range map[string]string{
		"name,,\nbob,x,y\nal,1,2\n":                  `1 line as a title above the header "bob,x,y"`,
		"k,v\na,1\nb,2\n\nid,name,n\n1,a,2\n2,b,3\n": `4 lines as a title above the header "id,name,n"`,
		"# of items,name\nunknown,a\n1,b\n2,c\n":     `above the header "unknown,a"`,
		"Cities\n\nland;city\nNO;Oslo\n":             `above the header "land;city"`,
		"Cities\nEurope\n\nn;city\n1;Oslo\n":         `above the header "n;city"`,
	} {
		if got := findings(detect(t, nil, text)); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	if got := detect(t, nil, "# exported\nn,city\n1,Oslo\n"); got.Options["skip"] != "1" || len(got.Warnings) > 0 {
		t.Errorf("plain comment: got %v", got)
	}
}
