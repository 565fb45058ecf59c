package job_test

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

// The path is hashed into plan digests and sequence names, so it must stay unescaped.
func TestLiteralDirectoryKeepsPathAndOrigin(t *testing.T) {
	env := world{}.env("orders.yaml")
	env.Getwd = func() (string, error) { return "/home/v3[old]/x", nil }
	j, problems := decode(t, good(), at7(""), env)
	if problems != nil {
		t.Fatal(problems)
	}
	const want = "/home/v3[old]/x/in/*.csv"
	p := j.Plan
	if p.Source.Path != want || p.Origin != runstate.DigestOf([]byte(want)) || !slices.Equal(p.Source.Literal, []string{"/home/v3[old]"}) {
		t.Errorf("source %+v, origin %s", p.Source, p.Origin)
	}
	with, _ := p.Digest()
	p.Source.Literal = nil
	if without, err := p.Digest(); err != nil || with != without {
		t.Errorf("the digest is %s with the literal directory and %s without: %v", with, without, err)
	}
}
