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

// withNearest adds the tables with a similar name to an error, if it says that the snapshot's table is missing.
func (s *snapshot) withNearest(ctx context.Context, err error) error {
	const missingSchema = "SQLSTATE 3F000"
	marked, _ := errors.AsType[cause.Cause](err)
	reply, _ := errors.AsType[cause.Reply](dbconn.Classify(err))
	isMissing := marked == cause.MissingTable || reply.Cause == cause.MissingTable || reply.Code == missingSchema
	if !isMissing || s.plan.Source.Table == "" || s.newCatalog == nil {
		return err
	}
	everything := []string{"*.*"}
	selector, _ := NewSelector(plan.Source{Tables: everything, ExcludeTables: everything}) // the pattern is valid
	catalog := s.newCatalog()
	defer catalog.Close()              // it has only read
	_, _ = catalog.List(ctx, selector) // without the names, err stands
	if near := nearest(s.plan.Source.Table, selector.seen); near != nil {
		return fmt.Errorf("%w; did you mean %s?", err, Some(near))
	}
	return err
}

// nearest returns the relations, in any schema, whose name is closest to the last part of a reference.
func nearest(ref string, all []Entry) (refs []string) {
	all = slices.DeleteFunc(all, func(e Entry) bool { return e.Class == System })
	var names []string
	for _, e := range all {
		names = append(names, e.Table)
	}
	wanted := strings.Trim(ref[strings.LastIndexByte(ref, '.')+1:], "\"`")
	name := decode.Nearest(wanted, names)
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
