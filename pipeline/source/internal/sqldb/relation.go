package sqldb

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Dialect selects the lexical rules of a database.
type Dialect int

// The dialects.
const (
	Postgres Dialect = iota
	MySQL
	SQLite
)

// Quote quotes an identifier.
func (d Dialect) Quote(name string) string {
	if d == Postgres {
		return dbconn.QuotePostgres(name)
	}
	// SQLite would take an unknown name in double quotes for a string.
	return "`" + strings.ReplaceAll(name, "`", "``") + "`"
}

// Relation is a table or a query, optionally filtered.
type Relation struct {
	Table  string   // quoted; "" for a query
	Only   bool     // in PostgreSQL, without the tables that inherit from it
	Index  string   // in MySQL, the quoted index through which the table must be read, or ""
	Query  string   // with placeholders
	Args   []string // one per placeholder
	Filter string   // what follows WHERE; "" selects all rows
	Order  string   // what follows ORDER BY; set only with a Filter
}

// Where returns the relation restricted by a condition, which may be empty.
func (r Relation) Where(condition string) Relation {
	if r.Filter != "" && condition != "" {
		r.Filter += " AND "
	}
	if condition != "" {
		r.Filter += "(" + condition + ")"
	}
	return r
}

// Select returns a statement that selects expressions from the relation. A query becomes a subquery,
// followed by a newline in case it ends with a line comment.
func (r Relation) Select(expressions ...string) string {
	s := "SELECT " + strings.Join(expressions, ", ") + " FROM "
	if r.Only {
		s += "ONLY "
	}
	s += cmp.Or(r.Table, "("+r.Query+"\n) AS q")
	if r.Index != "" {
		s += " FORCE INDEX (" + r.Index + ")"
	}
	if r.Filter != "" {
		s += " WHERE " + r.Filter
	}
	if r.Order != "" {
		s += " ORDER BY " + r.Order
	}
	return s
}

// namePart matches a schema or table name: in double quotes, in backticks, or unquoted.
const namePart = "(\"(?:[^\"]|\"\")+\"|`(?:[^`]|``)+`|[^.\"`][^.]*)"

var (
	tableName   = regexp.MustCompile(`^(?:` + namePart + `\.)?` + namePart + `$`)
	word        = regexp.MustCompile(`^[\w[:^ascii:]][\w$[:^ascii:]]*`)            // a keyword, identifier or number
	dollarQuote = regexp.MustCompile(`^\$([A-Za-z_[:^ascii:]][\w[:^ascii:]]*)?\$`) // PostgreSQL's $$ or $tag$
	placeholder = regexp.MustCompile(`^\$\d+`)                                     // PostgreSQL's $1
	namedParam  = regexp.MustCompile(`^[:@$][\w[:^ascii:]]+`)                      // SQLite's :name, @name or $name
)

// table returns the relation for NAME or SCHEMA.NAME. Either part may be quoted.
func (d Dialect) table(name string) (Relation, error) {
	match := tableName.FindStringSubmatch(name)
	if match == nil || strings.ContainsRune(name, 0) {
		return Relation{}, Refusef("invalid table name %q; use NAME or SCHEMA.NAME, with double quotes around a part that contains a dot", name)
	}

	var parts []string
	for _, part := range match[1:] {
		if part != "" {
			parts = append(parts, d.Quote(unquote(part)))
		}
	}
	return Relation{Table: strings.Join(parts, ".")}, nil
}

// Name returns the unquoted parts of the name of a relation that is a table. The schema may be empty.
func (r Relation) Name() (schema, table string) {
	match := tableName.FindStringSubmatch(r.Table)
	if match == nil { // SQLite allows an empty name
		return "", ""
	}
	return unquote(match[1]), unquote(match[2])
}

// unquote removes the double quotes or backticks around a part of a name, and undoubles those inside
// it. An unquoted part is returned unchanged.
func unquote(part string) string {
	for _, q := range []string{`"`, "`"} {
		if strings.HasPrefix(part, q) {
			return strings.ReplaceAll(part[1:len(part)-1], q+q, q)
		}
	}
	return part
}

