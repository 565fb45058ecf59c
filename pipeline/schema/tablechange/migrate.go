package tablechange

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// A SQL mirror can repeat some migrations, instead of being copied again. ShortcutsOf says which of
// them a log may report. The rules below then check each mirror, and fall back to a copy.

// ShortcutsOf returns the migrations that the destinations of a table's plan can repeat.
func ShortcutsOf(p plan.Plan) migration.Shortcuts {
	if !p.CapturesChanges() || !p.OnlyMirrors() {
		return migration.Shortcuts{}
	}

	allowed := migration.Shortcuts{KeepsRows: true, Defaults: p.AddColumns, Renames: p.Follow}
	for _, s := range p.RowSinks() {
		if s.Records.WholeRows {
			return migration.Shortcuts{}
		}
		allowed.KeepsRows = allowed.KeepsRows && len(s.Records.PrimaryKey) > 0
		allowed.Renames = allowed.Renames && Creates(s)
	}
	return allowed
}

// renameColumns handles the columns that the source has renamed. An interrupted run may have renamed
// them at the mirror already.
func (p *planner) renameColumns() Refusal {
	for _, former := range slices.Sorted(maps.Keys(p.Renamed)) {
		present := p.Renamed[former]
		hasFormer := slices.ContainsFunc(p.Table.Columns, func(c stage.TableColumn) bool { return c.Name == former })
		hasPresent := slices.ContainsFunc(p.Table.Columns, func(c stage.TableColumn) bool {
			return c.Name != former && strings.EqualFold(c.Name, present)
		})
		_, isTaken := p.Written.Types[present]

		if isTaken || hasFormer == hasPresent {
			p.Rename = nil
			p.CannotRename = true
			p.Stale = cmp.Or(p.Stale, fmt.Sprintf("column %s was renamed to %s, which its mirror's columns do not allow", former, present))
			break
		}
		if hasFormer {
			p.Rename = append(p.Rename, former)
		}
	}
	return Refusal{}
}

// fillColumns handles the values that the source's new columns have in the rows which a mirror keeps.
func (p *planner) fillColumns() Refusal {
	allowed := p.Job.shortcuts
	if !allowed.KeepsRows || !allowed.Defaults || p.Job.Copies {
		return Refusal{}
	}

	for _, c := range p.Source {
		hasDefault := slices.Contains(p.Defaults, c.Name)
		_, wasWritten := p.Written.Types[c.Name]
		isNew := hasDefault || p.Written.Types != nil && !wasWritten

		switch exists := p.Table.find(c.Name) >= 0; {
		case isNew && exists: // its owner or an interrupted run has added it, with any values
			p.CheckFilled = append(p.CheckFilled, c.Name)
		case hasDefault:
			isRequired := c.Required || slices.Contains(p.Table.NotNull, c.Name)
			takesDefinition := p.Job.Policy == Follow && p.Table.created()
			p.Fill = append(p.Fill, Fill{Name: c.Name, NotNull: isRequired && takesDefinition})
		}
	}

	if p.Refused.Fill != "" {
		p.Fill = nil
		p.Stale = cmp.Or(p.Stale, p.Refused.Fill)
	}
	return Refusal{}
}
