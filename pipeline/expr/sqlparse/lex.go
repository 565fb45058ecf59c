// Package sqlparse parses SQL job files, filters and select lists. It knows only the expressions
// that the pipeline evaluates; any other query is kept as tokens for an external engine.
package sqlparse

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/alecthomas/participle/v2"
	"github.com/alecthomas/participle/v2/lexer"

	"github.com/clinkctl/clinkctl/internal/names/template"
)

// MaxBytes limits the size of SQL text.
const MaxBytes = 256 << 10

// maxDepth limits the nesting of parentheses, types and operators.
const maxDepth = 64

// Pos is a position in SQL text.
type Pos = lexer.Position

// Error is a problem at a position.
type Error struct {
	Pos  Pos
	Text string
}

func (e *Error) Error() string { return e.Text }

// Errorf returns an Error.
func Errorf(at Pos, text string, args ...any) *Error {
	return &Error{at, fmt.Sprintf(text, args...)}
}

// reserved lists the words that must be quoted to name a column in an expression, or an alias.
var reserved = strings.Fields(`all and as between case cast cross distinct except false from group
	having in intersect is isnull join like limit not notnull null offset on or order qualify select
	true try_cast union where with current_date current_time current_timestamp`)

const word = `[\pL_][\pL\pM\pN_]*`

// Dollar quotes and E'...' strings are invalid: DuckDB would disagree with this
// lexer about where they end, and so about whether a variable's value is inside a literal.
var definition = sync.OnceValue(func() *lexer.StatefulDefinition {
	return lexer.MustSimple([]lexer.SimpleRule{
		{Name: "space", Pattern: `[\s\x{FEFF}\x{A0}]+|--[^\r\n]*|/\*(?s:.*?)\*/`},
		{Name: "String", Pattern: `'[^']*(?:''[^']*)*'`},
		{Name: "Quoted", Pattern: "\"(?:[^\"]|\"\")+\"|`(?:[^`]|``)+`"},
		{Name: "Invalid", Pattern: "[eE]'|/\\*|['\"`$]"},
		{Name: "Number", Pattern: `(?:\d+(?:_\d+)*\.?\d*|\.\d+)(?:[eE][-+]?\d+)?`},
		{Name: "Word", Pattern: word},
		{Name: "Variable", Pattern: template.CodePattern},
		{Name: "Symbol", Pattern: `<>|!=|<=|>=|==|::|(?s:.)`},
		{Name: "Reserved", Pattern: word}, // assigned by lex
	})
})

func is(t lexer.Token, kind string) bool { return t.Type == definition().Symbols()[kind] }

func isReserved(name string) bool { return slices.Contains(reserved, strings.ToLower(name)) }

// lex returns the tokens of text, ending with EOF. It enforces the limits that bound parsing.
func lex(text string) ([]lexer.Token, *Error) {
	start := Pos{Line: 1, Column: 1}
	if len(text) > MaxBytes {
		return nil, Errorf(start, "the SQL is larger than %d KiB; move long lists of values to a table and join it", MaxBytes>>10)
	}
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) {
		return nil, Errorf(start, "the SQL is not UTF-8 text; save it as UTF-8")
	}
	l, err := definition().LexString("", text)
	var tokens []lexer.Token
	var previous lexer.Token
	for parens, angles, cases := 0, 0, 0; err == nil; {
		var t lexer.Token
		t, err = l.Next()
		switch {
		case t.EOF():
			return append(tokens, t), nil
		case is(t, "Invalid") && strings.ContainsAny(t.Value, "$eE"):
			return nil, Errorf(t.Pos, "%s is not supported; write strings as 'text' and variables as {name}", t.Value)
		case is(t, "Invalid"):
			return nil, Errorf(t.Pos, "%s is never closed", t.Value)
		case is(t, "Word") && is(previous, "Number") && adjacent(previous, t):
			return nil, Errorf(previous.Pos, "invalid number; put a value with a unit in quotes, as in '64MiB'")
		case is(t, "Word") && isReserved(t.Value):
			t.Type = definition().Symbols()["Reserved"]
			if strings.EqualFold(t.Value, "case") {
				cases++
			}
		case strings.EqualFold(t.Value, "end"):
			cases = max(cases-1, 0)
		case t.Value == "(" || t.Value == "[" || t.Value == "{":
			parens++
		case t.Value == ")" || t.Value == "]" || t.Value == "}":
			parens = max(parens-1, 0)
		case t.Value == "<" && slices.Contains([]string{"array", "list", "map", "row", "struct"}, strings.ToLower(previous.Value)):
			angles++
		case t.Value == ">":
			angles = max(angles-1, 0)
		}
		if max(parens+angles, cases) > maxDepth {
			return nil, tooDeep(t.Pos)
		}
		tokens, previous = append(tokens, t), t
	}
	return nil, Errorf(start, "%v", err)
}

