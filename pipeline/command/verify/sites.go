package verify

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// verifySites verifies every site. The SQL tables of an export of many tables come last, and are
// interleaved so that their requests can be batched.
func (v *verifier) verifySites(ctx context.Context) {
	verify := func(ctx context.Context, s *history.Site) {
		if s.Err == nil {
			s.Err = v.verifySite(ctx, s)
		}
		if s.Err != nil {
			v.report(foundUnverifiable, s, "", "", "%v", s.Err)
		}
	}

	var tables []*history.Site
	addresses := map[string]bool{}
	for _, s := range v.Sites {
		isSQLMember := s.Under != "" && s.Records != nil && s.Data != nil && s.Data.FileLocator == nil
		if isSQLMember {
			tables = append(tables, s)
			addresses[s.At.To] = true
		} else {
			verify(ctx, s)
		}
	}

	earlier := len(v.Problems)
	v.interleaved = addresses
	batch.Each(ctx, len(tables), 1, func(ctx context.Context, i int) { verify(ctx, tables[i]) })
	slices.SortStableFunc(v.Problems[earlier:], func(a, b Finding) int { return cmp.Compare(a.To, b.To) })
}

// problemsOf returns the problems from an index on, except those that other sites have found meanwhile.
func (v *verifier) problemsOf(s *history.Site, from int) []Finding {
	return slices.DeleteFunc(slices.Clone(v.Problems[from:]), func(f Finding) bool {
		return f.To != s.At.To && v.interleaved[f.To]
	})
}
