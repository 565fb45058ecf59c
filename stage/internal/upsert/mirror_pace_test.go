package upsert

import (
	"testing"
	"time"
)

func TestPaceAddsWritersOnlyIfTheyHelp(t *testing.T) {
	const batches = 400
	for _, c := range []struct {
		name       string
		most, want int
		capacity   func(batch int) int // how many writers the server can serve at full speed
	}{
		{"slow connections", 4, 4, func(int) int { return 100 }},
		{"many slow connections", 24, 24, func(int) int { return 100 }},
		{"one subtask", 1, 1, func(int) int { return 100 }},
		{"one core", 4, 1, func(int) int { return 1 }},
		{"two cores", 4, 1, func(int) int { return 2 }},
		{"four cores", 16, 4, func(int) int { return 4 }},
		{"busy at first", 4, 4, func(batch int) int { return 1 + batch/20 }},
	} {
		p := newPace(c.most)
		loadedBy := map[int]int{}
		for batch := range batches {
			loadedBy[p.writers]++
			slowdown := max(1, float64(p.writers)/float64(c.capacity(batch)))
			p.observe(timing{writers: p.writers, bytes: 1 << 20, took: time.Duration(slowdown * float64(time.Second))})
		}

		if loadedBy[c.want] < batches/2 {
			t.Errorf("%s: the batches by number of writers are %v, want most with %d", c.name, loadedBy, c.want)
		}
	}
}
