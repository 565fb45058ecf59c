package bycause

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// keys returns a key for each of n tables. In text, @ stands for the table, and # for its number.
func keys(n int, kind, text string) (all []Key) {
	for i := range n {
		name := fmt.Sprint("t", i)
		all = append(all, Key{"shop." + name, kind, strings.NewReplacer("@", name, "#", fmt.Sprint(i)).Replace(text)})
	}
	return all
}

func TestGroup(t *testing.T) {
	for name, c := range map[string]struct {
		keys  []Key
		sizes []int
	}{
		"few tables":           {keys(3, "a", "gone"), []int{1, 1, 1}},
		"their own names":      {keys(300, "a", `shop.@: ALTER TABLE "copy"."@" DROP @_key, not t10x`), []int{300}},
		"a rare cause":         {slices.Concat(keys(300, "a", "gone"), keys(1, "a", "locked")), []int{300, 1}},
		"a text for each":      {slices.Concat(keys(300, "a", "column c#"), keys(2, "a", "locked")), []int{300, 2}},
		"kinds are kept apart": {slices.Concat(keys(20, "a", "column c#"), keys(1, "b", "column c#")), []int{20, 1}},
		"no table":             {append(keys(9, "a", "gone"), Key{"", "a", "gone"}, Key{"", "a", "gone"}), []int{9, 1, 1}},
	} {
		var sizes []int
		for _, group := range Group(c.keys, func(k Key) Key { return k }) {
			sizes = append(sizes, len(group))
		}
		if !slices.Equal(sizes, c.sizes) {
			t.Errorf("%s: the groups have %v items, want %v", name, sizes, c.sizes)
		}
	}
}
