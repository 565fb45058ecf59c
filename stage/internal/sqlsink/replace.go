package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// makeDeferrable is the advice for a foreign key that is in the way of a load, if the server can defer it.
const makeDeferrable = "recreate it with ON DELETE NO ACTION DEFERRABLE"

// Rows looks at the rows of a table.
type Rows interface {
	// Replaced selects the rows that a replace deletes. It returns stage.ErrRefused for an invalid scope.
	Replaced(ctx context.Context) (Selection, error)
	// QueryInt returns the first value of a query, or 0 if it has no rows. It returns stage.ErrUnverifiable
	// if the user may not run it.
	QueryInt(ctx context.Context, query string, args ...any) (int64, error)
}

// Selection is a SQL condition on a table's rows.
type Selection struct {
	Condition string
	Args      []any // the values of its parameters
	Numbered  bool  // the parameters are $1, $2 and so on, so repeating the condition needs no further values
}

// CountReplaced counts the rows that a replace would delete from a table with a quoted name, up to limit.
func CountReplaced(ctx context.Context, name string, rows Rows, limit int64) (int64, error) {
	old, err := rows.Replaced(ctx)
	if err != nil {
		return 0, err
	}
	return rows.QueryInt(ctx, fmt.Sprintf("SELECT count(*) FROM (SELECT 1 FROM %s WHERE %s LIMIT %d) t", name, old.Condition, limit), old.Args...)
}

// CheckReplace refuses the replace of a single table if a row that stays refers to a deleted one. The root of
// a table set checks its members together.
func CheckReplace(ctx context.Context, s Store) error {
	if info := s.Info(); info.Mode != "replace" || info.Role != Single {
		return nil
	}

	g, err := graphOf(ctx, s)
	if err == nil {
		_, err = g.Order(ctx)
	}
	return err
}

// checkDelete returns stage.ErrRefused if a foreign key would prevent the delete of a replaced table, or
// would change a row that is not replaced.
func (g Graph) checkDelete(ctx context.Context, k Reference) error {
	parent := g.Tables[k.To]
	var child Node
	if k.From != Outside {
		child = g.Tables[k.From]
	}

	acts := k.OnDelete >= upsert.Cascade
	losesAllChildren := child.IsEmptied() || k.From == k.To && parent.ReplaceWhere == ""
	switch {
	case losesAllChildren, k.OnDelete == upsert.Tolerate, acts && parent.AllowsCascades():
		return nil
	case !acts && child.Mode == "replace": // children are cleared first, so the referring rows may be gone in time
		return nil
	case !acts && k.From != Outside && parent.ReplaceWhere == "": // every run but the first would fail
		return parent.Referenced(k.String())
	}

	action := "replacing the rows of " + parent.Name
	found, err := parent.hasReferrer(ctx, k)
	isUnknown := errors.Is(err, stage.ErrUnverifiable)
	switch {
	case isUnknown && acts:
		return upsert.RefuseUncheckedCascade(action, k.Child, k.Link)
	case isUnknown: // the server checks the key
		return nil
	case err != nil || !found:
		return err
	case acts:
		return upsert.RefuseCascade(action, k.Child, k.Link)
	}
	return parent.Referenced(k.String())
}

// hasReferrer reports whether a row that stays refers, through a foreign key, to one that the table's replace deletes.
func (t Node) hasReferrer(ctx context.Context, k Reference) (bool, error) {
	if k.Unreadable || t.Filtered {
		return false, stage.ErrUnverifiable
	}
	deleted, err := t.Replaced(ctx)
	if err != nil {
		return false, err
	}

	query := "SELECT 1 FROM " + k.Child + " WHERE (" + strings.Join(k.Columns, ", ") + ") IN (SELECT " + strings.Join(k.Referenced, ", ") +
		" FROM " + k.Parent + " WHERE " + deleted.Condition + ")"
	args := deleted.Args
	if k.From == k.To {
		query += " AND (" + deleted.Condition + ") IS NOT TRUE"
	}
	if k.From == k.To && !deleted.Numbered {
		args = slices.Concat(args, args)
	}

	found, err := t.QueryInt(ctx, query+" LIMIT 1", args...)
	return found != 0, err
}

// Referenced returns the stage.ErrUnpublishable of a replace whose delete a foreign key prevents.
func (info Info) Referenced(key string) error {
	return cause.Tag(advice.Errorf("cannot replace the rows of %s, because the foreign key %s refers to them; %s", info.Name, key, info.ReferencedAdvice()),
		stage.ErrUnpublishable)
}

// ReferencedAdvice says how to replace rows that another table refers to.
func (info Info) ReferencedAdvice() advice.Text {
	flags := advice.Flags("--mode upsert", "--delete-missing")
	if info.ReplaceWhere != "" {
		flags = advice.Flags("--mode upsert")
	}

	inPlace := advice.Textf("replace that table too, or update the rows in place with %s", flags)
	if info.Role == Single {
		inPlace = advice.Textf("replace both tables in one job, or update the rows in place with %s and %s", flags, advice.Flags("--primary-key"))
	}

	if info.Defers {
		return advice.Textf("%s, %s", makeDeferrable, inPlace)
	}
	return inPlace
}
