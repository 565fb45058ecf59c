//go:build !slim

package production

import (
	"fmt"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/stage"
)

func TestPlaceholdersMatchTheOptionalBackends(t *testing.T) {
	var optional, omitted wiring.Wiring
	addOptional(&optional)
	omitOptional(&omitted)
	describe := func(b stage.Backend) string {
		return fmt.Sprint(b.Name, " ", b.Scheme, b.Aliases, b.Namespaces, slices.Sorted(slices.Values(b.SinkKeys)), b.Capabilities != nil, b.Store != nil, b.State != nil)
	}
	var got, want []string
	for _, b := range Wiring().Backends {
		if slices.ContainsFunc(optional.Backends, func(o stage.Backend) bool { return o.Name == b.Name }) {
			want = append(want, describe(b))
		}
	}
	for _, b := range omitted.Backends {
		got = append(got, describe(b))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
