//go:build slim || integration || long

package harness

import "testing"

// MainSlim is Main, because whoever passes build tags has chosen the build to test.
func MainSlim(m *testing.M, programs map[string]func()) { Main(m, programs) }
