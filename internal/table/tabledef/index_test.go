package tabledef

import (
	"strings"
	"testing"
)

// parse reads indexes such as "a,b". A leading * marks a copied one, and # a hash index.
func parse(text string) (indexes []Index) {
	for word := range strings.FieldsSeq(text) {
		index := Index{Name: word, Method: BTree}
		switch word[0] {
		case '*':
			index.Name = IndexPrefix + word
		case '#':
			index.Method = Hash
		}
		for column := range strings.SplitSeq(strings.TrimLeft(word, "*#"), ",") {
			index.Parts = append(index.Parts, IndexPart{Column: column})
		}
		indexes = append(indexes, index)
	}
	return indexes
}

func columnsOf(indexes []Index) string {
	var words []string
	for _, index := range indexes {
		var columns []string
		for _, part := range index.Parts {
			columns = append(columns, part.Column)
		}
		words = append(words, strings.Join(columns, ","))
	}
	return strings.Join(words, " ")
}

func TestPlanIndexes(t *testing.T) {
	for _, c := range []struct{ name, present, wanted, create, drop string }{
		{"duplicates", "", "a a,b a", "a a,b", ""},
		{"a longer index of the user's", "a,b", "a b", "b", ""},
		{"another method", "#a", "a", "a", ""},
		{"complete", "id *a *a,b", "id a a,b", "", ""},
		{"shortened at the source", "c *a,b", "a", "a", "a,b"},
	} {
		create, drop := PlanIndexes("t", parse(c.present), parse(c.wanted))
		if columnsOf(create) != c.create || columnsOf(drop) != c.drop {
			t.Errorf("%s: creates %q and drops %q, want %q and %q", c.name, columnsOf(create), columnsOf(drop), c.create, c.drop)
		}
	}
}

func TestIndexFollowsARenamedColumn(t *testing.T) {
	present, _ := PlanIndexes("t", nil, parse("a"))
	present[0].Parts[0].Column = "b"

	create, drop := PlanIndexes("t", present, parse("b a"))
	if columnsOf(create) != "a" || drop != nil || create[0].Name == present[0].Name {
		t.Errorf("beside %v, creates %v and drops %v", present, create, drop)
	}
}
