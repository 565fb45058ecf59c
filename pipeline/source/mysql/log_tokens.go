package mysql

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// token is a word, a quoted name or a punctuation mark. The text of a string is only its opening quote.
type token struct {
	text    string
	literal string // a string's content, with its backslashes
	quoted  bool
}

// tokens is the unread part of a statement.
type tokens []token

var (
	// The server executes what follows the start of a versioned comment.
	ignoredText = regexp.MustCompile(`^(?s:\s+|/\*M?!\d*|/\*.*?\*/|\*/|(#|--[ \t\r])[^\n]*|--\n)`)
	word        = regexp.MustCompile(`^[\w$[:^ascii:]]+`)
)

// tokenize splits a statement that the server has accepted. Text in double quotes counts as a name.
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

func (t token) is(keyword string) bool { return !t.quoted && strings.EqualFold(t.text, keyword) }

// next consumes a token.
func (ts *tokens) next() (t token) {
	if len(*ts) > 0 {
		t, *ts = (*ts)[0], (*ts)[1:]
	}
	return t
}

// accept consumes a sequence of keywords if it comes next.
func (ts *tokens) accept(keywords ...string) bool {
	found := len(*ts) >= len(keywords) && slices.EqualFunc((*ts)[:len(keywords)], keywords, token.is)
	if found {
		*ts = (*ts)[len(keywords):]
	}
	return found
}

func (ts *tokens) acceptAny(keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(keyword string) bool { return ts.accept(keyword) })
}

// skipPast consumes everything up to the end of a sequence of keywords.
func (ts *tokens) skipPast(keywords ...string) bool {
	for ; len(*ts) > 0; ts.next() {
		if ts.accept(keywords...) {
			return true
		}
	}
	return false
}

func (ts tokens) contains(keywords ...string) bool { return ts.skipPast(keywords...) }

func (ts tokens) containsAny(keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(keyword string) bool { return ts.contains(keyword) })
}

// list consumes items that commas separate, up to the end or an unmatched closing parenthesis.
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

// columnNames consumes a list, and returns it in lower case.
func (ts *tokens) columnNames() (names []string) {
	for _, item := range ts.list() {
		names = append(names, strings.ToLower(item.next().text))
	}
	return names
}

func (ts *tokens) tableName(defaultSchema string) tablename.Name {
	ts.accept("IF", "EXISTS")
	first := ts.next().text
	if ts.accept(".") {
		return tablename.Name{Schema: first, Table: ts.next().text}
	}
	return tablename.Name{Schema: defaultSchema, Table: first}
}

// tableNames returns everything that could be the name of a table.
func (ts tokens) tableNames(defaultSchema string) (names []tablename.Name) {
	for len(ts) > 0 {
		names = append(names, ts.tableName(defaultSchema))
	}
	return names
}
