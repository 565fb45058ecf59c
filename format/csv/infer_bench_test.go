package csv

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// BenchmarkSample infers the types of 40 columns that stay strings.
func BenchmarkSample(b *testing.B) {
	for _, column := range []struct {
		name  string
		value func(*rand.Rand) string
	}{
		{"words", func(r *rand.Rand) string { return words(r, 20) }},
		{"codes", func(r *rand.Rand) string { return fmt.Sprintf("%08x", r.Uint32()) }},
		{"grouped", func(r *rand.Rand) string { return fmt.Sprintf(`"%d,%03d.50"`, 1+r.IntN(99), r.IntN(1000)) }},
		{"amounts", func(r *rand.Rand) string { return fmt.Sprintf("$%d.50", r.IntN(1000)) }},
		{"dates", func(r *rand.Rand) string { return fmt.Sprintf("%d/%d/09", 1+r.IntN(12), 1+r.IntN(28)) }},
	} {
		b.Run(column.name, func(b *testing.B) {
			random := rand.New(rand.NewPCG(1, 2))
			var file strings.Builder
			for range 20_000 {
				for range 39 {
					file.WriteString(column.value(random) + ",")
				}
				file.WriteString(column.value(random) + "\n")
			}

			f := mustNew(b, options{"header": false})
			chunk := make([]byte, file.Len(), file.Len()+block)
			b.SetBytes(int64(len(chunk)))
			for b.Loop() {
				copy(chunk, file.String())
				sampler := f.NewSampler()
				if err := sampler.AddHead(nil); err != nil {
					b.Fatal(err)
				}
				if err := sampler.Sample(chunk, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
