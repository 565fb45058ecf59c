package postgres

import (
	"bytes"
	"iter"
	"strings"
)

// The log has an enum's value as its label at the time. The value still has that label if the enum has a
// label with this text, whose catalog row is older than the change. The order of transaction IDs stands
// for "older". It misleads only if a label is added, used, renamed and then given to another value between
// two runs, the last of these in a transaction that was already writing when the label was used.

// labelCheck returns a label in a logged value that may since have been renamed. xid is the ID of the
// transaction that wrote the value.
type labelCheck func(text []byte, xid uint32) (label string, isStale bool)

// labelCheck returns the check for values of a type, or nil if they contain no labels.
func (types userTypes) labelCheck(oid uint32) labelCheck {
	if !types.contains(oid, enumKind) {
		return nil
	}

	t := types[oid]
	switch t.Kind {
	case enumKind:
		return checkEnum(t.Labels)
	case domainKind:
		return types.labelCheck(t.Element)
	case compositeKind:
		var checks []labelCheck
		for _, attribute := range t.Attributes {
			checks = append(checks, types.labelCheck(attribute))
		}
		return checkMembers(t.Kind, checks)
	}
	return checkMembers(t.Kind, []labelCheck{types.labelCheck(t.Element)})
}

func checkEnum(labels []enumLabel) labelCheck {
	byText := map[string]enumLabel{}
	for _, label := range labels {
		byText[label.Text] = label
	}

	return func(text []byte, xid uint32) (string, bool) {
		label, exists := byText[string(text)]
		isOlder := label.Settled || int32(label.Version-xid) < 0 // transaction IDs wrap around
		if exists && isOlder {
			return "", false
		}
		return string(text), true
	}
}

// checkMembers returns the check for a type whose values contain others. It applies checks to those in
// turn, and starts over after the last. A nil check passes.
func checkMembers(kind string, checks []labelCheck) labelCheck {
	return func(text []byte, xid uint32) (string, bool) {
		for i, member := range members(kind, text) {
			if check := checks[i%len(checks)]; check != nil {
				if label, isStale := check(member, xid); isStale {
					return label, true
				}
			}
		}
		return "", false
	}
}

// members yields the values in the text of an array, composite value, range or multirange, with their
// indexes. It skips NULLs and missing bounds. Each value is valid until the next.
//
// https://www.postgresql.org/docs/current/arrays.html#ARRAYS-IO
// https://www.postgresql.org/docs/current/rowtypes.html#ROWTYPES-IO-SYNTAX
func members(kind string, text []byte) iter.Seq2[int, []byte] {
	// A value that contains a bracket of its container is quoted, so any other bracket can be ignored.
	brackets := "()"
	switch kind {
	case arrayKind:
		brackets = "{}"
		_, text, _ = bytes.Cut(text, []byte("{")) // bounds may precede it, as in [0:1]={a,b}
	case rangeKind:
		brackets = "()[]"
		text = bytes.TrimPrefix(text, []byte("empty"))
	case multirangeKind:
		brackets = "()[]"
		text = bytes.Trim(text, "{}")
	}

	return func(yield func(int, []byte) bool) {
		var value []byte
		for i, rest := 0, text; len(rest) > 0; i++ {
			var isQuoted bool
			value, rest, isQuoted = nextMember(value[:0], rest, brackets)

			isNull := !isQuoted && (len(value) == 0 || kind == arrayKind && string(value) == "NULL")
			if !isNull && !yield(i, value) {
				return
			}
		}
	}
}

// nextMember appends to value the text up to the next comma outside quotes, without quotes and brackets.
func nextMember(value, text []byte, brackets string) (_, rest []byte, isQuoted bool) {
	inQuotes := false
	for i := 0; i < len(text); i++ {
		c := text[i]
		isEscape := inQuotes && i+1 < len(text) && (c == '\\' || c == '"' && text[i+1] == '"')
		switch {
		case isEscape:
			i++
			value = append(value, text[i])
		case c == '"':
			inQuotes = !inQuotes
			isQuoted = true
		case !inQuotes && c == ',':
			return value, text[i+1:], isQuoted
		case inQuotes || strings.IndexByte(brackets, c) < 0:
			value = append(value, c)
		}
	}
	return value, nil, isQuoted
}
