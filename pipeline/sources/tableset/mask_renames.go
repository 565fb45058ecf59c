package tableset

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A masked value must stay hidden whatever happens to its column. If the source numbers its columns, a
// mask follows the number. Otherwise only names and their order are known. A migration that renames
// password and adds another password leaves a new name before the masked one, whereas an ordinary new
// column comes last. So the run stops at a new column that precedes a masked one, and at any new column
// once a masked one is gone.

// MaskedTable is a table or file that a select list with masks is about to read.
type MaskedTable struct {
	Table  Table          // only its ID, Columns and Numbers matter
	Rule   plan.TableRule // has the select list and the declared columns
	Source plan.Source

	JobSelect string   // its masks add to those of the rule
	Unmasked  []string // the job's setting
}

// FittedMasks is the result of MaskedTable.Fit.
type FittedMasks struct {
	Select string         // the rule's, with a mask for each of Record.Columns
	Record masking.Record // for the run's commit
	Notice string         // names the columns that a mask has begun to follow, or is ""
}

// masks returns the names that apply to the table. A rule without a select list has turned the job's off.
func (m MaskedTable) masks() []string {
	own := sourceMasks(m.Rule.Select)
	if m.Rule.Select == "" {
		return nil
	}
	return append(own, notAmong(sourceMasks(m.JobSelect), own)...)
}

// Fit applies the masks to the table, given what the previous run has recorded about it. It fails if a
// column that would be published may have a masked one's values. The record then keeps that doubt.
func (m MaskedTable) Fit(was masking.Record) (fitted FittedMasks, err error) {
	masks := m.masks()
	columns, numbers := m.columns(masks)
	isSameTable := was.Table != "" && was.Table == m.Table.ID && len(numbers) > 0
	if !isSameTable {
		was.Numbers = nil
	}
	was.Columns = slices.DeleteFunc(slices.Clone(was.Columns), func(name string) bool {
		return indexOfSpelling(masks, cmp.Or(was.Follows[name], name)) < 0 && indexOfSpelling(masks, name) < 0
	})

	now := masking.Record{}
	now.Follows = follow(was, columns, numbers, masks)
	for _, name := range columns {
		if now.Follows[name] == "" && indexOfSpelling(masks, name) < 0 {
			now.Others = append(now.Others, name)
			continue
		}

		now.Columns = append(now.Columns, name)
		if number := numbers[name]; number != 0 {
			now.Table = m.Table.ID
			now.Numbers = withEntry(now.Numbers, name, number)
		}
	}

	fitted.Notice = followNotice(was, now)
	fitted.Select, err = addMasks(m.Rule.Select, m.JobSelect, now)
	if err == nil && hasStar(m.Rule.Select) {
		err = m.checkNewColumns(was, now, columns, numbers)
	}

	switch {
	case err != nil:
		fitted.Record = withMasked(was, now.Columns)
	case len(now.Columns) > 0:
		fitted.Record = now
	}
	return fitted, err
}

