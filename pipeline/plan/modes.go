package plan

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
)

// RowSinks returns the sinks without the one for rejected records.
func (p Plan) RowSinks() []Sink {
	return slices.DeleteFunc(slices.Clone(p.Sinks), func(s Sink) bool { return s.Rejects })
}

// Records combines the capabilities of the plan's tables and topics, and reports whether it has any.
func (p Plan) Records() (all stage.Capabilities, found bool) {
	for _, s := range p.Sinks {
		if c := s.Records; c != nil {
			all.SingleUnit, all.Ordered = all.SingleUnit || c.SingleUnit || p.RejectsViolations(), all.Ordered || c.Ordered
			all.Replaces, found = all.Replaces || c.Replaces, true
		}
	}
	return all, found
}

// SingleUnit reports whether the whole export must be staged as one unit.
func (p Plan) SingleUnit() bool {
	records, _ := p.Records()
	perCommit := records.SingleUnit || p.Named()
	return p.File() || perCommit && !p.CommitCheckpoints
}

// Serial reports whether the sinks allow only one subtask.
func (p Plan) Serial() bool {
	records, _ := p.Records()
	return p.File() || p.Named() || records.SingleUnit || records.Ordered && p.CommitCheckpoints
}

// CheckModes rejects settings that cannot be combined with per-checkpoint commits, incremental
// exports or overwriting.
func (p Plan) CheckModes(key string, again int) error {
	atomic := p.File() || slices.ContainsFunc(p.Sinks, func(s Sink) bool { return s.Layout == LayoutDir })
	templated := slices.ContainsFunc(p.RowSinks(), func(s Sink) bool {
		return len(VariablesOf(s.To)) > 0 && (s.Records == nil || s.Tables == "") // the root of a database may spell out {table}
	})
	records, _ := p.Records()
	incremental := p.Incremental != nil
	replacesEachCommit := p.CommitCheckpoints || incremental && !p.Incremental.ReplacesFiles
	for _, rule := range []struct {
		broken bool
		text   advice.Text
	}{
		{p.CommitCheckpoints && p.CapturesChanges(), advice.Textf("change capture commits in steps of whole transactions; remove %s, and set %s", advice.Value("commit", "checkpoint"), advice.Key("step_bytes"))},
		{p.CommitCheckpoints && p.ManyTables(), advice.Textf("%s cannot be used with many tables, which commit together; use %s", advice.Value("commit", "checkpoint"), advice.Value("commit", "run"))},
		{p.CommitCheckpoints && atomic, advice.Textf("%s publishes in several steps, so it cannot write a single file or %s; use an ordinary directory", advice.Value("commit", "checkpoint"), advice.Value("layout", "dir"))},
		{p.CommitCheckpoints && !p.Source.Traits().Rereadable && !p.CommitsRanges(), advice.Textf("%s needs a file source or %s, because a database snapshot or pipe cannot be continued after a crash", advice.Value("commit", "checkpoint"), advice.Value("incremental", "cursor"))},
		{p.Checkpoint.Interval > 0 && p.CommitsRanges(), advice.Textf("%s cannot end a range of a cursor, which is chosen before it is read; use %s or %s", advice.Key("checkpoint.interval"), advice.Key("checkpoint.rows"), advice.Key("checkpoint.bytes"))},
		{p.Checkpoint.Interval > 0 && p.File(), advice.Textf("%s cannot be used with a single-file destination", advice.Key("checkpoint.interval"))},
		{slices.ContainsFunc(p.Sinks, Sink.Scoped) && replacesEachCommit, advice.Textf("%s deletes the matching rows at every commit, so it cannot be incremental or commit per checkpoint; use --key and %s, or compare a column with {file}", advice.Key("replace_where"), advice.Value("commit", "run"))},
		{records.Replaces && replacesEachCommit, advice.Textf("%s deletes the existing rows at every commit, so it cannot be incremental or commit per checkpoint", advice.Value("mode", "replace"))},
		{p.Overwrite && incremental && !p.CanOverwritePosition(), p.positionOverwriteRefusal()},
		{p.Overwrite && key == "" && p.AppendsRows(), advice.Textf("--overwrite cannot delete rows that were appended to a table or topic; to replace every row of a table, use %s instead, or delete them yourself and use --again N", advice.Value("mode", "replace"))},
		{p.Overwrite && incremental && again > 0, advice.Plain("--overwrite replaces all of the job's output; remove --again")},
		{p.Overwrite && !p.OnlyScopedTables() && !p.ManyTables() && again > 0, p.overwriteRefusal()},
		{p.Overwrite && again > 0, advice.Plain("--overwrite replaces every copy of the key; remove --again")},
		{p.Overwrite && p.CommitCheckpoints, advice.Plain("--overwrite must commit all at once, so that a failure leaves the old data; change it to commit: run")},
		{p.PostponeTables && !p.catchesUp(key), advice.Textf("%s would leave a table without this key's rows for good; use an incremental job, or replace the tables", advice.Value("on_table_error", "postpone"))},
		{incremental && key != "", advice.Plain("an incremental job tracks its own position; remove --key")},
		{incremental && (atomic || templated), advice.Textf("an incremental job adds files to one fixed directory, so it cannot use a single file, %s, {run} or {date}; use %s instead, or name the files with the setting file_name", advice.Value("layout", "dir"), advice.Key("partition_by"))},
		{incremental && p.Source.Cursor == nil && !p.Source.Traits().Files && !p.ManyTables() && !p.CapturesChanges() && !p.Bookmarks(), advice.Textf("%s needs a file source; for a database, use %s, and for a command, %s", advice.Value("incremental", "files"), advice.Value("incremental", "cursor"), advice.Value("incremental", "bookmark"))},
	} {
		if rule.broken {
			return advice.Errorf("%s", rule.text)
		}
	}
	return nil
}

// OverwritesPosition reports whether an incremental job exports its source again, in place of its earlier output.
func (p Plan) OverwritesPosition() bool { return p.Overwrite && p.Incremental != nil }

// CanOverwritePosition reports whether the plan is incremental, and --overwrite can export its source again
// in place of its earlier output.
func (p Plan) CanOverwritePosition() bool {
	_, toTables := p.Records()
	rereadable := !p.CapturesChanges() && !p.Bookmarks() && p.Source.DownloadTo == ""
	return p.Incremental != nil && rereadable && !toTables
}

// positionOverwriteRefusal says why CanOverwritePosition is false, and what to use instead.
func (p Plan) positionOverwriteRefusal() advice.Text {
	switch {
	case p.CapturesChanges():
		return advice.Plain("--overwrite does not apply to change capture; use --resync to copy tables again")
	case p.Bookmarks():
		return advice.Plain("--overwrite does not apply to a job with a bookmark, whose source may not have the earlier rows; use clinkctl position --move-to to export rows again")
	case p.Source.DownloadTo != "":
		return advice.Textf("--overwrite does not apply to a job with %s, whose files can be read only once", advice.Key("source.download_to"))
	}
	return advice.Plain("--overwrite cannot delete the rows that an incremental job has written to a table or topic; " +
		"to load them again, empty the destination unless it is upserted, and use clinkctl position --move-to beginning")
}

// catchesUp reports whether the job's next run makes up for a table that an export of a key leaves out.
func (p Plan) catchesUp(key string) bool {
	for i, s := range p.Sinks {
		if key != "" && !s.Rejects && slices.ContainsFunc(p.SinksUnder(i), Sink.keepsEarlierRows) {
			return false
		}
	}
	return true
}

func (s Sink) keepsEarlierRows() bool {
	return s.Records == nil || !s.ReplacesAll() && !s.Records.DeleteMissing
}

// AppendsRows reports whether the plan appends to any table or topic.
func (p Plan) AppendsRows() bool {
	for i, s := range p.Sinks {
		if !s.Rejects && slices.ContainsFunc(p.SinksUnder(i), Sink.Appends) {
			return true
		}
	}
	return false
}

// OverwriteRefusal explains why a key that is still in a table or topic cannot be overwritten.
func (p Plan) OverwriteRefusal() string { return p.overwriteRefusal().String() }

func (p Plan) overwriteRefusal() advice.Text {
	return advice.Textf("--overwrite works only for files, and for a table that has %s or has lost the key's rows. %s", advice.Key("replace_where"), p.correctionHint())
}

// correctionHint says how to export a committed key to tables and topics again.
func (p Plan) correctionHint() string {
	const again = "use --again N instead, where N is 1 the first time, 2 the next, and so on"
	appends := slices.ContainsFunc(p.RowSinks(), func(s Sink) bool { return s.Records == nil || s.Appends() })
	if !appends && slices.ContainsFunc(p.Sinks, func(s Sink) bool { return s.ReplacesAll() || s.Records != nil && s.Records.DeleteMissing }) {
		return "To make this export the table's entire contents, which deletes the rows of every other key, " + again
	}
	if !appends {
		return "To apply this key's rows again, " + again
	}
	how := "To correct one key, delete"
	if !slices.ContainsFunc(p.Sinks, func(s Sink) bool {
		return s.Records != nil && !s.Scoped() && (!s.Appends() || !slices.Contains(s.Records.Modes, "replace"))
	}) {
		how = "To correct one key, add a condition that matches exactly its rows, such as --replace-where 'day = {key}'. If there is none, delete"
	}
	return how + " its rows from each destination, then " + again + ". " +
		"Do not switch to --mode replace, which deletes the rows of every other key too"
}

// AddsRows reports whether a sink is a directory, or a table or topic that a run appends to.
func (s Sink) AddsRows() bool { return s.Records == nil && !s.File || s.Appends() }

// Commutes reports whether two exports leave the same rows at a sink in either order.
func (s Sink) Commutes() bool {
	hasVersions := s.Upserts() && s.Records.VersionColumn != "" && !s.Records.DeleteMissing
	return s.AddsRows() || hasVersions
}
