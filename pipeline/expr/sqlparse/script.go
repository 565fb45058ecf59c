package sqlparse

import (
	"slices"
	"strings"

	"github.com/alecthomas/participle/v2/lexer"

	"github.com/clinkctl/clinkctl/columnar"
)

// Script is a SQL job file.
type Script struct {
	Settings []Option
	Tables   []*Table
	Inserts  []*Insert
}

// Name is an identifier.
type Name struct {
	Pos  Pos
	Text string
}

// Option is a table option or a SET statement.
type Option struct {
	Name      // in lower case
	Value any // a string, or a []any of strings
}

// Table is a CREATE TABLE statement.
type Table struct {
	Name
	IfNotExists bool
	Columns     []columnar.Column // none if they are derived; an invalid type has Kind 0
	Positions   []Pos             // of the columns
	Keys        [][]Name          // one per PRIMARY KEY clause
	Options     []Option
}

// Insert is an INSERT INTO statement, or the query of CREATE TABLE ... AS.
type Insert struct {
	Table   Name
	Columns []Name
	Query   Query
}

type nameRule struct {
	Pos  Pos
	Text string `parser:"@(Word | Quoted | Reserved)"`
}

type optionRule struct {
	Pos   Pos
	Key   string   `parser:"@(String | Quoted | (Word | Reserved) ('.' (Word | Reserved))*) '='"`
	Value string   `parser:"( @(String | Number | Word | 'TRUE' | 'FALSE')"`
	List  []string `parser:"| '(' @String (',' @String)* ')' )"`
}

type elementRule struct {
	Key         []*nameRule       `parser:"  (?= 'PRIMARY' 'KEY' | 'CONSTRAINT' (Word | Quoted) 'PRIMARY') ('CONSTRAINT' (Word | Quoted))? 'PRIMARY' 'KEY' '(' @@ (',' @@)* ')' ('NOT' 'ENFORCED')?"`
	Unsupported *unsupportedRule  `parser:"| (?= ('UNIQUE' | 'CHECK') '(' | 'FOREIGN' 'KEY' | 'CONSTRAINT' | 'WATERMARK' 'FOR') @@"`
	Name        *nameRule         `parser:"| @@"`
	Type        *typeRule         `parser:"  @@"`
	Constraints []*constraintRule `parser:"  @@*"`
}

type constraintRule struct {
	NotNull     bool             `parser:"  'NOT' (@'NULL' | 'ENFORCED') | 'NULL' | 'COMMENT' String"`
	Key         bool             `parser:"| @'PRIMARY' 'KEY'"`
	Unsupported *unsupportedRule `parser:"| @@"`
}

// unsupportedRule skips a constraint, so that the rest of the file is still checked.
type unsupportedRule struct {
	Pos    Pos
	Name   string       `parser:"@('UNIQUE' | 'CHECK' | 'DEFAULT' | 'REFERENCES' | 'FOREIGN' | 'CONSTRAINT' | 'WATERMARK' | 'METADATA')"`
	Groups []*groupRule `parser:"(@@ | ~(',' | ')'))*"`
}

type groupRule struct {
	Groups []*groupRule `parser:"'(' (@@ | ~')')* ')'"`
}

type createRule struct {
	IfNotExists bool           `parser:"'CREATE' 'TEMPORARY'? 'TABLE' (@'IF' 'NOT' 'EXISTS')?"`
	Name        *nameRule      `parser:"@@"`
	Elements    []*elementRule `parser:"('(' @@ (',' @@)* ')')?"`
	Options     []*optionRule  `parser:"('WITH' '(' @@ (',' @@)* ')')?"`
	Query       []string       `parser:"('AS' @('SELECT' | 'WITH' | 'VALUES' | 'FROM' | '(') @~';'*)?"`
}

type insertRule struct {
	Table   *nameRule   `parser:"'INSERT' 'INTO' @@"`
	Columns []*nameRule `parser:"( (?! '(' ('SELECT' | 'WITH' | '(')) '(' @@ (',' @@)* ')' )?"`
	Query   []string    `parser:"@('SELECT' | 'WITH' | 'VALUES' | 'FROM' | '(') @~';'*"`
}

type statementRule struct {
	Create *createRule `parser:"  @@"`
	Insert *insertRule `parser:"| @@"`
	Set    *optionRule `parser:"| 'SET' @@"`
}

