package charset

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
)

const (
	maxSuggestions = 5
	maxExamples    = 200 // the number of fields among which Example chooses
	exampleLength  = 40  // in characters
	exampleContext = 15  // the most ASCII characters at the start of an excerpt
)

// Sample holds those lines of a text that are not ASCII. Only they tell encodings apart.
type Sample struct {
	text           []byte
	valid, invalid int // the number of lines that are UTF-8, and of the others
}

// NewSample takes whole lines.
func NewSample(text []byte) Sample {
	var s Sample
	for line := range bytes.Lines(text) {
		if !bytes.ContainsFunc(line, isNotASCII) {
			continue
		}

		s.text = append(s.text, line...)
		if utf8.Valid(line) {
			s.valid++
		} else {
			s.invalid++
		}
	}
	return s
}

func isNotASCII(r rune) bool { return r >= utf8.RuneSelf }

// IsASCII reports whether the text has nothing that tells encodings apart.
func (s Sample) IsASCII() bool { return s.valid+s.invalid == 0 }

// IsUTF8 reports whether the text has characters outside ASCII, and all are valid UTF-8.
func (s Sample) IsUTF8() bool { return s.valid > 0 && s.invalid == 0 }

// IsMostlyUTF8 reports whether any other encoding would garble at least as many lines as it repairs.
func (s Sample) IsMostlyUTF8() bool { return s.valid > 0 && s.valid >= s.invalid }

// Encodings returns the likeliest of the encodings that decode the whole sample, best first. Of
// those that give the same text, it returns only one.
func (s Sample) Encodings() (names []string) {
	if s.invalid == 0 {
		return nil
	}

	scores := map[string]float64{}
	seen := map[string]bool{}
	for _, c := range candidates {
		text := decode(c.name, string(s.text))
		if seen[text] || strings.ContainsFunc(text, isUndefined) {
			continue
		}

		seen[text] = true
		scores[c.name] = c.score(text)
		names = append(names, c.name)
	}

	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(scores[b], scores[a]) })
	return names[:min(len(names), maxSuggestions)]
}

// isUndefined reports whether a decoder has produced r for bytes that are not a character.
func isUndefined(r rune) bool {
	return r == utf8.RuneError || isNotASCII(r) && unicode.In(r, unicode.Cc, unicode.Co)
}

// Example returns the field of the sample that best tells some encodings apart. It may be from any
// column. Among equals, it returns preferred, unless that is empty.
func (s Sample) Example(encodings []string, preferred string) string {
	readings := func(value string) int {
		distinct := map[string]bool{}
		for _, name := range encodings {
			distinct[Excerpt(name, value)] = true
		}
		delete(distinct, "")
		return len(distinct)
	}

	// None of these bytes is ever part of a multibyte character.
	isSeparator := func(r rune) bool { return strings.ContainsRune(",;\t\"\r\n", r) }

	best, most := preferred, readings(preferred)
	tried := map[string]bool{}
	for field := range strings.FieldsFuncSeq(string(s.text), isSeparator) {
		if most == len(encodings) || len(tried) == maxExamples {
			break
		}
		if tried[field] || utf8.ValidString(field) {
			continue
		}

		tried[field] = true
		if n := readings(field); n > most {
			best, most = field, n
		}
	}
	return best
}

// Excerpt decodes a value with one of a sample's Encodings. It shortens a long value to the part
// around its first character that is not ASCII.
func Excerpt(name, value string) string {
	text := []rune(decode(name, value))
	if len(text) <= exampleLength {
		return string(text)
	}

	if first := slices.IndexFunc(text, isNotASCII); first > exampleContext {
		text = append([]rune("..."), text[first-exampleContext:]...)
	}
	if len(text) > exampleLength {
		return string(text[:exampleLength]) + "..."
	}
	return string(text)
}

// decode converts from a candidate's encoding, with U+FFFD for invalid bytes.
func decode(name, text string) string {
	encoding, _ := htmlindex.Get(name)               // every candidate exists
	decoded, _ := encoding.NewDecoder().String(text) // it substitutes instead of failing
	return decoded
}
