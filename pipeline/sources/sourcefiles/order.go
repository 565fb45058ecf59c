package sourcefiles

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var digitRun = regexp.MustCompile(`[0-9]+`)

// SortNumbered reorders the items whose paths differ only in numbers, so that part-9 precedes part-11.
// Other items keep their places, and so do those that the job has listed in an order of its own.
func SortNumbered[T any](items []T, pathOf func(T) string) {
	places := map[string][]int{} // by the path without its numbers
	for i, item := range items {
		pattern := digitRun.ReplaceAllString(pathOf(item), "0")
		places[pattern] = append(places[pattern], i)
	}

	for _, indexes := range places {
		var series []T
		for _, i := range indexes {
			series = append(series, items[i])
		}
		if !slices.IsSortedFunc(series, func(a, b T) int { return cmp.Compare(pathOf(a), pathOf(b)) }) {
			continue
		}

		slices.SortStableFunc(series, func(a, b T) int {
			return slices.CompareFunc(digitRun.FindAllString(pathOf(a), -1), digitRun.FindAllString(pathOf(b), -1), compareNumbers)
		})
		for n, i := range indexes {
			items[i] = series[n]
		}
	}
}

// compareNumbers compares two strings of decimal digits, of any length, by their values.
func compareNumbers(a, b string) int {
	a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}
