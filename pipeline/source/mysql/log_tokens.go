package mysql

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// token is a word, a quoted name, a string or a punctuation mark of a SQL statement.
type token struct {
	text    string // for a string, only its opening quote
	literal string // a string's content, with its backslashes
	quoted  bool   // the token is a quoted name, and so is never a keyword
}

// tokens is the unread part of a statement. Methods with a pointer receiver consume tokens; the
// others leave the caller's slice unchanged.
type tokens []token

var (
	// ignoredText matches white space and comments. Of a versioned comment, such as /*!80000 ... */,
	// it matches only the delimiters, because the server executes the content.
	ignoredText = regexp.MustCompile(`^(?s:\s+|/\*M?!\d*|/\*.*?\*/|\*/|(#|--[ \t\r])[^\n]*|--\n)`)
	word        = regexp.MustCompile(`^[\w$[:^ascii:]]+`)
)

// tokenize splits a statement that the server has accepted. Text in double quotes counts as a name.
// backslashEscapes is false under the SQL mode NO_BACKSLASH_ESCAPES.
func tokenize(sql string, backslashEscapes bool) (all tokens) {
	for sql != "" {
		if ignored := ignoredText.FindString(sql); ignored != "" {
			sql = sql[len(ignored):]
			continue
		}

		t := token{text: cmp.Or(word.FindString(sql), sql[:1])}
		length := len(t.text)
		if quote := t.text; quote == "'" || quote == `"` || quote == "`" {
			end := closingQuote(sql, backslashEscapes && quote != "`")
			length = min(end+1, len(sql))
			content := strings.ReplaceAll(sql[1:end], quote+quote, quote)
			t.literal = content
			if quote != "'" {
				t = token{text: content, quoted: true}
			}
		}

		all = append(all, t)
		sql = sql[length:]
	}
	return all
}

// closingQuote returns the index of the quote that closes the one at the start of sql, or len(sql)
// if there is none.
func closingQuote(sql string, backslashEscapes bool) int {
	quote := sql[0]
	for i := 1; i < len(sql); i++ {
		doubled := sql[i] == quote && i+1 < len(sql) && sql[i+1] == quote
		escapes := sql[i] == '\\' && backslashEscapes
		if doubled || escapes {
			i++
		} else if sql[i] == quote {
			return i
		}
	}
	return len(sql)
}

// is reports whether the token is the given keyword or punctuation mark, ignoring case.
func (t token) is(keyword string) bool { return !t.quoted && strings.EqualFold(t.text, keyword) }

// next consumes and returns a token. At the end, it returns the zero token.
func (ts *tokens) next() (t token) {
	if len(*ts) > 0 {
		t, *ts = (*ts)[0], (*ts)[1:]
	}
	return t
}

// accept consumes a sequence of keywords if it comes next, and reports whether it did.
func (ts *tokens) accept(keywords ...string) bool {
	found := len(*ts) >= len(keywords) && slices.EqualFunc((*ts)[:len(keywords)], keywords, token.is)
	if found {
		*ts = (*ts)[len(keywords):]
	}
	return found
}

// acceptAny consumes the next token if it is one of the keywords, and reports whether it did.
func (ts *tokens) acceptAny(keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(keyword string) bool { return ts.accept(keyword) })
}

// skipPast consumes everything up to and including a sequence of keywords. If the sequence does not
// occur, it consumes all tokens and returns false.
func (ts *tokens) skipPast(keywords ...string) bool {
	for ; len(*ts) > 0; ts.next() {
		if ts.accept(keywords...) {
			return true
		}
	}
	return false
}

// contains reports whether the keywords occur anywhere, directly after each other.
func (ts tokens) contains(keywords ...string) bool { return ts.skipPast(keywords...) }

// containsAny reports whether at least one of the keywords occurs.
func (ts tokens) containsAny(keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(keyword string) bool { return ts.contains(keyword) })
}

// list consumes and returns comma-separated items, up to the end or through an unmatched closing
// parenthesis. Commas inside nested parentheses do not separate items.
func (ts *tokens) list() []tokens {
	items := []tokens{nil}
	for depth := 0; len(*ts) > 0; {
		t := ts.next()
		switch {
		case t.is(")") && depth == 0:
			return items
		case t.is(",") && depth == 0:
			items = append(items, nil)
			continue
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		}

		items[len(items)-1] = append(items[len(items)-1], t)
	}
	return items
}

// outsideParentheses returns the tokens without any parenthesized parts.
func (ts tokens) outsideParentheses() (outside tokens) {
	for len(ts) > 0 {
		if ts.accept("(") {
			ts.list()
		} else {
			outside = append(outside, ts.next())
		}
	}
	return outside
}

// columnNames consumes a list of columns after its opening parenthesis, and returns their names in
// lower case.
func (ts *tokens) columnNames() (names []string) {
	for _, item := range ts.list() {
		names = append(names, strings.ToLower(item.next().text))
	}
	return names
}

// tableName consumes a table's name, which may be qualified and may follow IF EXISTS.
func (ts *tokens) tableName(defaultSchema string) tablename.Name {
	ts.accept("IF", "EXISTS")
	first := ts.next().text
	if ts.accept(".") {
		return tablename.Name{Schema: first, Table: ts.next().text}
	}
	return tablename.Name{Schema: defaultSchema, Table: first}
}

// tableNames returns everything that could be the name of a table, including keywords and
// punctuation.
func (ts tokens) tableNames(defaultSchema string) (names []tablename.Name) {
	for len(ts) > 0 {
		names = append(names, ts.tableName(defaultSchema))
	}
	return names
}
