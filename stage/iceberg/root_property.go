//go:build !slim

package iceberg

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/stage"
)

// rootPrefix starts the table property that records the root of a table set as "IDENTITY DIRECTORY".
// Without it, a job whose root was deleted or whose metadata_to changed would append all rows again.
const rootPrefix = "clinkctl.table-set."

// rootProperty returns that property if a member lacks it. It fails if the member was loaded under
// another root.
func (c connector) rootProperty(ctx context.Context, at stage.Place, s *sink) (iceberg.Properties, error) {
	_, rawQuery, _ := strings.Cut(at.Under, "?")
	query, _ := url.ParseQuery(rawQuery) // Member has encoded it
	at.To = at.Under
	at.Tables = query.Get(rootParameter)
	at.Under = ""

	// These settings decide where the root is, and a table can override them.
	key := fmt.Sprint(at.To, []string{s.metadataTo, s.warehouse, s.catalogName})
	r, err := batch.Do(ctx, key, at, c.identifyRoot)
	if err != nil {
		return nil, err
	}

	name := fmt.Sprintf("%s%.8x", rootPrefix, sha256.Sum256([]byte(at.Tables)))
	switch identity, dir, _ := strings.Cut(s.opened.Properties()[name], " "); {
	case identity == "":
		return iceberg.Properties{name: r.identity + " " + r.dir}, nil
	case identity == r.identity:
		return nil, nil
	case dir == r.dir:
		return nil, stage.Refuse(fmt.Errorf("the commit records of the job that loaded table %s are missing from %s; restore them, "+
			"or remove the property %s from its tables to forget its position", s.table, dir, name))
	default:
		return nil, stage.Refuse(fmt.Errorf("the commit records of the job that loaded table %s are in %s, but this job looks in %s; "+
			"undo the change of iceberg.metadata_to or the warehouse, or replace the latter directory with the former", s.table, dir, r.dir))
	}
}

type rootIdentity struct{ identity, dir string }

// identifyRoot opens the root that all of the places name.
func (c connector) identifyRoot(ctx context.Context, places []stage.Place) []batch.Result[rootIdentity] {
	r, err := c.openRoot(ctx, places[0], true)
	if err != nil {
		return batch.Failed[rootIdentity](len(places), err)
	}
	defer r.Close() // nothing is pending

	return slices.Repeat([]batch.Result[rootIdentity]{{Value: rootIdentity{r.Identity(), r.dir}}}, len(places))
}
