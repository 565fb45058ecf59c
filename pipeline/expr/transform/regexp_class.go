package transform

import (
	"regexp/syntax"
	"unicode/utf8"
)

// classPattern is a regular expression such as \d or [^a-z]+: one character of a class, or a run of
// them. Most patterns that mask or clean a text are like that, and package regexp starts anew for each
// of their many matches.
type classPattern struct {
	ascii   [utf8.RuneSelf]bool
	ranges  []rune // pairs of a first and a last character
	repeats bool
}

// parseClassPattern returns nil for any other regular expression.
func parseClassPattern(source string) *classPattern {
	re, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil
	}

	p := &classPattern{repeats: re.Op == syntax.OpPlus && re.Flags&syntax.NonGreedy == 0}
	if p.repeats {
		re = re.Sub[0]
	}

	switch {
	case re.Op == syntax.OpCharClass:
		p.ranges = re.Rune
	case re.Op == syntax.OpLiteral && len(re.Rune) == 1 && re.Flags&syntax.FoldCase == 0:
		p.ranges = []rune{re.Rune[0], re.Rune[0]}
	default:
		return nil
	}

	for c := range p.ascii {
		p.ascii[c] = p.has(rune(c))
	}
	return p
}

func (p *classPattern) has(c rune) bool {
	for i := 0; i < len(p.ranges) && p.ranges[i] <= c; i += 2 {
		if c <= p.ranges[i+1] {
			return true
		}
	}
	return false
}

// appendMatches appends the start and the end of each match, or of the first one only.
func (p *classPattern) appendMatches(bounds []int, text []byte, all bool) []int {
	for at, size := 0, 0; at < len(text); at += size {
		var matches bool
		if b := text[at]; b < utf8.RuneSelf {
			matches, size = p.ascii[b], 1
		} else {
			var c rune
			c, size = utf8.DecodeRune(text[at:])
			matches = p.has(c)
		}

		last := len(bounds) - 1
		switch {
		case !matches:
		case last >= 0 && p.repeats && bounds[last] == at:
			bounds[last] += size
		case last >= 0 && !all:
			return bounds
		default:
			bounds = append(bounds, at, at+size)
		}
	}
	return bounds
}
