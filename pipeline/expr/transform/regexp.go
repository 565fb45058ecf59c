package transform

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// pattern is the regular expression of a call, which is its second argument. It is compiled again
// whenever a row has another than the one before.
type pattern struct {
	*regexp.Regexp
	text, flags     string
	literal, global bool

	class  *classPattern // the same pattern, if it is that simple
	bounds []int         // the last result of matches
}

// newPattern checks a call's pattern, if it is constant, and its options, if it has that argument.
func (c *compiler) newPattern(e *sqlparse.Expr, args []value, optionsAt int, known string) (p *pattern, ok bool) {
	p = &pattern{}
	if optionsAt < len(args) {
		if !c.isFixed(e.Args[optionsAt], args[optionsAt]) {
			return nil, false
		}
		options := args[optionsAt].text()
		if strings.Trim(options, known) != "" {
			c.fail(e.Args[optionsAt], "unknown option in %.20q; %s has the options %s", options, e.Text, strings.Join(strings.Split(known, ""), ", "))
			return nil, false
		}

		// Of the options i (ignore case) and c (match case), the last one wins.
		if strings.LastIndex(options, "i") > strings.LastIndex(options, "c") {
			p.flags += "(?i)"
		}
		if strings.Contains(options, "s") {
			p.flags += "(?s)"
		}
		p.literal = strings.Contains(options, "l")
		p.global = strings.Contains(options, "g")
	}

	if v := args[1]; v.isKnownConstant() {
		if err := p.use([]byte(v.text())); err != nil {
			c.fail(e.Args[1], "%v", err)
			return nil, false
		}
	}
	return p, true
}

// use compiles text, unless it is the current pattern.
func (p *pattern) use(text []byte) (err error) {
	if p.Regexp != nil && p.text == string(text) {
		return nil
	}
	p.text = string(text)
	source := p.text
	if p.literal {
		source = regexp.QuoteMeta(source)
	}
	p.Regexp, err = regexp.Compile(p.flags + source)
	p.class = parseClassPattern(p.flags + source)
	return err
}

// matches returns the bounds of the groups of the first match or, with the option g, of one match after
// the other. They are valid until the next call.
func (p *pattern) matches(text []byte) []int {
	p.bounds = p.bounds[:0]
	switch {
	case p.class != nil:
		p.bounds = p.class.appendMatches(p.bounds, text, p.global)
	case !p.global:
		return p.FindSubmatchIndex(text)
	default:
		for _, match := range p.FindAllSubmatchIndex(text, -1) {
			p.bounds = append(p.bounds, match...)
		}
	}
	return p.bounds
}

// each returns the kernel that calls one for the rows with a valid pattern.
func (p *pattern) each(one func(*row)) kernel {
	return rowwise(func(r *row) {
		if p.use(r.text(1)) != nil {
			r.fail("has an invalid regular expression")
		} else {
			one(r)
		}
	})
}

func regexpMatches(c *compiler, e *sqlparse.Expr, args []value) value {
	p, ok := c.newPattern(e, args, 2, "cils")
	if !ok {
		return value{}
	}
	return c.strict(e, boolType, args, p.each(func(r *row) { r.putBool(p.Match(r.text(0))) }))
}

func regexpExtract(c *compiler, e *sqlparse.Expr, args []value) value {
	p, ok := c.newPattern(e, args, len(args), "")
	group := int64(0)
	if ok && len(args) > 2 {
		group, ok = c.constantInteger(e.Args[2], args[2])
	}
	switch {
	case !ok:
		return value{}
	case group < 0 || group > 9:
		return c.fail(e.Args[2], "the group must be from 0 to 9")
	}
	return c.strict(e, stringType, args, p.each(func(r *row) { r.putPart(groupOf(r.text(0), p.matches(r.text(0)), int(group))) }))
}

// groupOf returns a group of a match, or nil if it took no part.
func groupOf(text []byte, match []int, group int) []byte {
	if 2*group >= len(match) || match[2*group] < 0 {
		return nil
	}
	return text[match[2*group]:match[2*group+1]]
}

func regexpReplace(c *compiler, e *sqlparse.Expr, args []value) value {
	p, ok := c.newPattern(e, args, 3, "cgils")
	if !ok {
		return value{}
	}

	if v := args[2]; p.Regexp != nil && v.isKnownConstant() {
		if _, err := p.expand(nil, []byte(v.text()), nil, nil); err != nil {
			return c.fail(e.Args[2], "the replacement %v", err)
		}
	}

	return c.strict(e, stringType, args, p.each(func(r *row) {
		text, replacement := r.text(0), r.text(2)
		data := r.Data
		done := 0
		for match := range slices.Chunk(p.matches(text), 2*(p.NumSubexp()+1)) {
			var err error
			data = append(data, text[done:match[0]]...)
			data, err = p.expand(data, replacement, text, match)
			if err != nil {
				r.fail("has a replacement that " + err.Error())
				return
			}
			done = match[1]
			if !r.fits(len(data) - len(r.Data)) {
				return
			}
		}

		if len(data) == len(r.Data) {
			r.putPart(text[done:])
		} else {
			r.putText(append(data, text[done:]...))
		}
	}))
}

// expand appends a replacement, in which \0 to \9 are the groups of a match.
func (p *pattern) expand(dst, replacement, text []byte, match []int) ([]byte, error) {
	for i := 0; i < len(replacement); i++ {
		if replacement[i] != '\\' {
			dst = append(dst, replacement[i])
			continue
		}
		i++
		switch {
		case i < len(replacement) && replacement[i] == '\\':
			dst = append(dst, '\\')
		case i == len(replacement) || !isDigit(replacement[i]):
			return nil, errors.New(`has a \ without a group's number; write \\ for a backslash`)
		case int(replacement[i]-'0') > p.NumSubexp():
			return nil, fmt.Errorf("refers to a group that the pattern lacks; it has %d", p.NumSubexp())
		default:
			dst = append(dst, groupOf(text, match, int(replacement[i]-'0'))...)
		}
	}
	return dst, nil
}
