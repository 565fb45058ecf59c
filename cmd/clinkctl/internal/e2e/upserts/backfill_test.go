package upserts

import (
	"slices"
	"strings"
	"testing"
)

func TestVersionedBackfillIsNotWarnedAbout(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int)")
	d.loads = 20261101 // the key counts up from here
	d.exits(0, d.job("t", "id", "id,v\n1,2\n", "--version-column=v")...)
	d.loads = 20261100
	if r := d.exits(0, d.job("t", "id", "id,v\n1,1\n2,1\n", "--version-column=v")...); strings.Contains(r.Err, "later key") {
		t.Error(r.Err)
	}
	d.assert("SELECT id, v FROM t ORDER BY id", "1|2\n2|1")
}

func TestRelativeRangeKeepsALaterKey(t *testing.T) {
	for mode, primaryKey := range map[string]string{"upsert": "id", "replace": ""} {
		t.Run(mode, func(t *testing.T) {
			d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, v int)")
			job := func(csv string, flags ...string) []string {
				args := slices.DeleteFunc(d.job("t", primaryKey, csv), func(arg string) bool {
					return strings.HasPrefix(arg, "--key=") || strings.HasPrefix(arg, "--mode=")
				})
				return slices.Concat(args, flags, []string{"--mode", mode})
			}
			d.exits(0, job("id,v\n1,2\n", "--key={date-1}")...)

			code := 0
			if mode == "upsert" { // the table lacks the rows of the skipped keys, which is a finding
				code = 4
			}
			for _, state := range []string{"state", "new-state"} {
				d.exits(code, job("id,v\n1,1\n", "--keys={date-4}..{date-3}", "--state", d.Path(state))...).
					Prints("2 outdated").Says("would overwrite the later key")
			}
			d.assert("SELECT id, v FROM t", "1|2")
		})
	}
}

func TestOlderDateKey(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY)")
	d.loads = 20261101 // the key counts up from here
	d.exits(0, d.job("t", "id", "id\n1\n")...)
	d.loads = 20261100
	refused := d.exits(64, d.job("t", "id", "id\n2\n")...).Says("the later key 20261102")
	d.assert("SELECT id FROM t", "1")

	d.exits(0, d.Suggested(refused)...)
	d.assert("SELECT id FROM t ORDER BY id", "1\n2")
}
