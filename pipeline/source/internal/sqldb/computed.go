package sqldb

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

// SourceTypes implements typemap.Described.
func (s *snapshot) SourceTypes() map[string]typemap.Type {
	computed := s.dialect.computedFields(s.relation.Query, s.fields)

	types := make(map[string]typemap.Type, len(s.fields))
	for i, f := range s.fields {
		f.Source.Computed = computed[i]
		types[f.Name] = f.Source
	}
	return types
}

// computedFields reports for each field of a query, which may be "", whether the query calculates its
// values. In case of doubt it reports false, because a stored value must not be rounded.
func (d Dialect) computedFields(query string, fields []Field) []bool {
	computed := make([]bool, len(fields))
	tokens := d.words(query)

	// The columns of a set operation belong to no table, although their values may be stored ones.
	isSetOperator := func(token string) bool { return token == "UNION" || token == "INTERSECT" || token == "EXCEPT" }
	if query == "" || slices.ContainsFunc(tokens, isSetOperator) {
		return computed
	}

	if d == Postgres {
		for i, f := range fields {
			computed[i] = f.Source.Computed
		}
		return computed
	}

	// The other drivers do not report a column's table, so the select list must tell. A star stands for
	// any number of fields, so the items are matched from both ends up to the nearest star.
	items := selectItems(tokens)
	count := min(len(items), len(fields))
	for i := 0; i < count && !isStar(items[i]); i++ {
		computed[i] = isCalculation(items[i])
	}
	for i := 1; i <= count && !isStar(items[len(items)-i]); i++ {
		computed[len(fields)-i] = isCalculation(items[len(items)-i])
	}
	return computed
}

// words returns the tokens of a query in upper case, without white space and comments.
func (d Dialect) words(query string) (tokens []string) {
	for query != "" {
		kind, n := d.token(query)
		if n < 0 {
			return nil
		}
		if kind != blank {
			tokens = append(tokens, strings.ToUpper(query[:n]))
		}
		query = query[n:]
	}
	return tokens
}

// afterSelectList has the keywords that end a select list.
var afterSelectList = []string{"FROM", "WHERE", "GROUP", "HAVING", "ORDER", "LIMIT"}

// selectItems returns the tokens of each item in a query's outermost select list.
func selectItems(tokens []string) (items [][]string) {
	depth := 0
	for _, token := range tokens {
		switch token {
		case "(":
			depth++
		case ")":
			depth--
		}

		isOutermost := depth == 0
		switch {
		case items == nil && isOutermost && token == "SELECT":
			items = append(items, nil)
		case items == nil:
		case isOutermost && slices.Contains(afterSelectList, token):
			return items
		case isOutermost && token == ",":
			items = append(items, nil)
		default:
			items[len(items)-1] = append(items[len(items)-1], token)
		}
	}
	return items
}

func isStar(item []string) bool { return len(item) > 0 && item[len(item)-1] == "*" }

// isCalculation reports whether an item of a select list calls a function or does arithmetic.
func isCalculation(item []string) bool {
	for i, token := range item {
		isCall := token == "(" && i > 0 && item[i-1] != "(" && item[i-1] != "DISTINCT"
		isOperator := len(token) == 1 && strings.Contains("+-*/%", token)
		if isCall || isOperator {
			return true
		}
	}
	return false
}

// leadingDigits is how many digits of a computed number must be left after it is rounded.
const leadingDigits = 3

// keepingLeadingDigits wraps the decoder of a number's text. It refuses a number that rounding to scale would
// change, and leave with too few digits. A short scale is the job's own choice, so it refuses nothing.
// floatFlag declares the column as a float.
func keepingLeadingDigits(decode DecodeFunc, scale int, floatFlag string) DecodeFunc {
	return func(v *columnar.Vector, cell []byte, at uint32) *BadValue {
		fraction, isSmall := bytes.CutPrefix(bytes.TrimPrefix(cell, []byte("-")), []byte("0."))
		fraction = bytes.TrimRight(fraction, "0")
		zeros := len(fraction) - len(bytes.TrimLeft(fraction, "0"))
		if !isSmall || len(fraction) <= scale || scale < 2*leadingDigits || zeros+leadingDigits <= scale {
			return decode(v, cell, at)
		}

		return &BadValue{
			Value:  string(cell),
			Reason: fmt.Sprintf("is too small for %d decimal places", scale),
			Advice: advice.Textf("use %s to keep its digits, or round it in the query", advice.Verbatim(floatFlag)),
		}
	}
}
