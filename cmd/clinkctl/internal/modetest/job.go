package modetest

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// Source is what a mode's job reads. Its rows have the columns id, part and n.
type Source int

// The sources.
const (
	Files  Source = iota // *.csv in the job's directory
	Table                // the table a of source.db, a SQLite database in that directory
	Tables               // all tables of that database
	Log                  // the table a of a PostgreSQL database
)

// A Job exports to one sink in one mode.
type Job struct {
	Mode    Mode
	Backend stage.Backend
	Sink    Sink

	Dir      string // holds the sources, the state and File, as job.yaml
	Postgres string // the URL of a Log source
}

// Sink is a destination. The To of files ends in a slash.
type Sink struct {
	To, Table string
	Options   map[string]any // of the backend
}

// File returns the text of the job file. It has the mode's source and Writes, but not its Flags.
func (j Job) File() string {
	source := map[Source]map[string]any{
		Files:  {"path": j.Dir + "/*.csv", "types": "n:int64"},
		Table:  {"path": "sqlite://" + j.Dir + "/source.db", "table": "a"},
		Tables: {"path": "sqlite://" + j.Dir + "/source.db", "tables": "*"},
		Log:    {"path": j.Postgres, "table": "a"},
	}[j.Mode.Source]
	sink := map[string]any{"to": j.Sink.To}
	if j.Sink.Options != nil {
		sink[j.Backend.Name] = j.Sink.Options
	}
	if IsFiles(j.Backend) {
		sink["to"] = j.Sink.To + map[string]string{"format": "all.ndjson", "ours": "all.ndjson", "layout": "{key}", "tables": "{table}/"}[j.Mode.Name]
		sink["format"] = "ndjson"
	} else if j.Sink.Table != "" {
		sink["table"] = j.Sink.Table + map[Source]string{Tables: "{table}"}[j.Mode.Source]
	}
	switch mode := cmp.Or(j.Mode.Writes, j.Backend.Modes()[0]); mode {
	case "upsert":
		sink["mode"], sink["primary_key"] = mode, "id"
	case "replace":
		sink["mode"] = mode
	}
	text, _ := json.Marshal(map[string]any{"name": "modes", "state": j.Dir + "/state", "source": source, "sinks": []any{sink}}) // only maps and strings
	return string(text)
}

// Run returns the arguments that export a key to the sink, without the mode's own flags. An incremental job has no key.
func (j Job) Run(key string) []string {
	args := []string{"run", j.Dir + "/job.yaml", "--progress", "none"}
	if !strings.Contains(j.Mode.Flags, "--incremental") {
		args = append(args, "--key", key)
	}
	return args
}

// Command returns the arguments that apply the mode to a key.
func (j Job) Command(key string) []string {
	if j.Mode.Name == "forget" {
		return []string{"forget", j.Dir + "/job.yaml", "--key", key, "--yes"}
	}
	flags := strings.Fields(j.Mode.Flags)
	for i := range flags {
		flags[i] = strings.ReplaceAll(flags[i], "{dir}", j.Dir)
	}
	return slices.Concat(j.Run(key), flags)
}
