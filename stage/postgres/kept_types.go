package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
)

// MatchTypes implements features.DefinitionKeeper.
func (b tables) MatchTypes(ctx context.Context, at stage.Place, columns []columnar.Column, keep bool) (features.TypeMatch, error) {
	isSameFamily := columns[0].Native.Server == backendName
	if !keep || !isSameFamily {
		return mappedLosses(columns), nil
	}

	c, err := b.newClient(at)
	if err != nil {
		return features.TypeMatch{}, err
	}
	defer c.close()

	m, err := matchTypes(ctx, c.settings, c.lookup, columns)
	if err != nil {
		return features.TypeMatch{}, dbconn.Refuse(err)
	}
	m.Prepare = func(ctx context.Context) error { return b.createTypes(ctx, at, columns, m.Kept) }
	return m.TypeMatch, nil
}

// mappedLosses returns what columns lose with the types that createdType gives them.
func mappedLosses(columns []columnar.Column) features.TypeMatch {
	match := features.TypeMatch{Lost: tabledef.Losses{}}
	for _, c := range columns {
		source := tabledef.Decode[tabledef.Source](c.Native.Definition)
		switch {
		case source.Kind == tabledef.JSON && c.Native.Server == backendName:
			continue
		case source.Kind != "":
			match.Lost.Add(c.Name, source.LostType(), "")
		case source.Collation.Name != "":
			match.Lost.Add(c.Name, tabledef.LostCollation, "")
		default:
			continue
		}

		if c.Native.Server == backendName && source.Kind != tabledef.Composite {
			match.Keepable = true
		}
	}
	return match
}

// lockTypes makes the sessions that create types in a database take turns, since tables share them.
const lockTypes = "SELECT pg_advisory_xact_lock(x'636c696e74797065'::bigint)"

// createTypes implements features.TypeMatch.Prepare. A new label must be committed before a row can
// have it, so this is a transaction of its own.
func (b tables) createTypes(ctx context.Context, at stage.Place, columns []columnar.Column, planned map[string]string) error {
	c, err := b.newClient(at)
	if err != nil {
		return err
	}
	defer c.close()

	err = c.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := dbconn.Exec(ctx, conn, lockTypes); err != nil {
			return err
		}

		// Another table may have created some of them meanwhile.
		m, err := matchTypes(ctx, c.settings, lookupOn(conn), columns)
		if err != nil {
			return err
		}
		if !maps.Equal(m.Kept, planned) {
			return stage.Refuse(errors.New("another type or table has just taken one of their names; run the job again"))
		}
		if len(m.Statements) == 0 {
			return nil
		}

		var script []statement
		for _, sql := range m.Statements {
			script = append(script, statement{sql: sql})
		}
		_, err = send(ctx, conn, script...)
		return err
	})
	if err != nil {
		return dbconn.Refuse(fmt.Errorf("create the table's enums and collations: %w", err))
	}
	return nil
}

// typeMatcher decides what the columns of one table keep.
type typeMatcher struct {
	features.TypeMatch
	key      []string
	newEnums map[tabledef.Name]tabledef.Name // the source's type for each that the statements create
}

// matchTypes compares the columns of a PostgreSQL source with what the destination has.
func matchTypes(ctx context.Context, s settings, lookup lookupFunc, columns []columnar.Column) (*typeMatcher, error) {
	r, err := s.resolve(ctx, lookup)
	if err != nil {
		return nil, err
	}
	present, err := r.columns(ctx, lookup)
	if err != nil {
		return nil, err
	}

	table := r.alterable(present)
	pairs := make([]columnPair, len(columns))
	for i, c := range columns {
		pairs[i] = columnPair{name: c.Name, source: tabledef.Decode[tabledef.Source](c.Native.Definition)}
		if at := table.Column(c.Name); at >= 0 {
			pairs[i].own = present[at]
		}
	}
	if err := findCandidates(ctx, lookup, r, pairs); err != nil {
		return nil, err
	}

	m := &typeMatcher{key: s.CreatedKey(), newEnums: map[tabledef.Name]tabledef.Name{}}
	m.Kept = map[string]string{}
	m.Lost = tabledef.Losses{}
	for _, pair := range pairs {
		m.matchColumn(pair)
	}
	return m, nil
}

// matchColumn records what one column keeps and loses.
func (m *typeMatcher) matchColumn(p columnPair) {
	if p.own.isUsersType || p.own.generated {
		return
	}

	var kept tabledef.Column
	if p.source.Kind != "" {
		name, obstacle := m.matchType(p)
		if obstacle == "" {
			kept.Type = p.source.Type
			kept.Type.Name = name
		} else {
			m.Lost.Add(p.name, p.source.LostType(), obstacle)
			m.Demoted = m.Demoted || p.own.hasKeptType()
		}
	}
	kept.Collation = m.matchCollation(p)

	var ordinary tabledef.Column
	if kept != ordinary || p.own.kept != ordinary {
		m.Kept[p.name] = tabledef.Encode(kept)
	}
}

// matchType returns the destination's type for a column that has a Kind, or why there is none.
func (m *typeMatcher) matchType(p columnPair) (_ tabledef.Name, obstacle string) {
	name := p.source.Type.Name
	switch p.source.Kind {
	case tabledef.Enum:
		return m.matchEnum(p)

	case tabledef.JSON:
		switch {
		case p.own.base == "jsonb": // its values would be normalized before they were converted
			return name, "the column is jsonb already"
		case slices.Contains(m.key, p.name):
			return name, "a key cannot be json"
		}
		return name, ""

	case tabledef.Extension:
		name.Schema = p.found.ExtensionSchema
		switch {
		case name.Schema == "":
			return name, "its extension is not installed, or the role cannot use it"
		case slices.Contains(m.key, p.name) && !p.found.ExtensionIsVisible: // nor are its operators
			return name, "a key needs the extension's schema in search_path"
		}
		return name, ""
	}
	return name, "composite and range types become text"
}

// matchCollation returns the destination's collation for a column, or zero for the default.
func (m *typeMatcher) matchCollation(p columnPair) tabledef.Name {
	source, found := p.source, p.found
	name := tabledef.Name{Schema: found.CollationSchema, Name: source.Collation.Name}
	canCreate := !found.CollationExists && found.MayCreateCollation && source.ICULocale != ""

	switch {
	case name.Name == "":
		if source.DatabaseLocale != "" && source.DatabaseLocale != found.DatabaseLocale {
			why := fmt.Sprintf("the database's locale is %s, and the source's is %s", found.DatabaseLocale, source.DatabaseLocale)
			m.Lost.Add(p.name, tabledef.LostCollation, why)
		}
		return tabledef.Name{}

	case found.CollationExists && found.Nondeterministic == source.Nondeterministic:
		return name

	case canCreate:
		m.need(fmt.Sprintf("CREATE COLLATION IF NOT EXISTS %s (provider = icu, locale = %s, deterministic = %t)",
			qualified(name), stringLiteral(source.ICULocale), !source.Nondeterministic))
		return name
	}

	m.Lost.Add(p.name, tabledef.LostCollation, "the job cannot create "+name.String())
	return tabledef.Name{}
}

// need adds the statements that no earlier column has needed.
func (m *typeMatcher) need(statements ...string) {
	for _, sql := range statements {
		if !slices.Contains(m.Statements, sql) {
			m.Statements = append(m.Statements, sql)
		}
	}
}
