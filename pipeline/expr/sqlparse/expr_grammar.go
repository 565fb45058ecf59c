package sqlparse

import (
	"cmp"

	"github.com/alecthomas/participle/v2/lexer"
)

// Words such as END, INTERVAL and ILIKE are keywords only where a name cannot stand, because jobs use
// them as unquoted column names.

type orRule struct {
	Terms []*andRule `parser:"@@ ('OR' @@)*"`
}

type andRule struct {
	Terms []*predicateRule `parser:"@@ ('AND' @@)*"`
}

type predicateRule struct {
	Nots    []string     `parser:"@'NOT'*"`
	Left    *valueRule   `parser:"@@"`
	Compare string       `parser:"( @('=' | '==' | '<>' | '!=' | '<=' | '>=' | '<' | '>')"`
	Right   *valueRule   `parser:"  @@"`
	Negated bool         `parser:"| (?= 'NOT'? ('IN' '(' | 'BETWEEN' | 'LIKE' | 'ILIKE')) @'NOT'?"`
	In      []*valueRule `parser:"  ( 'IN' '(' @@ (',' @@)* ')'"`
	Between []*valueRule `parser:"  | 'BETWEEN' @@ 'AND' @@"`
	Like    string       `parser:"  | @('LIKE' | 'ILIKE')"`
	Pattern *valueRule   `parser:"    @@"`
	Escape  string       `parser:"    ('ESCAPE' @String)? ) )?"`
	Is      *isRule      `parser:"('IS' @@)?"`
}

type isRule struct {
	Negated  bool       `parser:"@'NOT'?"`
	Value    string     `parser:"( @('NULL' | 'TRUE' | 'FALSE' | 'UNKNOWN')"`
	Distinct *valueRule `parser:"| 'DISTINCT' 'FROM' @@ )"`
}

// valueRule is operands and binary operators. The builder applies their precedence.
type valueRule struct {
	First *operandRule   `parser:"@@"`
	Rest  []*operateRule `parser:"@@*"`
}

type operateRule struct {
	Operator string       `parser:"@('+' | '-' ((?= '>' '>') '>' '>')? | '*' | '/' '/'? | '%' | '|' '|' | (?= 'AT' 'TIME') 'AT' 'TIME' 'ZONE')"`
	Operand  *operandRule `parser:"@@"`
}

type operandRule struct {
	Pos      Pos
	Signs    []string      `parser:"@('-' | '+')*"`
	Number   string        `parser:"( @Number"`
	String   string        `parser:"| @(String | Variable)"`
	Keyword  string        `parser:"| @('TRUE' | 'FALSE' | 'NULL')"`
	Group    *orRule       `parser:"| '(' @@ ')'"`
	Cast     string        `parser:"| (?= ('CAST' | 'TRY_CAST' | 'CHECKED_CAST' '(')) @(Reserved | Word)"`
	Value    *orRule       `parser:"  '(' @@"`
	As       *typeRule     `parser:"  'AS' @@ ')'"`
	Case     *caseRule     `parser:"| 'CASE' @@"`
	Interval *intervalRule `parser:"| (?= 'INTERVAL' (Number | String | Variable | '(')) 'INTERVAL' @@"`
	Call     *callRule     `parser:"| (?= Word '(') @@"`
	Type     *typeRule     `parser:"| (?= Word (String | Variable | 'WITH' | 'WITHOUT')) @@"`
	Typed    string        `parser:"  @(String | Variable)"`
	Path     []string      `parser:"| @(Word | Quoted) ('.' @(Word | Quoted | Reserved))* )"`
	Parts    []*partRule   `parser:"@@*"`
	Casts    []*typeRule   `parser:"('::' @@)*"`
}

// partRule chooses an element of a list or a field of a struct.
type partRule struct {
	Index *orRule `parser:"  '[' @@ ']'"`
	Field string  `parser:"| '.' @(Word | Quoted | Reserved)"`
}

type caseRule struct {
	Value    *orRule     `parser:"((?! 'WHEN') @@)?"`
	Branches []*whenRule `parser:"@@+"`
	Else     *orRule     `parser:"('ELSE' @@)? 'END'"`
}

type whenRule struct {
	When *orRule `parser:"'WHEN' @@"`
	Then *orRule `parser:"'THEN' @@"`
}

type intervalRule struct {
	Pos    Pos
	Number string  `parser:"( @Number"`
	String string  `parser:"| @(String | Variable)"`
	Group  *orRule `parser:"| '(' @@ ')' )"`
	Unit   string  `parser:"((?! 'WHEN' | 'THEN' | 'ELSE' | 'END') @Word)?"`
}

// callRule also has the keywords of EXTRACT, POSITION, SUBSTRING and TRIM.
type callRule struct {
	Name  string          `parser:"@Word '('"`
	Side  string          `parser:"((?= ('BOTH' | 'LEADING' | 'TRAILING') (String | 'FROM')) @Word 'FROM'?)?"`
	First *orRule         `parser:"( @@"`
	Rest  []*argumentRule `parser:"  @@* )? ')'"`
}

type argumentRule struct {
	Separator string  `parser:"@(',' | 'FROM' | 'FOR' | 'IN')"`
	Value     *orRule `parser:"@@"`
}

type itemRule struct {
	Pos      Pos
	Star     *starRule `parser:"  (?= ((Word | Quoted) '.')? '*') @@"`
	Value    *orRule   `parser:"| @@"`
	Alias    string    `parser:"  ('AS' @(Word | Quoted | Reserved) | @(Word | Quoted))?"`
	Required bool      `parser:"  @('NOT' 'NULL')?"`
}

type starRule struct {
	Qualifier string         `parser:"(@(Word | Quoted) '.')? '*'"`
	Exclude   []*nameRule    `parser:"(('EXCLUDE' | 'EXCEPT') ('(' @@ (',' @@)* ')' | @@))?"`
	Replace   []*replaceRule `parser:"('REPLACE' '(' @@ (',' @@)* ')')?"`
}

type replaceRule struct {
	Value *orRule `parser:"@@"`
	Name  string  `parser:"'AS' @(Word | Quoted | Reserved)"`
}

type itemsRule struct {
	Items []*itemRule `parser:"@@ (',' @@)*"`
}

var (
	filters     = memo[orRule]{rule: grammar[orRule]()}
	selectLists = memo[itemsRule]{rule: grammar[itemsRule]()}
)

func parse[G any](text string, rule func([]lexer.Token) (*G, *Error)) (*G, *Error) {
	tokens, err := lex(text)
	if err != nil {
		return nil, err
	}
	return rule(tokens)
}

// ParseExpr parses an expression. It returns nil for "".
func ParseExpr(text string) (*Expr, *Error) {
	if text == "" {
		return nil, nil
	}
	r, err := filters.parse(text)
	if err != nil {
		return nil, err
	}
	var b builder
	e := b.or(r)
	return e, cmp.Or(b.errs...)
}

// ParseItems parses a select list. It returns nil for "".
func ParseItems(text string) ([]Item, *Error) {
	if text == "" {
		return nil, nil
	}
	r, err := selectLists.parse(text)
	if err != nil {
		return nil, err
	}
	var b builder
	items := b.items(r)
	return items, cmp.Or(b.errs...)
}