// columns returns the names that the rule reads, in the table's order, and their numbers if it has any.
// A column that the rule renames has both names, so that a mask with the wrong one is an error instead
// of being skipped.
func (m MaskedTable) columns(masks []string) (names []string, numbers map[string]int) {
	listed := slices.Concat(m.Rule.Columns, m.Rule.Selected)
	if len(listed) == 0 {
		names = slices.Clone(convertedNames(m.Source, m.Table.Columns, masks))
		for i, name := range names {
			if number := m.Table.Numbers[m.Table.Columns[i]]; number != 0 {
				numbers = withEntry(numbers, name, number)
			}
		}
	}
	if len(numbers) == len(names) {
		slices.SortStableFunc(names, func(a, b string) int { return numbers[a] - numbers[b] })
	}

	for _, c := range slices.Concat(listed, m.Rule.Types) {
		for _, name := range []string{c.Name, c.From} {
			if name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names, numbers
}

// follow returns the mask of each column that was masked, and whose present name no mask has.
func follow(was masking.Record, columns []string, numbers map[string]int, masks []string) (follows map[string]string) {
	for _, former := range was.Columns {
		mask := indexOfSpelling(masks, cmp.Or(was.Follows[former], former))
		if mask < 0 {
			mask = indexOfSpelling(masks, former)
		}

		for _, name := range columns {
			isSameColumn := name == former
			if number := was.Numbers[former]; number != 0 {
				isSameColumn = numbers[name] == number
			}
			if isSameColumn && indexOfSpelling(masks, name) < 0 {
				follows = withEntry(follows, name, masks[mask])
			}
		}
	}
	return follows
}

func followNotice(was, now masking.Record) string {
	var renames []string
	for _, name := range slices.Sorted(maps.Keys(now.Follows)) {
		if was.Follows[name] == "" {
			renames = append(renames, now.Follows[name]+" is now "+name)
		}
	}
	if renames == nil {
		return ""
	}
	return "the masked column " + strings.Join(renames, ", and ") + ", and stays masked; add that name to EXCLUDE or REPLACE, since a new job would not know it"
}

// checkNewColumns fails if a new column that would be published may have the values of a masked one.
func (m MaskedTable) checkNewColumns(was, now masking.Record, columns []string, numbers map[string]int) error {
	known := knownColumns(was, columns)
	accepted := slices.Concat(known, m.Unmasked)
	for _, c := range slices.Concat(m.Rule.Columns, m.Rule.Selected, m.Rule.Types) { // the job names them itself
		accepted = append(accepted, c.Name, c.From)
	}
	suspects := notAmong(now.Others, accepted)

	if lost := lostColumns(was, now, numbers); len(lost) > 0 && len(suspects) > 0 {
		return RefuseUnmasked("the masked column "+strings.Join(lost, ", ")+" is missing", suspects, m.Unmasked)
	}
	hadOthers := known != nil || was.OthersDigest != ""
	if len(was.Numbers) > 0 || !hadOthers {
		return nil
	}

	for at, name := range slices.Backward(columns) {
		if before := among(suspects, columns[:at]); indexOfSpelling(was.Columns, name) >= 0 && len(before) > 0 {
			return RefuseUnmasked("the masked column "+name+" follows a new one, as it would if it had been renamed and added again", before, m.Unmasked)
		}
	}
	return nil
}

// RefuseUnmasked returns the error for new columns that may have a masked one's values. problem says
// why, and accepted is the job's setting unmasked.
func RefuseUnmasked(problem string, suspects, accepted []string) error {
	list, _ := json.Marshal(slices.Concat(accepted, suspects)) // strings cannot fail
	return cause.LostMask.Mark(advice.Errorf("%s, so the new column %s may have its values. Name each that does in EXCLUDE or REPLACE. If none does, %s",
		problem, strings.Join(suspects, " or "), advice.Value("unmasked", string(list)).Set()))
}

// knownColumns returns the unmasked columns of a record, or nil if they are unknown. A digest of them
// is recognized if columns were only appended since.
func knownColumns(was masking.Record, columns []string) []string {
	others := notAmong(columns, was.Columns)
	for n := len(others); was.OthersDigest != "" && n >= 0; n-- {
		sorted := slices.Sorted(slices.Values(others[:n]))
		if runstate.DigestOf(fmt.Appendf(nil, "%q", sorted)) == was.OthersDigest {
			return sorted
		}
	}
	return was.Others
}

// lostColumns returns the masked columns that a table no longer has.
func lostColumns(was, now masking.Record, numbers map[string]int) (lost []string) {
	present := slices.Collect(maps.Values(numbers))

	// Pair the names one to one, because a table can have two spellings of one.
	unpaired := slices.DeleteFunc(slices.Clone(now.Columns), func(name string) bool { return slices.Contains(was.Columns, name) })
	for _, name := range was.Columns {
		at := indexOfSpelling(unpaired, name)
		switch number := was.Numbers[name]; {
		case number != 0 && slices.Contains(present, number):
		case number == 0 && slices.Contains(now.Columns, name):
		case number == 0 && at >= 0:
			unpaired = slices.Delete(unpaired, at, at+1)
		default:
			lost = append(lost, name)
		}
	}
	return lost
}

// withMasked returns a record that also has some further masked columns.
func withMasked(r masking.Record, columns []string) masking.Record {
	r.Columns = slices.Concat(r.Columns, notAmong(columns, r.Columns))
	return r
}

func withEntry[V any](m map[string]V, key string, value V) map[string]V {
	if m == nil {
		m = map[string]V{}
	}
	m[key] = value
	return m
}
