package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// summary renders the plan for a terminal. With detailed, it lists all tables.
func (p planReport) summary(s ui.Screen, detailed bool) string {
	var text strings.Builder
	line := func(label, value string) {
		if value != "" {
			fmt.Fprintf(&text, "%-13s%s\n", label+":", s.Sanitize(value))
		}
	}

	line("Job", p.Job.Name)
	if p.Job.Incremental != nil {
		line("Key", "none (incremental)")
	} else if p.Key == "" && p.Job.FailExisting {
		line("Key", "none")
	} else if p.Key == "" {
		line("Key", "none (use --key to make retries safe)")
	} else {
		line("Key", ui.FormatKey(p.Key, p.Again))
	}

	source := strings.Join(p.Job.Source.Paths(), ", ")
	if len(p.Files) > 0 {
		source += fmt.Sprintf(" (%s, %sB)", ui.Plural(int64(len(p.Files)), "file", "files"), ui.FormatSI(p.Bytes))
	}
	line("Source", source)
	line("Table", p.Job.Source.Table)
	if p.Connections > 0 {
		line("Connections", fmt.Sprintf("up to %d share one snapshot, because the table is large", p.Connections))
	}
	line("Query", strings.Join(strings.Fields(p.Job.Source.Query), " "))
	line("Inferred", p.Columns)
	line("Select", p.Job.Select)
	line("Where", p.Job.Where)
	for _, check := range p.Job.Checks.Conditions {
		line("Check", check)
	}

	for _, sink := range p.Job.Sinks {
		label := "Destination"
		if sink.Rejects {
			label = "Rejects"
		}
		format := sink.Format
		if format == "lines" {
			format = p.Job.Source.Format + ", passthrough"
		}
		line(label, strings.TrimSuffix(fmt.Sprintf("%s (%s)", sink.Written(), format), " ()"))
		if sink.Records != nil && sink.Records.Replaces {
			line("Replaces", replacedRows(sink.Records.Scope))
		}
		if sink.Upserts() && !p.Job.ManyTables() {
			line("Primary key", strings.Join(sink.Records.PrimaryKey, ", "))
		}
		if sink.Records != nil && sink.Records.DeleteMissing {
			line("Deletes", "every row whose primary key the export lacks")
		}
	}

	for _, path := range slices.Sorted(maps.Keys(p.Mirror)) {
		line("Mirror", fmt.Sprintf("%s: %v", path, p.Mirror[path]))
	}
	for _, path := range slices.Sorted(maps.Keys(p.Defaults)) {
		line("Default", fmt.Sprintf("%s: %v", path, p.Defaults[path]))
	}
	p.summarizeTables(&text, detailed)
	for _, c := range p.Copies {
		line("Copy", c.String())
	}
	for _, change := range p.Schema {
		for _, difference := range change.Lines() {
			line("Schema", difference)
		}
		for _, statement := range change.DDL {
			line("DDL", statement)
		}
	}

	line("Plain text", strings.Join(p.Unencrypted, "; "))
	line("State", p.State)
	line("Execution", p.Execution)
	line("Guarantee", p.Guarantee)

	for _, r := range p.Interrupted {
		if p.Standing == nil || r.Run != p.Standing.Run {
			line("Interrupted", describeInterrupted(r))
		}
	}
	line("Action", p.action())
	for _, warning := range p.Warnings {
		line("Warning", warning.String())
	}
	return text.String() + "\nNothing was written. Use --json for the full plan.\n"
}

// action says in the summary what run would do.
func (p planReport) action() string {
	run := p.Standing
	switch {
	case p.unverified:
		return "start a new run, unless this was already exported"
	case run == nil && p.Job.OverwritesPosition():
		return "export everything again, then delete the job's earlier output"
	case run == nil && p.Job.Overwrite && p.Key == "" && p.Job.FailExisting:
		return "start a new run that replaces a table's rows, or a directory's exports of this source"
	case run == nil && p.Job.Overwrite && p.Key == "":
		return "start a new run, then delete the job's latest export of this source"
	case run == nil && p.Job.Overwrite:
		return "start a new run, then delete any earlier export of the key"
	case run == nil && p.Job.Incremental != nil:
		return "export the new data, if there is any"
	case run == nil:
		return "start a new run"
	case run.Done:
		return fmt.Sprintf("none; already committed by run %s (%s)", run.Run, ui.Plural(run.Rows, "row", "rows"))
	case !p.Job.Source.Traits().Fingerprinted:
		return fmt.Sprintf("finish run %s if it is fully staged, or else start over", run.Run)
	default:
		return fmt.Sprintf("resume run %s (%s staged)", run.Run, ui.Plural(run.Rows, "row", "rows"))
	}
}
