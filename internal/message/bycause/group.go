// Package bycause groups the messages about single tables by their causes, so that a command's output
// does not grow with the number of its tables.
package bycause

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Few is the number of tables up to which each keeps its own message.
const Few = 5

// maxRare is the number of rare texts of one kind up to which each keeps its own group.
const maxRare = 10

// Key says what a message is about.
type Key struct {
	Table string // "" if it is not about one table, in which case it is never grouped
	Kind  string // one of a fixed set, such as a cause.Cause or the name of a check
	Text  string // tells the causes of one kind apart; the table's own name in it is ignored
}

// Group returns the items of each cause, in the order of their first items. A kind has at most Few+maxRare
// groups, since its rare texts share one if there are many. If the items concern only Few tables, each
// is a group of its own.
func Group[T any](items []T, keyOf func(T) Key) (groups [][]T) {
	keys := make([]Key, len(items))
	tables := map[string]bool{}
	for i, item := range items {
		keys[i] = keyOf(item)
		keys[i].Text = Pattern(keys[i].Table, keys[i].Text)
		tables[keys[i].Table] = true
	}

	delete(tables, "")
	if len(tables) <= Few {
		return singly(items)
	}

	rare := rareCauses(keys)
	index := map[Key]int{}
	for i, item := range items {
		if keys[i].Table == "" {
			groups = append(groups, []T{item})
			continue
		}

		shared := keys[i].withoutTable()
		if rare[shared] {
			shared.Text = ""
		}
		if _, exists := index[shared]; !exists {
			index[shared] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[shared]] = append(groups[index[shared]], item)
	}
	return groups
}

// GroupUnless is Group, except that with detailed each item is a group of its own.
func GroupUnless[T any](detailed bool, items []T, keyOf func(T) Key) [][]T {
	if detailed {
		return singly(items)
	}
	return Group(items, keyOf)
}

func singly[T any](items []T) [][]T { return slices.Collect(slices.Chunk(items, 1)) }

func (k Key) withoutTable() Key { return Key{Kind: k.Kind, Text: k.Text} }

// rareCauses returns the keys, without their tables, that get no group of their own. Texts that name
// columns or count rows can be as many as the tables.
func rareCauses(keys []Key) map[Key]bool {
	counts := map[Key]int{}
	byKind := map[string][]Key{}
	for _, k := range keys {
		if k.Table == "" {
			continue
		}
		k = k.withoutTable()
		counts[k]++
		if counts[k] == 1 {
			byKind[k.Kind] = append(byKind[k.Kind], k)
		}
	}

	rare := map[Key]bool{}
	for _, causes := range byKind {
		slices.SortStableFunc(causes, func(a, b Key) int { return counts[b] - counts[a] })
		common := 0
		for common < min(Few, len(causes)) && counts[causes[common]] > 1 {
			common++
		}

		if rest := causes[common:]; len(rest) > maxRare {
			for _, k := range rest {
				rare[k] = true
			}
		}
	}
	return rare
}

// Pattern returns a text without the parts of a table's name or address, and without quotes. It is
// equal for texts that say the same about different tables, and is not meant to be shown.
func Pattern(table, text string) string {
	text = unquoted.Replace(text)
	table = unquoted.Replace(table)

	// A server or a statement may name the table without its schema.
	bare := table[strings.LastIndexAny(table, "./=")+1:]
	return withoutWord(withoutWord(text, table), bare)
}

var unquoted = strings.NewReplacer(`"`, "", "`", "", "'", "")

// withoutWord removes a word from a text wherever no letter or digit adjoins it.
func withoutWord(text, word string) string {
	if word == "" {
		return text
	}

	isInWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	parts := strings.Split(text, word)
	var rest strings.Builder
	for i, part := range parts {
		if i > 0 && (isInWord(utf8.DecodeLastRuneInString(parts[i-1])) || isInWord(utf8.DecodeRuneInString(part))) {
			rest.WriteString(word)
		}
		rest.WriteString(part)
	}
	return rest.String()
}

// Tables counts the distinct tables of some items, and names the first: 9 tables (a, b, c and 6 more).
func Tables[T any](items []T, tableOf func(T) string) string {
	var names []string
	for _, item := range items {
		names = append(names, tableOf(item))
	}
	names = distinct(names)

	const shown = 3
	switch n := len(names); {
	case n == 1:
		return "table " + names[0]
	case n <= Few:
		return fmt.Sprintf("%d tables (%s)", n, strings.Join(names, ", "))
	default:
		return fmt.Sprintf("%d tables (%s and %d more)", n, strings.Join(names[:shown], ", "), n-shown)
	}
}

// TableNames is Tables for a list of names.
func TableNames(names []string) string {
	return Tables(names, func(name string) string { return name })
}

// distinct removes the repetitions from a list, in place.
func distinct(texts []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(texts, func(text string) bool {
		isRepeated := seen[text]
		seen[text] = true
		return isRepeated
	})
}
