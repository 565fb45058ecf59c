package sqlparse

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// Op identifies a kind of expression. Comparisons are "=", "<>", "<", "<=", ">" and ">=". The other
// binary operators are "+", "-", "*", "/", "//", "%" and "||".
type Op string

// The kinds of expressions, other than those.
const (
	Column      Op = "column" // Text is the name
	Field       Op = "field"  // of a struct; Text is the name
	String      Op = "string" // Text may contain template variables
	Number      Op = "number"
	Bool        Op = "bool"
	Null        Op = "NULL"
	Star        Op = "star" // Text is its qualifier, if any
	Cast        Op = "CAST"
	TryCast     Op = "TRY_CAST"
	CheckedCast Op = "CHECKED_CAST"
	And         Op = "AND"
	Or          Op = "OR"
	Not         Op = "NOT"
	IsNull      Op = "IS NULL"
	IsTrue      Op = "IS TRUE"
	IsFalse     Op = "IS FALSE"
	Distinct    Op = "IS DISTINCT FROM"
	In          Op = "IN"
	Between     Op = "BETWEEN"
	Like        Op = "LIKE" // Text is the escape character, if any
	ILike       Op = "ILIKE"
	Negate      Op = "negate"
	Call        Op = "call"        // Text is the function's name in lower case
	Interval    Op = "INTERVAL"    // Text is the unit, unless the argument is a string that has one
	Case        Op = "CASE"        // pairs of a condition and a result, and then the default
	SimpleCase  Op = "simple CASE" // as Case, after the value that the conditions are compared with
)

// These operators exist only while parsing, and become calls.
const (
	jsonText   Op = "->>"
	atTimeZone Op = "ATTIMEZONE"
)

// Expr is a node of an expression.
type Expr struct {
	Pos  Pos
	Op   Op
	Args []*Expr
	Text string
	Type columnar.Type // target of a cast

	Exclude []Name // of a Star
	Replace []Item // of a Star

	// Literal is the string that the user wrote, if a Column has taken its place.
	Literal string
}

// IsCast reports whether e is any kind of cast.
func (e *Expr) IsCast() bool { return e.Op == Cast || e.Op == TryCast || e.Op == CheckedCast }

// Changes reports whether a Star excludes or replaces a column.
func (e *Expr) Changes(column string) bool {
	return slices.ContainsFunc(e.Exclude, func(name Name) bool { return Loose(name.Text) == Loose(column) }) ||
		slices.ContainsFunc(e.Replace, func(item Item) bool { return Loose(item.Name) == Loose(column) })
}

// Loose returns the same text for names that differ only in case or surrounding spaces.
func Loose(name string) string { return strings.ToLower(strings.ToUpper(strings.TrimSpace(name))) }

// Walk calls visit for e, which may be nil, and its descendants.
func (e *Expr) Walk(visit func(*Expr)) {
	if e == nil {
		return
	}
	visit(e)
	for _, arg := range e.Args {
		arg.Walk(visit)
	}
	for _, item := range e.Replace {
		item.Expr.Walk(visit)
	}
}

// String returns the canonical text. It is part of plan digests, so it must never change.
func (e *Expr) String() string {
	if e == nil {
		return ""
	}
	args := make([]string, len(e.Args))
	for i, arg := range e.Args {
		args[i] = arg.String()
		if e.groups(i) {
			args[i] = "(" + args[i] + ")"
		}
	}
	switch e.Op {
	case Column:
		if e.Literal != "" {
			return QuoteString(e.Literal)
		}
		return formatName(e.Text)
	case Field:
		return args[0] + "." + formatName(e.Text)
	case String:
		return QuoteString(e.Text)
	case Number, Bool:
		return strings.ToUpper(e.Text)
	case Null:
		return string(e.Op)
	case Star:
		return e.starText()
	case Cast, TryCast, CheckedCast:
		return string(e.Op) + "(" + args[0] + " AS " + TypeName(e.Type) + ")"
	case Not:
		return "NOT " + args[0]
	case Negate:
		return "-" + args[0]
	case IsNull, IsTrue, IsFalse:
		return args[0] + " " + string(e.Op)
	case In:
		return args[0] + " IN (" + strings.Join(args[1:], ",") + ")"
	case Between:
		return args[0] + " BETWEEN " + args[1] + " AND " + args[2]
	case Call:
		return e.Text + "(" + strings.Join(args, ", ") + ")"
	case Interval:
		return strings.TrimSpace("INTERVAL " + args[0] + " " + strings.ToUpper(e.Text))
	case Case:
		return "CASE" + branchesText(args)
	case SimpleCase:
		return "CASE " + args[0] + branchesText(args[1:])
	case Like, ILike:
		if e.Text != "" {
			args[1] += " ESCAPE " + QuoteString(e.Text)
		}
	}
	return strings.Join(args, " "+string(e.Op)+" ")
}

// groups reports whether an argument needs parentheses.
func (e *Expr) groups(i int) bool {
	switch own, arg := e.precedence(), e.Args[i]; {
	case e.Op == Interval:
		return arg.Op != String && (arg.Op != Number || arg.Text[0] == '-')
	case e.Op == SimpleCase: // it may begin with a column named when
		return i == 0
	case own == primary:
		return false
	case own > predicate && e.Op != Negate && i == 0: // binary operators group from the left
		return arg.precedence() < own
	default:
		return arg.precedence() <= own
	}
}

// The precedence of predicates, and of expressions that never need parentheses.
const (
	predicate = 4
	primary   = 9
)

func (e *Expr) precedence() int {
	switch e.Op {
	case Or:
		return 1
	case And:
		return 2
	case Not:
		return 3
	case "||", jsonText:
		return 5
	case "+", "-":
		return 6
	case "*", "/", "//", "%":
		return 7
	case Negate, atTimeZone:
		return 8
	case Field, Cast, TryCast, CheckedCast, Call, Interval, Case, SimpleCase:
		return primary
	}
	if len(e.Args) == 0 {
		return primary
	}
	return predicate
}

func branchesText(args []string) string {
	var text strings.Builder
	for ; len(args) > 1; args = args[2:] {
		text.WriteString(" WHEN " + args[0] + " THEN " + args[1])
	}
	if args[0] != string(Null) {
		text.WriteString(" ELSE " + args[0])
	}
	return text.String() + " END"
}

func (e *Expr) starText() string {
	text := "*"
	if e.Text != "" {
		text = formatName(e.Text) + ".*"
	}
	var excluded, replaced []string
	for _, name := range e.Exclude {
		excluded = append(excluded, formatName(name.Text))
	}
	for _, item := range e.Replace {
		replaced = append(replaced, item.Expr.String()+" AS "+formatName(item.Name))
	}
	if excluded != nil {
		text += " EXCLUDE (" + strings.Join(excluded, ", ") + ")"
	}
	if replaced != nil {
		text += " REPLACE (" + strings.Join(replaced, ", ") + ")"
	}
	return text
}

// Item is one element of a select list.
type Item struct {
	Expr     *Expr
	Name     string // the alias, if any
	Required bool   // NULL is a data error
}

// FormatItems returns the canonical text of a select list.
func FormatItems(items []Item) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = item.Expr.String()
		if item.Name != "" && (item.Expr.Op != Column || item.Expr.Text != item.Name) {
			texts[i] += " AS " + formatName(item.Name)
		}
		if item.Required {
			texts[i] += " NOT NULL"
		}
	}
	return strings.Join(texts, ", ")
}
