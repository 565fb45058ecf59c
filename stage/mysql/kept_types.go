package mysql

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
)

// MatchTypes implements features.DefinitionKeeper. A new column from MySQL or MariaDB always has its
// source's type and collation if the server does. With keep, a copy also restores a changed collation.
func (t tables) MatchTypes(ctx context.Context, at stage.Place, columns []columnar.Column, keep bool) (features.TypeMatch, error) {
	if columns[0].Native.Server != backendName {
		return features.TypeMatch{Lost: foreignLosses(columns)}, nil
	}

	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return features.TypeMatch{}, err
	}
	defer s.Close()

	created := make([]nativeType, len(columns))
	for i, c := range columns {
		created[i] = s.columnType(c, s.CreatedKey())
	}
	definitions, err := s.definitionsOf(ctx, created)
	if err != nil {
		return features.TypeMatch{}, err
	}

	kept := map[string]string{}
	lost := tabledef.Losses{}
	for i, c := range columns {
		switch source := parseNative(c.Native); {
		case source.base != "" && !s.canCreate(source):
			lost.Add(c.Name, "type "+source.base, "")
		case source.collation != "" && !strings.HasSuffix(definitions[i], quoteName(source.collation)):
			lost.Add(c.Name, tabledef.LostCollation+" "+source.collation, "")
		case source.collation != "" && keep:
			kept[c.Name] = tabledef.Encode(tabledef.Column{Collation: tabledef.Name{Name: source.collation}})
		}
	}
	return features.TypeMatch{Kept: kept, Lost: lost}, nil
}

// foreignLosses returns what the columns of another kind of server lose.
func foreignLosses(columns []columnar.Column) tabledef.Losses {
	lost := tabledef.Losses{}
	for _, c := range columns {
		switch source := tabledef.Decode[tabledef.Source](c.Native.Definition); {
		case source.Kind != "" && source.Kind != tabledef.JSON:
			lost.Add(c.Name, source.LostType(), "")
		case source.Collation.Name != "" || source.DatabaseLocale != "":
			lost.Add(c.Name, tabledef.LostCollation, "")
		}
	}
	return lost
}
