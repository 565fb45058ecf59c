package cursorcheck

import (
	"fmt"
	"slices"
)

// Add returns losses with a newly found one, and reports whether that was unknown. Losses of one
// kind are merged, which bounds the size of a commit record.
func Add(losses []Loss, found Loss) (_ []Loss, added bool) {
	losses = slices.Clone(losses)
	i := slices.IndexFunc(losses, func(l Loss) bool { return l.Kind == found.Kind })
	if i < 0 {
		return append(losses, found), true
	}
	known := &losses[i]
	if found.Rows == 0 && known.Through == found.Through {
		return losses, false
	}
	if found.Kind == Regressed && known.After != found.After { // either may be the lower one
		known.After = ""
	}
	if found.Files != "" {
		known.Files += ", " + found.Files
	}
	known.Rows += found.Rows
	known.Through = found.Through
	known.Highest = found.Highest
	return losses, true
}

// String describes the loss to users.
func (l Loss) String() string {
	if table := l.Table; table != "" {
		l.Table = ""
		return "table " + table + ": " + l.String()
	}
	switch l.Kind {
	case Regressed:
		return fmt.Sprintf("the cursor's highest value was %s, below the position %s, as after a restore or a restarted counter, and new rows up to that position are not exported",
			l.Highest, l.Through)
	case LostFiles:
		return fmt.Sprintf("the destination was restored to before run %s, and lacks the rows of files that the source no longer had: %s", l.Through, l.Files)
	case StaleRows:
		return "they keep their earlier values, although " + l.Change
	case Emptied:
		return "destination " + l.To + " was found without any of the rows that had been exported to it"
	case DeclaredLost:
		return "a destination lacks some or all of the rows " + l.span()
	case ReplacedSource:
		return "the table was replaced or rewritten, and its last exported row differs, so the rows up to " + l.Through + " may be new ones. If it was only altered or rebuilt, nothing is missing"
	case ReusedID:
		return "row " + l.Through + " has changed since its export. Without AUTOINCREMENT, SQLite gives the IDs of the last deleted rows to new ones, " +
			"so that row and those just before it may be new. If it was only updated, no row is missing"
	case AheadOfClock:
		return fmt.Sprintf("the position %s was ahead of the server's clock, so new rows up to it are not exported; check the clock and the cursor's time zone", l.Through)
	}
	rows := fmt.Sprintf("%d rows", l.Rows)
	if l.Rows == 1 {
		rows = "1 row"
	}
	return fmt.Sprintf("the job has missed at least %s with a cursor value %s, committed later than the lag allows", rows, l.span())
}

func (l Loss) span() string {
	if l.After == "" {
		return "up to " + l.Through
	}
	return "after " + l.After + " and up to " + l.Through
}

// Cause describes the loss without any value of the cursor.
func (l Loss) Cause() string {
	switch l.Kind {
	case Regressed:
		return "the cursor has gone back, so new rows are skipped"
	case LostFiles:
		return "a restored destination lacks files that the source no longer has"
	case StaleRows:
		return "a migration has changed rows that the job has passed"
	case Emptied:
		return "a destination was emptied or recreated, so it lacks the earlier rows"
	case DeclaredLost:
		return "rows that the job has passed were declared lost"
	case ReplacedSource:
		return "the source table seems to have been replaced or reloaded, so its first rows are skipped"
	case ReusedID:
		return "the last exported row has changed, so its ID may have been used again"
	case AheadOfClock:
		return "the position was ahead of the server's clock, so new rows are skipped"
	}
	return "rows were committed behind the job's position"
}
