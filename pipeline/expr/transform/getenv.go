package transform

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// getenv yields a value that does not count as a constant, so that it is never folded, and no error of the
// compiler can quote it.
func getenv(c *compiler, e *sqlparse.Expr, _ []value) value {
	name := e.Args[0].Text
	secret := literal(c.Env[name])
	return value{Column: columnar.Column{Type: stringType}, eval: func(f *frame) *columnar.Vector {
		if c.Env[name] == "" {
			f.halt = &format.DataError{Offset: format.Unplaced, Reason: advice.Textf("%s has no value", e.String())}
		}
		return secret.eval(f)
	}}
}

func namesVariable(call *sqlparse.Expr) bool {
	_, ok := sqlparse.EnvNames(call.String())
	return ok
}

// exposesEnv reports whether the result of e can show a value of getenv, rather than a hash of it.
func exposesEnv(e *sqlparse.Expr) bool {
	if e.Op == sqlparse.Call && (e.Text == "md5" || e.Text == "sha256") {
		return false
	}
	return isGetenv(e) || slices.ContainsFunc(e.Args, exposesEnv)
}

func isGetenv(e *sqlparse.Expr) bool { return e.Op == sqlparse.Call && e.Text == sqlparse.Getenv }

// discreetly wraps eval so that its errors quote no value if e calls getenv.
func discreetly[T any](e *sqlparse.Expr, eval func(*frame) T) func(*frame) T {
	calls := false
	e.Walk(func(e *sqlparse.Expr) { calls = calls || isGetenv(e) })
	if !calls {
		return eval
	}

	return func(f *frame) T {
		earlier := len(f.failed)
		halted := f.halt != nil
		result := eval(f)
		for _, failure := range f.failed[earlier:] {
			HideValue(failure)
		}
		if f.halt != nil && !halted {
			HideValue(f.halt)
		}
		return result
	}
}

// HideValue removes from an error a value that may derive from getenv.
func HideValue(e *format.DataError) {
	if e.Value != "" {
		e.Value = ""
		e.Reason = advice.Textf("a value that is not shown because of getenv %s", e.Reason)
	}
}
