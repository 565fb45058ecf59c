package shell

import (
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestShellReadsTheValues(t *testing.T) {
	pieces := []string{"a", " ", "'", `"`, `\`, "$", "$'", "\n", "\x01", "\xff", "é", "\u2028", "--state", `\x41`, "%s"}
	random := rand.New(rand.NewPCG(1, 2))
	var words Words
	for range 2000 {
		value := ""
		for range random.IntN(5) {
			value += pieces[random.IntN(len(pieces))]
		}
		words = words.With("%s --key=%s '...'", value, value)
	}

	shell := exec.Command("bash")
	shell.Stdin = strings.NewReader(`printf '%s\0' ` + words.String())
	out, err := shell.Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words.Values()) {
		t.Errorf("bash has read other arguments: %v", err)
	}
}

func TestWordsTakeTheirPlace(t *testing.T) {
	got := Format("clinkctl run %s %s --yes", Each("--owns %s", []string{"a b", "c"}), Words(nil)).In("/my dir")
	if want := "cd '/my dir' && clinkctl run --owns 'a b' --owns c --yes"; got.String() != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
