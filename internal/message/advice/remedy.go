package advice

import "github.com/clinkctl/clinkctl/internal/message/cause"

// A message about one table marks the setting or statement that removes its cause. Tables with the same
// cause are then reported together, with one remedy for all.

// Fixing marks a setting as one that removes a cause from all of a job's tables.
func (s Setting) Fixing(why cause.Cause) Setting {
	s.Fixes = why
	return s
}

// Statement names SQL that removes a cause from one table.
func Statement(why cause.Cause, sql string) Setting {
	return Setting{Fixes: why, SQL: true, text: sql}
}

// SQL names statements that fix an error, and that no other table's remedy is combined with.
func SQL(statements string) Setting { return Setting{SQL: true, text: statements} }

// HasSQL reports whether a text, or an error nested in it, names statements to run.
func (t Text) HasSQL() (found bool) {
	t.In(func(s Setting) string {
		found = found || s.SQL
		return s.text
	})
	return found
}

// OrForSchema adds to a Statement the SQL that does the same for every table of its schema.
func (s Setting) OrForSchema(sql string) Setting {
	s.ForSchema = sql
	return s
}

// Remedies returns the marked settings and statements of a text, including those of nested errors.
func (t Text) Remedies() (found []Setting) {
	t.In(func(s Setting) string {
		if s.Fixes != "" {
			found = append(found, s)
		}
		return s.text
	})
	return found
}
