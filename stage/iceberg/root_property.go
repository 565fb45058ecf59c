//go:build !slim

package iceberg

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/stage"
)

// rootPrefix starts the table property that records the root of a table set as "IDENTITY DIRECTORY".
// Without it, a job whose root was deleted or whose metadata_to changed would append all rows again.
const rootPrefix = "clinkctl.table-set."

// recordRoot sets that property of a member. It fails if the member was loaded under another root.
func (c connector) recordRoot(ctx context.Context, at stage.Place, s *sink) error {
	_, rawQuery, _ := strings.Cut(at.Under, "?")
	query, _ := url.ParseQuery(rawQuery) // Member has encoded it
	at.To = at.Under
	at.Tables = query.Get(rootParameter)
	at.Under = ""
	r, err := c.openRoot(ctx, at, true)
	if err != nil {
		return err
	}
	defer r.Close() // nothing is pending
	name := fmt.Sprintf("%s%.8x", rootPrefix, sha256.Sum256([]byte(at.Tables)))
	switch identity, dir, _ := strings.Cut(s.opened.Properties()[name], " "); {
	case identity == "":
		return s.setProperties(ctx, s.opened, iceberg.Properties{name: r.Identity() + " " + r.dir})
	case identity == r.Identity():
		return nil
	case dir == r.dir:
		return stage.Refuse(fmt.Errorf("the commit records of the job that loaded table %s are missing from %s; restore them, "+
			"or remove the property %s from its tables to forget its position", s.table, dir, name))
	default:
		return stage.Refuse(fmt.Errorf("the commit records of the job that loaded table %s are in %s, but this job looks in %s; "+
			"undo the change of iceberg.metadata_to or the warehouse, or replace the latter directory with the former", s.table, dir, r.dir))
	}
}
