package csv

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// distinct returns names with a suffix such as _2 on each repetition, and the original of each
// name that it made. Empty names are left for their positions to tell apart.
func (d *dialect) distinct(names []string) (_ []string, originals map[string]string) {
	taken := make(map[string]bool, len(names))
	for _, name := range names {
		taken[d.folded(name)] = true
	}
	if len(taken) == len(names) {
		return names, nil
	}
	names, originals = slices.Clone(names), map[string]string{}
	last := map[string]int{} // the highest suffix of each name
	for i, name := range names {
		key := d.folded(name)
		last[key]++
		if last[key] == 1 || name == "" {
			continue
		}
		for taken[d.folded(fmt.Sprint(name, "_", last[key]))] {
			last[key]++
		}
		names[i] = fmt.Sprint(name, "_", last[key])
		taken[d.folded(names[i])], originals[names[i]] = true, name
	}
	return names, originals
}

// checkAmbiguous rejects a declared column that is in the header twice, unless the declaration
// shows that it knows of the repetition.
func (d *dialect) checkAmbiguous(h header, schema *columnar.Schema, fields []int) error {
	if len(h.originals) == 0 || schema.Closed {
		return nil
	}
	used, known := map[string]bool{}, map[string]bool{}
	for i, name := range h.names {
		if c := fields[i]; c >= 0 {
			used[d.folded(name)], known[d.folded(h.originals[name])] = !schema.Columns[c].Inferred, true
		}
	}
	for _, name := range h.names {
		if original, ok := h.originals[name]; ok && used[d.folded(original)] && !known[d.folded(original)] {
			return h.refuse(original, "appears twice in the header", advice.Textf("declare the second one too, as %s", name))
		}
	}
	return nil
}

// checkDuplicates warns about the names that get a suffix.
func (d *detection) checkDuplicates() {
	names, originals := d.format.distinct(d.grid.header().cells)
	i := slices.IndexFunc(names, func(name string) bool { return originals[name] != "" })
	if i >= 0 && d.format.hasHeader && !d.Passthrough && !slices.Contains(d.Columns, names[i]) {
		d.warn("the header repeats %s; each repetition gets a suffix, so the second %q is the column %q", count(len(originals), "name"), originals[names[i]], names[i])
	}
}
