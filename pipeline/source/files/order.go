package files

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

var digitRun = regexp.MustCompile(`[0-9]+`)

// sortNumbered reorders the splits of files whose paths differ only in numbers, so that part-9 precedes
// part-11. Other files keep their places, and so do those that the job has listed in an order of its own.
func sortNumbered(splits []runstate.Split) {
	places := map[string][]int{} // by the path without its numbers
	for i, split := range splits {
		pattern := digitRun.ReplaceAllString(split.Part, "0")
		places[pattern] = append(places[pattern], i)
	}

	for _, indexes := range places {
		var series []runstate.Split
		for _, i := range indexes {
			series = append(series, splits[i])
		}
		if !slices.IsSortedFunc(series, func(a, b runstate.Split) int { return cmp.Compare(a.Part, b.Part) }) {
			continue
		}

		slices.SortStableFunc(series, func(a, b runstate.Split) int {
			return slices.CompareFunc(digitRun.FindAllString(a.Part, -1), digitRun.FindAllString(b.Part, -1), compareNumbers)
		})
		for n, i := range indexes {
			splits[i] = series[n]
		}
	}
}

// compareNumbers compares two strings of decimal digits, of any length, by their values.
func compareNumbers(a, b string) int {
	a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}
