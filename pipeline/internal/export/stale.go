package export

import (
	"errors"

	"github.com/clinkctl/clinkctl/pipeline/internal/position"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema"
)

// errStale makes a command begin its run again, with copies of some tables.
var errStale = errors.New("a table has to be read again")

// copyStaleTables returns errStale if the rows that a table's position has passed no longer match the source.
func (d *draft) copyStaleTables() (err error) {
	for _, t := range d.tables {
		switch {
		case t.stale == "":
		case position.CanCopy(t.Plan):
			t.Log.Warn("copying the table again, because " + t.stale)
			d.job.Copy[t.Name], err = true, errStale
		default:
			t.Log.Warn("the rows that the job has passed keep their earlier values, although " + t.stale + "; to read them again, move the position back with clinkctl position")
		}
	}
	return err
}

// compared returns the comparisons of all tables.
func (d *draft) compared() (all []schema.Change) {
	for _, t := range d.tables {
		all = append(all, t.compared...)
	}
	return all
}