// query returns the relation for a user's query. It replaces template variables such as {day} with
// placeholders, whose values come from vars, and removes a trailing semicolon. It rejects a second
// statement, the database's own placeholders, and variables that cannot be bound.
func (d Dialect) query(text string, vars map[string]string) (r Relation, err error) {
	var out strings.Builder
	ended := false // whether a semicolon has ended the statement
	for at := 0; at < len(text); {
		fail := func(format string, args ...any) (Relation, error) {
			return Relation{}, Refusef("query line %d: %s", 1+strings.Count(text[:at], "\n"), fmt.Sprintf(format, args...))
		}

		kind, n := d.token(text[at:])
		if n < 0 {
			return fail("unterminated quote or comment")
		}
		token := text[at : at+n]

		switch {
		case token == ";", ended && kind == blank:
			// Drop the semicolon, and the white space and comments after it.
			ended = true
			token = ""
		case ended:
			return fail("found a second statement; use a single SELECT")
		case kind == parameter:
			return fail("parameter %s has no value; write {name} and pass --var name=VALUE", token)
		case kind == quoted:
			for _, name := range plan.VariablesOf(token) {
				_, defined := vars[name]
				if _, formatted := template.KeyFormat(name); formatted {
					defined = template.IsKeyFormatInCode(name) // '{key: 1}' is data
				}
				if defined {
					return fail("{%[1]s} is inside quotes, where it cannot be bound; remove the quotes, as in day = {%[1]s}. For the literal text, write concat('{', '%[1]s}')", name)
				}
			}
		case kind == variable:
			name := token[1 : n-1]
			value, defined := vars[name]
			if template.IsKey(name) && vars[plan.VarKey] == "" {
				return fail("%s has no value; pass --key", token)
			}
			if _, formatted := template.KeyFormat(name); formatted && (!defined || !template.IsKeyFormatInCode(name)) {
				return fail("%s requires a key such as 2026-11-30, and a strftime format such as {key:%%Y%%m%%d}", token)
			}
			if !defined {
				return fail("%s is not defined; pass --var %s=VALUE", token, name)
			}
			r.Args = append(r.Args, value)
			token = " ? "
			if d == Postgres {
				token = fmt.Sprintf(" $%d ", len(r.Args))
			}
		}

		out.WriteString(token)
		at += n
	}

	r.Query = out.String()
	return r, nil
}

// tokenKind classifies a piece of SQL text, as far as binding variables requires.
type tokenKind int

const (
	other     tokenKind = iota
	blank               // white space or a comment
	quoted              // a string or a quoted identifier
	variable            // {name}
	parameter           // the database's own placeholder
)

// token returns the kind and length of the first token of s, which must not be empty. The length is
// -1 for an unterminated quote or comment.
func (d Dialect) token(s string) (tokenKind, int) {
	switch c := s[0]; {
	case c <= ' ':
		return blank, 1
	case d.startsLineComment(s):
		line, _, _ := strings.Cut(s, "\n")
		return blank, len(line)
	case strings.HasPrefix(s, "/*") && d == Postgres:
		return blank, nestedCommentLength(s)
	case strings.HasPrefix(s, "/*"):
		return blank, lengthThrough(s, 2, "*/")
	case c == '\'', c == '"', c == '`' && d != Postgres:
		backslashEscapes := d == MySQL && c != '`'
		return quoted, quotedLength(s, 0, backslashEscapes)
	case d == Postgres && (c == 'E' || c == 'e') && strings.HasPrefix(s[1:], "'"):
		// PostgreSQL allows backslash escapes in a string like E'a\n'.
		return quoted, quotedLength(s, 1, true)
	case d == Postgres && dollarQuote.MatchString(s):
		tag := dollarQuote.FindString(s)
		return quoted, lengthThrough(s, len(tag), tag)
	case d == SQLite && c == '[':
		return quoted, lengthThrough(s, 1, "]")
	case d == SQLite && namedParam.MatchString(s):
		return parameter, len(namedParam.FindString(s))
	case d == Postgres && placeholder.MatchString(s):
		return parameter, len(placeholder.FindString(s))
	case d != Postgres && c == '?':
		return parameter, 1
	case c == '{':
		// The braces must enclose exactly one variable name, unlike MySQL's {d '2020-01-01'}.
		n := max(0, lengthThrough(s, 1, "}"))
		if names := plan.VariablesOf(s[:n]); len(names) == 1 && len(names[0]) == n-2 {
			return variable, n
		}
	}

	return other, max(1, len(word.FindString(s)))
}

// startsLineComment reports whether s begins with a comment that runs to the end of the line. MySQL
// requires white space after "--", and also accepts "#".
func (d Dialect) startsLineComment(s string) bool {
	if strings.HasPrefix(s, "--") {
		return d != MySQL || len(s) == 2 || s[2] <= ' '
	}
	return s[0] == '#' && d == MySQL
}

// lengthThrough returns the length of s up to and including the first occurrence of end at or after
// the index from, or -1 if there is none.
func lengthThrough(s string, from int, end string) int {
	if i := strings.Index(s[from:], end); i >= 0 {
		return from + i + len(end)
	}
	return -1
}

// quotedLength returns the length of s up to and including the quote that closes s[open], or -1 if
// there is none. A doubled quote does not close it. If backslash is true, a backslash escapes the
// next byte.
func quotedLength(s string, open int, backslash bool) int {
	for i := open + 1; i < len(s); i++ {
		isEscape := s[i] == '\\' && backslash
		isDoubledQuote := s[i] == s[open] && i+1 < len(s) && s[i+1] == s[open]
		switch {
		case isEscape, isDoubledQuote:
			i++
		case s[i] == s[open]:
			return i + 1
		}
	}
	return -1
}

// nestedCommentLength returns the length of the block comment at the start of s, or -1 if it is
// unterminated. The comment may contain other block comments, as PostgreSQL allows.
func nestedCommentLength(s string) int {
	for i, depth := 0, 0; i+1 < len(s); i++ {
		switch s[i : i+2] {
		case "/*":
			i++
			depth++
		case "*/":
			i++
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return -1
}
