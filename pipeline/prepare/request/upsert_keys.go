package request

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// WithUpsertKeys gives a primary key to each upsert of a single table that names none: that of the source
// table, or else that of the destination table. It connects only for that. The result is the plan of a job
// that names the same columns.
func WithUpsertKeys(ctx context.Context, env *process.Env, p plan.Plan) (plan.Plan, error) {
	if p.ManyTables() || !slices.ContainsFunc(p.Sinks, tableset.AwaitsKey) {
		return p, nil
	}

	chooser := keyChooser{}
	if p.Source.Table != "" {
		chooser.sourceKey, chooser.sourceErr = tableset.ReadKey(ctx, p, env.Catalog.Sources())
	}

	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if !tableset.AwaitsKey(s) {
			continue
		}
		backend, err := env.Catalog.Backend(s.To)
		if err != nil {
			return p, outcome.DestinationFailure(s.To, err)
		}
		key, err := chooser.choose(ctx, s, backend)
		if err != nil {
			return p, err
		}
		if len(key) > 0 {
			p.Sinks[i] = withKey(s, backend, key)
		}
	}
	return p, nil
}

func withKey(s plan.Sink, backend stage.Backend, key []string) plan.Sink {
	var list []any
	for _, name := range key {
		list = append(list, name)
	}

	s.Shape = maps.Clone(s.Shape)
	s.Shape["primary_key"] = list
	s.Records = new(backend.Capabilities(s.Place()))
	return s
}

// keyChooser chooses between the key of a source and those of its destinations.
type keyChooser struct {
	// These are the result of tableset.ReadKey. Both are nil if the source is not a table.
	sourceKey []string
	sourceErr error
}

// choose returns the key of a sink. Only a mirror may get none.
func (c keyChooser) choose(ctx context.Context, s plan.Sink, backend stage.Backend) ([]string, error) {
	noKey, lacksKey := errors.AsType[tableset.NoKeyError](c.sourceErr)
	switch {
	case s.Mirrors(): // its source refuses to be read if it should have a key
		return c.sourceKey, nil
	case c.sourceErr != nil && !lacksKey:
		return nil, outcome.SourceFailure(c.sourceErr)
	case c.sourceKey != nil: // opening the sink refuses a key that the table lacks
		return c.sourceKey, nil
	case backend.Tables == nil:
		return nil, outcome.SourceFailure(needsKey(noKey.Error()))
	}

	keys, err := c.destinationKeys(ctx, s, backend)
	if err != nil {
		return nil, outcome.DestinationFailure(s.To, advice.Errorf("read the table's primary key: %w", err))
	}
	if len(keys.Primary) > 0 {
		return keys.Primary, nil
	}

	why := "the destination table has none"
	if !keys.Exists {
		why = "the destination table does not exist yet"
	}
	if lacksKey {
		why = noKey.Error() + ", and " + why
	}
	return nil, outcome.DestinationFailure(s.To, needsKey(why))
}

func (c keyChooser) destinationKeys(ctx context.Context, s plan.Sink, backend stage.Backend) (features.Keys, error) {
	defer stall.Wait(ctx, "read the primary key of destination", s.To)()
	return features.KeysOf(ctx, backend.Tables, s.Place())
}

func needsKey(why string) error {
	return stage.Refuse(advice.Errorf("upsert needs a primary key, but %s; set %s", why, advice.Key("primary_key")))
}
