// Package snake converts column names to snake_case. Outputs keep these names for years, so the result
// for a given name must never change.
package snake

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// unnamed is the result for a name without a letter or digit.
const unnamed = "unnamed"

// Case returns the words of a name in lower case, joined by underscores. It keeps leading underscores, and
// puts one before a leading digit. A name that has only lower-case letters, digits and underscores is not
// changed otherwise, so converting a result again does not change it.
func Case(name string) string {
	name = norm.NFC.String(name)
	words := wordsOf([]rune(name))
	if len(words) == 0 {
		return unnamed
	}

	needsChange := func(r rune) bool { return isUpper(r) || !isInWord(r) && r != '_' }
	if strings.ContainsFunc(name, needsChange) {
		underscores := len(name) - len(strings.TrimLeft(name, "_"))
		name = name[:underscores] + norm.NFC.String(strings.ToLower(strings.Join(words, "_")))
	}

	if unicode.IsDigit([]rune(name)[0]) {
		return "_" + name
	}
	return name
}

// Alike reports whether two names have the same letters and digits, apart from their case. That holds for
// the results of Case for all names that differ only in case, such as user_id and userid.
func Alike(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(Case(a), "_", ""), strings.ReplaceAll(Case(b), "_", ""))
}

func wordsOf(name []rune) (words []string) {
	start := 0
	for i := 0; i <= len(name); i++ {
		isSeparator := i == len(name) || !isInWord(name[i])
		if !isSeparator && !startsWord(name[start:i], name[i:]) {
			continue
		}

		if i > start {
			words = append(words, string(name[start:i]))
		}
		start = i
		if isSeparator {
			start++
		}
	}
	return words
}

// startsWord reports whether the first character of rest ends the word before it, as a capital does in
// orderId and HTTPStatus, but not in B2B and URLs.
func startsWord(word, rest []rune) bool {
	if len(word) == 0 || !isUpper(rest[0]) {
		return false
	}

	last := len(word) - 1
	for last > 0 && !unicode.IsLetter(word[last]) {
		last--
	}
	if unicode.IsLetter(word[last]) && !isUpper(word[last]) {
		return true
	}

	isLowerAt := func(i int) bool { return i < len(rest) && unicode.IsLower(rest[i]) }
	isPlural := isLowerAt(1) && rest[1] == 's' && !isLowerAt(2)
	return isLowerAt(1) && !isPlural
}

// isUpper is unicode.IsUpper for the letters that have a lower case.
func isUpper(r rune) bool { return unicode.ToLower(r) != r }

func isInWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }
