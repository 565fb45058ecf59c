package datekey

import (
	"strings"
	"time"
)

// FormatList returns keys as a value of --keys. It joins consecutive days and hours into ranges.
func FormatList(keys []string) string {
	var items []string
	for i, key := range keys {
		if i == 0 || !follows(keys[i-1], key) {
			items = append(items, key)
			continue
		}

		first, _, _ := strings.Cut(items[len(items)-1], "..")
		items[len(items)-1] = first + ".." + key
	}
	return strings.Join(items, ",")
}

// follows reports whether a key is the day or hour after previous, in a form that a range can have.
func follows(previous, key string) bool {
	k, _ := Parse(previous)
	isPlain := k.Series == Series{layout: time.DateOnly} || k.Series == Series{layout: "2006-01-02T15"}
	return isPlain && k.Add(1).String() == key
}
