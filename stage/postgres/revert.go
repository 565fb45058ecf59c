package postgres

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

const (
	checkConstraint = " CONSTRAINT clinkctl_revert"

	// limitRevert keeps the scan or rewrite of a large table from locking out its users for long.
	limitRevert = "SET LOCAL statement_timeout = '5s'"
)

// revert plans the clauses that give a column its original definition, and the checks that no value changes.
func (t *editedTable) revert(c column, was features.Original) {
	name := dbconn.QuotePostgres(c.name)
	if was.Declared == "" {
		t.checks = append(t.checks, "num_nonnulls("+name+") = 0") // IS NULL also holds for a row of NULLs
		t.Dropped = append(t.Dropped, c.name)
		t.clauses = append(t.clauses, "DROP COLUMN "+name)
		return
	}

	if was.Declared != c.declared {
		t.checks = append(t.checks, fmt.Sprintf("%s::%s::text::%s::text = %[1]s::text", name, was.Declared, c.declared))
		t.Changed = append(t.Changed, c.name)
		t.clauses = append(t.clauses, fmt.Sprintf("ALTER COLUMN %s TYPE %s%s USING %[1]s::%[2]s", name, was.Declared, c.collation))
	}
	if was.NotNull && !c.notNull {
		t.clauses = append(t.clauses, "ALTER COLUMN "+name+" SET NOT NULL")
	}
}

// checkStatements returns statements that fail unless every row meets the table's checks. Unlike a query,
// a constraint also covers the rows that a security policy hides.
func (t *editedTable) checkStatements() []string {
	if t.checks == nil {
		return nil
	}
	return []string{
		limitRevert,
		"ALTER TABLE " + t.name + " ADD" + checkConstraint + " CHECK (" + strings.Join(t.checks, " AND ") + ")",
		"ALTER TABLE " + t.name + " DROP" + checkConstraint,
	}
}

// isCheckStatement reports whether a statement is one of checkStatements, which leave no change to report.
func isCheckStatement(statement string) bool {
	return statement == limitRevert || strings.Contains(statement, checkConstraint)
}
