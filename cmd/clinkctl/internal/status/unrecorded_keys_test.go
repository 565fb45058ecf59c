package status

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestUnrecordedKeys(t *testing.T) {
	const day = 24 * time.Hour
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	cases := []struct {
		name, prefix, keys string
		journaled          int // how many of the latest exports the state has
		later              time.Duration
		want               string
	}{
		{name: "failed day", prefix: "2026-11-", keys: "02 04", want: "03"},
		{name: "state of the last run", prefix: "2026-11-", keys: "02 03 06 07", journaled: 2, want: "04 05"},
		{name: "state that has seen the gap", prefix: "2026-11-", keys: "02 03 06", journaled: 2},
		{name: "persistent state after gc", prefix: "2026-11-", keys: "02 04", journaled: 1, later: 2 * day},
		{name: "old gap", prefix: "2026-11-", keys: "02 04", later: 31 * day},
		{name: "weekends", prefix: "2026-11-", keys: "02 03 04 05 06 09 10 12 13 16", want: "11"},
		{name: "weekly", prefix: "2026-11-", keys: "02 09 16"},
		{name: "nights", prefix: "2026-11-", keys: "02T08 02T09 02T10 03T08 03T10 04T08", want: "03T09"},
		{name: "months", prefix: "2026-", keys: "01 02 04", want: "03"},
		{name: "no dates", prefix: "batch-", keys: "1 3"},
	}

	for _, c := range cases {
		var exports []history.Export
		var journals []runstore.Entry
		for i, key := range strings.Fields(c.keys) {
			began := start.Add(time.Duration(i) * time.Second)
			run, err := runstate.NewToken(began, bytes.NewReader(make([]byte, 4)))
			if err != nil {
				t.Fatal(err)
			}
			exports = append(exports, history.Export{Run: run, Key: c.prefix + key, Began: began})
			journals = append(journals, runstore.Entry{Run: run})
		}

		var got []string
		for _, failed := range unrecordedKeys("job", journals[len(journals)-c.journaled:], exports, start.Add(time.Hour+c.later)) {
			got = append(got, strings.TrimPrefix(failed.Key, c.prefix))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
