package sqldb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// withNearest adds "did you mean ...?" with similar table names to an error that says that the
// snapshot's table or schema is missing. It returns other errors unchanged.
func (s *snapshot) withNearest(ctx context.Context, err error) error {
	const missingSchema = "SQLSTATE 3F000"
	marked, _ := errors.AsType[cause.Cause](err)
	reply, _ := errors.AsType[cause.Reply](dbconn.Classify(err))
	isMissing := marked == cause.MissingTable || reply.Cause == cause.MissingTable || reply.Code == missingSchema
	if !isMissing || s.plan.Source.Table == "" || s.newCatalog == nil {
		return err
	}

	// Only the names are needed. This selector is shown every relation and remembers it, but selects
	// none.
	everything := []string{"*.*"}
	selector, _ := NewSelector(plan.Source{Tables: everything, ExcludeTables: everything}) // the pattern is valid
	catalog := s.newCatalog()
	defer catalog.Close()              // the session only reads, so the error does not matter
	_, _ = catalog.List(ctx, selector) // on failure, err is returned without suggestions

	if near := nearest(s.plan.Source.Table, selector.seen); near != nil {
		return fmt.Errorf("%w; did you mean %s?", err, Some(near))
	}
	return err
}

// nearest returns references to the relations, in any schema, whose name is closest to the table
// name in ref. It ignores system relations, and modifies all.
func nearest(ref string, all []Entry) (refs []string) {
	all = slices.DeleteFunc(all, func(e Entry) bool { return e.Class == System })
	var names []string
	for _, e := range all {
		names = append(names, e.Table)
	}

	wanted := strings.Trim(ref[strings.LastIndexByte(ref, '.')+1:], "\"`")
	name := decode.Nearest(wanted, names)

	// Several schemas may have that name. Include the schema only where it is needed.
	for _, e := range all {
		switch {
		case !strings.EqualFold(e.Table, name):
		case e.Visible:
			refs = append(refs, Ref(e.Table))
		default:
			refs = append(refs, Ref(e.Schema, e.Table))
		}
	}
	return refs
}
