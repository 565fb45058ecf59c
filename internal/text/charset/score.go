package charset

import (
	"strings"
	"unicode"

	"golang.org/x/text/encoding/htmlindex"
)

// Most single-byte encodings decode any bytes, so they are ranked by how much the result looks like
// a language. The rank only orders suggestions; it never chooses how a file is read.

// candidate is an encoding that may be suggested.
type candidate struct {
	name string

	// alphabets has, for each language of a single-byte encoding, its common letters beyond ASCII.
	alphabets []string

	// common has the ranges of a double-byte encoding that hold punctuation and everyday characters.
	common   []leadBytes
	minTrail byte // the lowest second byte in those ranges
}

// leadBytes is an inclusive range of the first bytes of characters.
type leadBytes struct{ from, to byte }

var (
	western  = []string{"àâçèéêëîïôùûœ", "äöüßé", "áéíñóúüºª", "àáâãçéêíóôõúºª", "àèéìòù", "åäöé", "åæøé"}
	central  = []string{"ąćęłńóśźż", "áčďéěíňóřšťúůýž", "áäčďéíľňóôšťúýž", "áéíóöőúüű", "ăâîşţ", "čćđšž"}
	cyrillic = []string{"абвгдежзийклмнопрстуфхцчшщыьюяёіїє"}
)

// candidates is in the order that breaks ties.
var candidates = []candidate{
	{name: "windows-1252", alphabets: western},
	{name: "windows-1250", alphabets: central},
	{name: "euc-kr", common: []leadBytes{{0xa1, 0xa3}, {0xb0, 0xc8}}, minTrail: 0xa1},
	{name: "shift_jis", common: []leadBytes{{0x81, 0x83}, {0x88, 0x98}}},
	{name: "gb18030", common: []leadBytes{{0xa1, 0xa3}, {0xb0, 0xd7}}, minTrail: 0xa1},
	{name: "euc-jp", common: []leadBytes{{0xa1, 0xa5}, {0xb0, 0xcf}}},
	{name: "big5", common: []leadBytes{{0xa1, 0xc6}}},
	{name: "windows-1251", alphabets: cyrillic},
	{name: "windows-1254", alphabets: []string{"âçğıiöşü"}}, // i is the lower case of İ
	{name: "iso-8859-2", alphabets: central},
	{name: "windows-1257", alphabets: []string{"ąčęėįšųūž", "āčēģīķļņšūž", "äõöüšž"}},
	{name: "windows-1253", alphabets: []string{"αβγδεζηθικλμνξοπρσςτυφχψωάέήίόύώ"}},
	{name: "windows-1255", alphabets: []string{"אבגדהוזחטיךכלםמןנסעףפץצקרשת"}},
	{name: "windows-1256", alphabets: []string{"ءأإئابةتثجحخدذرزسشصضطظعغفقكلمنهوىي"}},
	{name: "windows-874", alphabets: []string{"กขคงจชซญณดตถทธนบปผพฟภมยรลวศษสหอะัาำิีึืุูเแโใไ็่้์"}},
	{name: "macintosh", alphabets: western},
	{name: "iso-8859-15", alphabets: western},
	{name: "koi8-r", alphabets: cyrillic},
	{name: "ibm866", alphabets: cyrillic},
}

// maxScored is the number of characters at the start of a text that decide its score.
const maxScored = 32 << 10

// score returns the share of a decoded text's non-ASCII characters that are plausible in their place.
func (c candidate) score(decoded string) float64 {
	text := []rune(" " + decoded + " ")
	text = text[:min(len(text), maxScored)]
	if c.common != nil {
		return share(text, c.isCommon)
	}

	best := 0.0
	for _, alphabet := range c.alphabets {
		fits := func(before, r, after rune) bool { return fitsAlphabet(alphabet, before, r, after) }
		best = max(best, share(text, fits))
	}
	return best
}

// share returns the share of the non-ASCII characters that fit between their neighbours.
func share(text []rune, fits func(before, r, after rune) bool) float64 {
	fitting, all := 0, 0
	for i := 1; i < len(text)-1; i++ {
		if !isNotASCII(text[i]) {
			continue
		}

		all++
		if fits(text[i-1], text[i], text[i+1]) {
			fitting++
		}
	}
	return float64(fitting) / float64(max(all, 1))
}

// isCommon reports whether r is an everyday character of a double-byte encoding, outside a Latin word.
func (c candidate) isCommon(before, r, after rune) bool {
	encoding, _ := htmlindex.Get(c.name)               // every candidate exists
	code, _ := encoding.NewEncoder().String(string(r)) // it is empty after an error
	if len(code) != 2 || code[1] < c.minTrail || isLatin(before) || isLatin(after) {
		return false
	}

	for _, lead := range c.common {
		if lead.from <= code[0] && code[0] <= lead.to {
			return true
		}
	}
	return false
}

// fitsAlphabet reports whether a language could have r between two other characters.
func fitsAlphabet(alphabet string, before, r, after rune) bool {
	switch {
	case strings.ContainsRune("’–—\u00a0", r):
		return true
	case strings.ContainsRune("€£°§©®™«»‘“”„…•²³µ½±×", r):
		isInWord := unicode.IsLetter(before) && unicode.IsLetter(after)
		return !isInWord && !isNotASCII(after)
	case !strings.ContainsRune(alphabet, unicode.ToLower(r)):
		return false
	case unicode.IsUpper(r) && unicode.IsLower(before):
		return false
	case isLatin(r): // three accented letters in a row are rare
		return !isNotASCII(before) || !isNotASCII(after)
	}
	return !isLatin(before) && !isLatin(after)
}

func isLatin(r rune) bool { return unicode.Is(unicode.Latin, r) }
