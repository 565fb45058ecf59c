package schema

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/snake"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// A mask is a name in * EXCLUDE or * REPLACE. A spelling of a name differs from it at most in case and
// surrounding spaces.

func namesOf(columns []runstate.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// respell gives the columns of now that are only spelled differently their earlier names, in place. It
// does that for masks, and under evolve for files. It returns the source's names by the earlier ones.
func (r *resolution) respell(now []columnar.Column, earlier []runstate.Column) map[string]string {
	p := r.Plan
	masks := lineage.Masks(p.Select)
	all := p.Evolve && p.Source.Traits().Files
	applies := all || masks != nil
	if !applies || len(p.Selected) > 0 || p.Source.ConvertsNames() {
		return nil
	}

	present, known := map[string]int{}, map[string][]string{}
	for _, c := range now {
		present[sqlparse.Loose(c.Name)]++
	}
	for _, c := range earlier {
		known[sqlparse.Loose(c.Name)] = append(known[sqlparse.Loose(c.Name)], c.Name)
	}

	from := map[string]string{}
	for i, c := range now {
		loose := sqlparse.Loose(c.Name)
		names := known[loose]
		masked := slices.ContainsFunc(masks, func(mask string) bool { return sqlparse.Loose(mask) == loose })
		unambiguous := present[loose] == 1 && len(names) == 1 && names[0] != c.Name
		if (all || masked) && unambiguous && !c.Declared && !slices.ContainsFunc(p.Types, named(names[0])) {
			now[i].Name = names[0]
			from[names[0]] = c.Name
		}
	}
	return from
}

// withoutSpellings returns columns without the source names that respell has found for their run.
func withoutSpellings(columns []runstate.Column) []runstate.Column {
	columns = slices.Clone(columns)
	for i, c := range columns {
		if sqlparse.Loose(c.From) == sqlparse.Loose(c.Name) {
			columns[i].From = ""
		}
	}
	return columns
}

// extendMasks makes each mask cover the other spellings of its name, except those that are evidently
// other columns. It reports a masked column that may have been renamed.
func (r *resolution) extendMasks(now []columnar.Column) error {
	p := &r.Plan
	masks := lineage.Masks(p.Select)
	names := namesOf(p.Columns)
	p.Resolved.Covered = nil

	var covered []string
	for _, mask := range masks {
		own := sqlparse.Lookup(names, mask)
		var spellings []string
		for i, c := range p.Columns {
			maskedItself := i != own && slices.ContainsFunc(masks, func(other string) bool { return sqlparse.Lookup(names, other) == i })
			if !r.isSpelling(c, mask) || maskedItself || slices.Contains(covered, c.Name) {
				continue
			}

			// A column that the job has renamed to avoid a collision would otherwise have the masked name.
			collides := c.From != "" && p.Source.ConvertsNames() && p.Source.ConvertName(c.From) == mask
			if i == own || own < 0 || collides || !r.sideBySide(now, p.Columns[own], c) {
				spellings = append(spellings, c.Name)
			}
		}

		covered = append(covered, spellings...)
		hasOtherSpellings := len(spellings) > 1 || len(spellings) == 1 && own < 0
		if hasOtherSpellings {
			if p.Resolved.Covered == nil {
				p.Resolved.Covered = map[string][]string{}
			}
			p.Resolved.Covered[mask] = spellings
			message.Warnf("extended_mask", "a name in EXCLUDE or REPLACE also applies to its other spellings").
				Log(r.Log, "name", mask, "columns", outcome.Abbreviate(spellings))
		}
	}

	if err := r.checkConvertedMasks(masks, covered); err != nil {
		return err
	}
	return r.checkMaskedRenames(now, covered)
}

// isSpelling reports whether a column's name is a spelling of a mask. Conversion can turn a difference in
// case into one in underscores, so those do not count then.
func (r *resolution) isSpelling(c runstate.Column, mask string) bool {
	if r.Plan.Source.ConvertsNames() {
		return snake.Alike(c.Name, mask) || c.From != "" && snake.Alike(c.From, mask)
	}
	return sqlparse.Loose(c.Name) == sqlparse.Loose(mask)
}

// checkMaskedRenames fails if a masked column of some files or JSON records may have another name in others.
func (r *resolution) checkMaskedRenames(now []columnar.Column, covered []string) error {
	p := r.Plan
	if _, invalid := p.Program(); invalid != nil || p.Source.Format == "" {
		return nil
	}

	var gone, added []string
	for _, masked := range p.Columns {
		for _, other := range p.Columns {
			isPublished := !slices.Contains(covered, other.Name) && sqlparse.Lookup(p.Unmasked, other.Name) < 0
			isCandidate := slices.Contains(covered, masked.Name) && isPublished && r.isNew(now, masked, other)
			if isCandidate && !r.sideBySide(now, masked, other) && !r.isInEveryRecord(now, masked) {
				gone = append(gone, masked.Name)
				added = append(added, other.Name)
			}
		}
	}
	if gone == nil {
		return nil
	}

	slices.Sort(added)
	problem := "the masked column " + outcome.Abbreviate(slices.Compact(gone)) + " is missing"
	return outcome.Fail(outcome.Usage, nil, tableset.RefuseUnmasked(problem, slices.Compact(added), p.Unmasked)).Because(cause.LostMask)
}

// isInEveryRecord reports whether the spellings of a column together have a value for each sampled record.
func (r *resolution) isInEveryRecord(now []columnar.Column, column runstate.Column) bool {
	var values int64
	for _, c := range now {
		if c.Sample != nil && sqlparse.Loose(c.Name) == sqlparse.Loose(column.Name) {
			values += int64(c.Sample.Values)
		}
	}
	return values > 0 && values == r.rows
}

// isNew reports whether other has appeared later than masked. In a job's first run, the columns of later
// files or JSON records follow those of the first, and the sample shows whether some records lack
// masked. Within one JSON file, two optional keys are ordinary, unless each record has exactly one of them.
func (r *resolution) isNew(now []columnar.Column, masked, other runstate.Column) bool {
	if !r.first {
		return slices.Contains(r.added, other.Name)
	}
	i, j := indexOf(now, masked.Name), indexOf(now, other.Name)
	sampled := r.rules.text && i >= 0 && j > i && now[i].Sample != nil && now[j].Sample != nil
	if sampled && r.oneHeader() && int64(now[i].Sample.Values+now[j].Sample.Values) != r.rows {
		return false
	}

	hasOwnKeys := !r.rules.untyped
	mayDiffer := hasOwnKeys || r.Plan.AddColumns && !r.oneHeader()
	return sampled && mayDiffer && int64(now[i].Sample.Values) < r.rows && now[j].Sample.Values > 0
}

// sideBySide reports whether some record of the source is known to have both columns. Inference merges
// the columns of all files, and the keys of all JSON records.
func (r *resolution) sideBySide(now []columnar.Column, a, b runstate.Column) bool {
	i, j := r.sampledAs(now, a), r.sampledAs(now, b)
	if i < 0 || j < 0 {
		return false
	}

	// If the two columns have more values than the sample has rows, some row has both.
	if now[i].Sample != nil && now[j].Sample != nil && r.rules.text && int64(now[i].Sample.Values+now[j].Sample.Values) > r.rows {
		return true
	}

	if r.rules.text && !r.rules.untyped { // each record has its own keys
		return false
	}
	return !r.Plan.AddColumns || r.oneHeader()
}

// oneHeader reports whether the source is a table or a single file.
func (r *resolution) oneHeader() bool {
	files, ok := r.Source.(source.Rebinder)
	if !ok {
		return true
	}
	own, err := files.Own()
	return err == nil && len(source.InventoryOf(r.Catalog.Sources()).Files(own)) == 1
}
