package postgres

import (
	"context"
	"slices"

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
		d := b.diagnose(ctx, at, schema)
		if err == nil {
			c.diagnoseSequences(ctx, schema, &d)
		}
		return d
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
	c.diagnoseSequences(ctx, schema, &d)
	return d
}

// diagnoseSequences warns about the sequences that the job asks to advance, if the role lacks a privilege.
func (c *client) diagnoseSequences(ctx context.Context, schema *columnar.Schema, d *stage.Diagnosis) {
	hasFailed := slices.ContainsFunc(d.Checks, func(check stage.Check) bool { return !check.Fix.IsZero() && !check.Warning })
	if !c.advances || c.root || c.Changes || schema == nil || hasFailed {
		return
	}

	var written []string
	for _, column := range schema.Columns {
		written = append(written, column.Name)
	}

	var sequences []sequence
	r, err := c.resolve(ctx, c.lookup)
	if err == nil && r.exists {
		sequences, err = findSequences(ctx, c.lookup, map[string][]string{r.name: written})
	}
	if err != nil {
		d.Warn("sequences", err.Error(), "run doctor again")
	}

	for _, q := range sequences {
		if grants := q.missingGrants(); grants != "" {
			d.Warn("sequence "+q.name, "the role lacks a privilege to advance it past the loaded values", grants)
		}
	}
}
