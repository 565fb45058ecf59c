package tablechange

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Blocked is a column that is not widened, because views use it. The sink checks each of its values.
type Blocked struct {
	Column   string
	From, To string // as the server spells them
	Views    []string
}

// DependsOnViews reports whether Input.Views can change the verdict, so that the caller must find them.
func (in Input) DependsOnViews() bool { return slices.ContainsFunc(in.Source, in.hasOptionalWidening) }

// hasOptionalWidening reports whether the job would widen a column, although its present type stores
// exactly every value that the sink accepts for it. That is not so for floats, whose digits change
// with their size, nor for arrays, in which the server may trim strings.
func (in Input) hasOptionalWidening(c columnar.Column) bool {
	t := in.Table
	if in.Job.Policy < Evolve || t.Fit == nil {
		return false
	}
	at := t.find(c.Name)
	if at < 0 {
		return false
	}

	own, fit := t.Columns[at], t.Fit(at, c)
	isWideEnough := fit.Wanted == "" || fit.Holds
	becomesKey := t.created() && !own.Key && slices.Contains(t.Key, c.Name) // which converts it
	if isWideEnough || becomesKey {
		return false
	}

	if fit.Longer {
		return own.Type.Kind != 0
	}

	// A number without a precision is exported as text, so only follow changes its column.
	losesPrecision := c.Native.Type == "numeric" && in.Job.Policy == Follow && t.created()
	isLargerNumber := isExactNumber(c.Type) && IsWidening(own.Type, c.Type)
	return isExactNumber(own.Type) && (isLargerNumber || losesPrecision)
}

func isExactNumber(t columnar.Type) bool {
	return spelling.IsInteger(t.Kind) || t.Kind == columnar.Decimal
}

// isBlocked reports whether a column keeps its type for the sake of a view.
func (in Input) isBlocked(c columnar.Column) bool {
	return len(in.Views) > 0 && in.hasOptionalWidening(c) && len(in.viewsOf(c)) > 0
}

func (in Input) viewsOf(c columnar.Column) []string {
	return in.Views[in.Table.Columns[in.Table.find(c.Name)].Name]
}

// deferWidenings handles the columns that views keep from being widened. The other rules leave their
// types alone. Nothing records this, so the first load without the views widens them.
func (p *planner) deferWidenings() {
	for _, c := range p.Source {
		if !p.isBlocked(c) {
			continue
		}

		at := p.Table.find(c.Name)
		p.Blocked = append(p.Blocked, Blocked{
			Column: c.Name,
			From:   p.Table.Columns[at].Declared,
			To:     p.Table.Fit(at, c).Wanted,
			Views:  p.viewsOf(c),
		})
		p.Narrow = slices.DeleteFunc(slices.Clone(p.Narrow), func(n Narrow) bool { return n.Name == c.Name })
	}
}
