package origin

import (
	"cmp"
	"maps"
)

// Rename returns what a commit would have written if some columns had had their present names. renamed
// has those, by former name.
func (w Written) Rename(renamed map[string]string) Written {
	present := func(former []string) (names []string) {
		for _, name := range former {
			names = append(names, cmp.Or(renamed[name], name))
		}
		return names
	}

	w.Types = renameKeys(w.Types, renamed)
	w.Key = present(w.Key)
	w.Added = present(w.Added)
	w.Retyped = present(w.Retyped)

	w.Mirrors = maps.Clone(w.Mirrors)
	for identity, stamp := range w.Mirrors {
		stamp.Columns = renameKeys(stamp.Columns, renamed)
		w.Mirrors[identity] = stamp
	}
	return w
}

func renameKeys[V any](byName map[string]V, renamed map[string]string) map[string]V {
	if byName == nil {
		return nil
	}

	result := map[string]V{}
	for name, value := range byName {
		result[cmp.Or(renamed[name], name)] = value
	}
	return result
}

// Renames returns the new names of the stamp's columns in a table, by former name.
func (s Stamp) Renames(now Stamp) map[string]string {
	renamed := map[string]string{}
	for former, id := range s.Columns {
		if _, remains := now.Columns[former]; remains {
			continue
		}

		for name, ownID := range now.Columns {
			if _, isKnown := s.Columns[name]; ownID == id && !isKnown {
				renamed[former] = name
			}
		}
	}
	return renamed
}
