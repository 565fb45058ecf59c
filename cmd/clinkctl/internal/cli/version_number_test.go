package cli

import (
	"os"
	"regexp"
	"testing"
)

func TestVersionIsTheChangelogs(t *testing.T) {
	changelog, err := os.ReadFile("../../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	number := "v" + string(regexp.MustCompile(`\n## (\d\S+)`).FindSubmatch(changelog)[1])
	for recorded, want := range map[string]string{
		"(devel)": number,
		"v1.2.3":  "v1.2.3",
		"v0.0.0-20261230052700-0f8e3e86654c+dirty": number + "+20261230052700-0f8e3e86654c.dirty",
	} {
		if got := versionOf(recorded); got != want {
			t.Errorf("%s: got %s, want %s", recorded, got, want)
		}
	}
}