var parseStatement = grammar[statementRule]()

// ParseScript parses a job file. After syntax errors, of which it reports one per statement, the
// script is nil. After other errors, it can still be checked further.
func ParseScript(text string) (*Script, []*Error) {
	tokens, err := lex(text)
	if err != nil {
		return nil, []*Error{err}
	}
	var b builder
	s, parsed := &Script{}, true
	for len(tokens) > 0 {
		end := 1 + slices.IndexFunc(tokens, func(t lexer.Token) bool { return t.EOF() || t.Value == ";" })
		if statement := withoutStatementSet(tokens[:end]); len(statement) > 1 && !b.ok(b.statement(s, statement)) {
			parsed = false
		}
		tokens = tokens[end:]
	}
	if !parsed {
		s = nil
	}
	return s, b.errs
}

// withoutStatementSet removes the words that group INSERTs in Flink SQL. Those of a job commit together anyway.
func withoutStatementSet(tokens []lexer.Token) []lexer.Token {
	for _, phrase := range []string{"execute statement set begin", "begin statement set", "end"} {
		if words := strings.Fields(phrase); len(tokens) > len(words) && slices.EqualFunc(tokens[:len(words)], words, func(t lexer.Token, word string) bool { return isAny(t, word) }) {
			return tokens[len(words):]
		}
	}
	return tokens
}

func (b *builder) statement(s *Script, tokens []lexer.Token) *Error {
	if err := unsupportedStatement(tokens); err != nil {
		return err
	}
	for i := 1; i+1 < len(tokens); i++ {
		if isAny(tokens[i], "create", "insert") && isAny(tokens[i+1], "table", "into") {
			return Errorf(tokens[i].Pos, "missing semicolon before %s", tokens[i].Value)
		}
	}
	r, err := parseStatement(tokens)
	insert := func(table *nameRule, columns []*nameRule, query []string) *Error {
		q := Query{tokens[len(tokens)-1-len(query):]}
		s.Inserts = append(s.Inserts, &Insert{names(table)[0], names(columns...), q})
		return q.checkParentheses()
	}
	switch {
	case err != nil:
		return withHint(err, tokens, statementHint)
	case r.Create != nil:
		s.Tables = append(s.Tables, b.table(r.Create))
		if r.Create.Query != nil {
			return insert(r.Create.Name, nil, r.Create.Query)
		}
	case r.Set != nil:
		s.Settings = append(s.Settings, r.Set.option())
	default:
		return insert(r.Insert.Table, r.Insert.Columns, r.Insert.Query)
	}
	return nil
}

func isAny(t lexer.Token, words ...string) bool { return Lookup(words, t.Value) >= 0 }

func names(rules ...*nameRule) (all []Name) {
	for _, r := range rules {
		all = append(all, Name{r.Pos, unquote(r.Text)})
	}
	return all
}

func (r *optionRule) option() Option {
	o := Option{Name{r.Pos, strings.ToLower(unquote(r.Key))}, unquote(r.Value)}
	var list []any
	for _, element := range r.List {
		list = append(list, unquote(element))
		o.Value = list
	}
	return o
}

func (b *builder) table(r *createRule) *Table {
	t := &Table{Name: names(r.Name)[0], IfNotExists: r.IfNotExists}
	for _, e := range r.Elements {
		b.unsupported(e.Unsupported)
		if e.Key != nil {
			t.Keys = append(t.Keys, names(e.Key...))
		}
		if e.Name == nil {
			continue
		}
		typ, err := e.Type.resolve()
		b.ok(err)
		c := columnar.Column{Name: unquote(e.Name.Text), Type: typ}
		for _, constraint := range e.Constraints {
			b.unsupported(constraint.Unsupported)
			c.Required = c.Required || constraint.NotNull
			if constraint.Key {
				t.Keys = append(t.Keys, names(e.Name))
			}
		}
		t.Columns, t.Positions = append(t.Columns, c), append(t.Positions, e.Name.Pos)
	}
	for _, o := range r.Options {
		t.Options = append(t.Options, o.option())
	}
	return t
}

func (b *builder) unsupported(r *unsupportedRule) {
	if r != nil {
		b.ok(Errorf(r.Pos, "%s is not supported; only NOT NULL and PRIMARY KEY are, so remove it", strings.ToUpper(r.Name)))
	}
}
