// Package sift finds the rows that a server refuses, with few statements.
package sift

// Refusal is a server's reason for storing none of some rows.
type Refusal struct {
	Row int // which of them is at fault, from 1; 0 if the server has not said
	Err error
}

// Rows stores rows in order, and passes each one that the server refuses to refused, whose error ends the
// search. try must store all of the rows that it gets, or store none and return the refusal.
//
// After a refusal, Rows bisects, unless the server has named the row. The steps then grow again, so that
// frequent refusals resend little.
func Rows[T any](rows []T, try func([]T) (*Refusal, error), refused func(T, error) error) error {
	step := len(rows) // the number of rows to try at once
	suspects := 0     // if positive, a bad row is among this many leading rows
	for len(rows) > 0 {
		if suspects > 0 {
			step = (suspects + 1) / 2
		}
		step = min(step, len(rows))

		refusal, err := try(rows[:step])
		switch {
		case err != nil:
			return err
		case refusal == nil:
			rows = rows[step:]
			suspects = max(0, suspects-step)
			step *= 2
		case step == 1 || refusal.Row == 1:
			if err := refused(rows[0], refusal.Err); err != nil {
				return err
			}
			rows = rows[1:]
			suspects = 0
		case refusal.Row > 1 && refusal.Row <= step: // resend the rows before the bad one
			step = refusal.Row - 1
			suspects = 0
		default:
			suspects = step
		}
	}
	return nil
}
