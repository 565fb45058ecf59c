package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// diagnoseMode implements stage.Backend.Diagnose, for the doctor command. It runs diagnose, and for
// an upserted table checks the columns and the key as an upsert would.
func (b *backend) diagnoseMode(ctx context.Context, at stage.Place, schema *columnar.Schema) stage.Diagnosis {
	c, err := b.newClient(at)
	if err == nil {
		defer c.close()
	}

	isUpsertTable := err == nil && !c.root && c.Mode == "upsert"
	if !isUpsertTable || schema == nil || len(schema.Columns) == 0 {
		return b.diagnose(ctx, at, schema)
	}

	// Without a schema, diagnose skips its own check of the columns.
	d := b.diagnose(ctx, at, nil)
	s := &sink{client: c, env: b.env}
	var unreachable error
	s.relation, unreachable = c.resolve(ctx, c.lookup)

	source, err := c.Source(schema)
	if err == nil && unreachable == nil && s.exists { // diagnose has reported the other cases
		_, err = store{s}.Layout(ctx, source, false)
		s.diagnoseDeletePolicy(ctx, &d)
	}
	if err != nil || s.exists {
		d.Try("columns and key", err, "change the table or the job as described")
	}
	return d
}
