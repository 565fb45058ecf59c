package masking

import "slices"

// Place has the neighbours of a masked column. Not every server has IDs for columns, so only its place
// tells it from a new column that has taken its name.
type Place struct {
	Previous string `json:"previous,omitempty"` // "" for the first column
	Next     string `json:"next,omitempty"`     // "" for the last column
}

// PlacesOf returns the places of the masked columns among all of a table's, which are in their order.
func PlacesOf(masked, columns []string) map[string]Place {
	places := map[string]Place{}
	padded := slices.Concat([]string{""}, columns, []string{""})
	for i, name := range columns {
		if slices.Contains(masked, name) {
			places[name] = Place{Previous: padded[i], Next: padded[i+2]}
		}
	}
	return places
}

// Displaced returns the record's columns whose places others have taken in a table's present columns.
func (r Record) Displaced(columns []string) (displaced []string) {
	for at, name := range columns {
		place, isMasked := r.Places[name]
		if !isMasked {
			continue
		}

		previous := slices.Index(columns, place.Previous)
		hasPrevious := previous >= 0 || place.Previous == ""
		followsNext := slices.Contains(columns[:at], place.Next)
		if followsNext || hasPrevious && previous != at-1 {
			displaced = append(displaced, name)
		}
	}
	return displaced
}