func tooDeep(at Pos) *Error {
	return Errorf(at, "the SQL is nested more than %d levels deep; simplify it", maxDepth)
}

func adjacent(a, b lexer.Token) bool { return a.Pos.Offset+len(a.Value) == b.Pos.Offset }

// replay is a lexer over tokens. The last one stands for the end of the input.
type replay []lexer.Token

func (r *replay) Next() (lexer.Token, error) {
	t := (*r)[0]
	if len(*r) == 1 {
		return lexer.EOFToken(t.Pos), nil
	}
	*r = (*r)[1:]
	return t, nil
}

// grammar returns a parser for G that is built on first use. A branch is final once it has consumed
// a token, which keeps parsing linear; the rules look ahead explicitly where they must.
func grammar[G any]() func([]lexer.Token) (*G, *Error) {
	parser := sync.OnceValue(func() *participle.Parser[G] {
		return participle.MustBuild[G](participle.Lexer(definition()), participle.CaseInsensitive("Word", "Reserved"), participle.UseLookahead(0))
	})
	return func(tokens []lexer.Token) (*G, *Error) {
		input, _ := lexer.Upgrade(new(replay(tokens))) // replay cannot fail
		g, err := parser().ParseFromLexer(input)
		if err != nil {
			return nil, syntaxError(err, tokens)
		}
		return g, nil
	}
}

var expectedLiteral = regexp.MustCompile(`\(expected ("[^"]+")`)

// syntaxError describes a parse error. It never quotes a string, which may hold a password.
func syntaxError(err error, tokens []lexer.Token) *Error {
	at := tokens[0].Pos
	if e, ok := errors.AsType[participle.Error](err); ok {
		at = e.Position()
	}
	found, hint := "end of statement", ""
	for _, t := range tokens[:len(tokens)-1] {
		switch {
		case t.Pos != at:
		case is(t, "String"):
			found = "string"
		case is(t, "Quoted"):
			found, hint = "quoted name", "; strings take single quotes"
		default:
			found = fmt.Sprintf("%.40q", t.Value)
		}
	}
	if m := expectedLiteral.FindStringSubmatch(err.Error()); m != nil && found != "string" && hint == "" {
		hint = ", expected " + m[1]
	}
	return Errorf(at, "unexpected %s%s", found, hint)
}

// unquote returns the text of a string or name token.
func unquote(token string) string {
	if token == "" || !strings.ContainsAny(token[:1], "'\"`") {
		return token
	}
	quote := token[:1]
	return strings.ReplaceAll(token[1:len(token)-1], quote+quote, quote)
}

// QuoteString returns text as a string literal.
func QuoteString(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// QuoteName returns a name in double quotes.
func QuoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

var plainName = regexp.MustCompile(`^[a-zA-Z_]\w*$`)

// formatName quotes a name if necessary.
func formatName(name string) string {
	if plainName.MatchString(name) && !isReserved(name) {
		return name
	}
	return QuoteName(name)
}

// Lookup returns the index of name, or else of its only case-insensitive match, or -1.
func Lookup(names []string, name string) int {
	if i := slices.Index(names, name); i >= 0 {
		return i
	}
	matches := func(n string) bool { return strings.EqualFold(n, name) }
	i := slices.IndexFunc(names, matches)
	if slices.ContainsFunc(names[i+1:], matches) {
		return -1
	}
	return i
}
