package job

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/setting"
)

// The values of incremental.
const (
	byFiles    = "files"
	byCursor   = "cursor"
	byChanges  = "changes"
	byBookmark = "bookmark"
)

// incremental decodes the settings of an incremental job. Plan.CheckModes checks them against the key and
// the sinks.
func (d *decoding) incremental(top *section, p *plan.Plan, database bool) {
	// The settings of every mode are read, so that those of another mode are not reported as unknown.
	mode := incrementalMode(top, database)
	cursor := &plan.Cursor{Column: top.text("cursor", "")}
	cursor.Lag, cursor.AutoLag = cursorLag(top)
	cursor.Zone = top.text("cursor_zone", "")
	inc := &plan.Incremental{
		Start:     top.text("start_from", ""),
		MinAge:    plan.Duration(top.duration("min_age", 0)),
		OnChanged: plan.OnChanged(top.choice("on_changed_file", string(plan.ChangedFail), string(plan.ChangedSkip), string(plan.ChangedExport))),
	}
	changes := d.changeSettings(top)
	if mode == "" && top.values["incremental"] != nil {
		return // already reported
	}

	// A cursor and download_to each imply their mode.
	if mode == "" && top.values["cursor"] != nil {
		mode = byCursor
	}
	if p.Source.DownloadTo != "" {
		mode = cmp.Or(mode, byFiles)
		incrementalDownloads(top, inc)
	}

	onlyFor := func(wanted string, names ...string) {
		for _, name := range names {
			if mode != wanted && top.values[name] != nil {
				top.problem(name, "requires %s", advice.Value("incremental", wanted))
			}
		}
	}
	onlyFor(byCursor, "cursor", "lag", "cursor_zone")
	onlyFor(byFiles, "min_age", "on_changed_file")
	onlyFor(byChanges, "slot", "create_slot", "step_bytes", "set_replica_identity", "keep_dropped_partitions", "postpone_after", "publication", "on_log_gap")
	if mode != byFiles && mode != byCursor && mode != byBookmark {
		onlyFor("files, cursor or bookmark", "start_from")
	}

	switch mode {
	case byFiles:
		inc.Start = startTime(top, inc.Start)
		p.Incremental = inc
	case byCursor:
		p.Incremental = inc
		p.Source.Cursor = cursor
		checkCursor(top, cursor, database)
	case byChanges:
		p.Incremental = &plan.Incremental{Changes: changes}
		d.captures = true
		d.checkCapturedSource(top, p)
	case byBookmark:
		p.Incremental = &plan.Incremental{Start: inc.Start, Bookmark: true}
		d.bookmarkedSource(top, p)
	}
}

// incrementalMode reads the setting incremental. It returns "" if that is not set or invalid.
func incrementalMode(top *section, database bool) string {
	modes := []string{byFiles, byCursor, byChanges, byBookmark}
	return decode.Get(top.mapping(), setting.Key{Path: "incremental", Choices: modes}, "", func(v any) (string, error) {
		mode, err := decode.Choice(modes...)(v)
		if err != nil && database {
			err = fmt.Errorf("%w (to follow a column, name it with --cursor instead)", err)
		}
		return mode, err
	})
}

// autoLag is the value of lag that chooses the wait by the cursor's type.
const autoLag = "auto"

// autoTimeLag is the lag that it gives a date or time.
const autoTimeLag = plan.Duration(5 * time.Minute)

// lagKinds are the kinds of values that lag takes.
var lagKinds = []setting.Kind{setting.Duration, setting.Text}

// cursorLag reads the setting lag, which is a duration or auto.
func cursorLag(top *section) (lag plan.Duration, auto bool) {
	key := setting.Key{Path: "lag", Takes: lagKinds, Default: autoLag}
	lag = decode.Get(top.mapping(), key, autoTimeLag, func(v any) (plan.Duration, error) {
		if v == autoLag {
			return autoTimeLag, nil
		}
		d, err := decode.Duration(v)
		if err != nil {
			err = fmt.Errorf("%w (it may also be %s)", err, autoLag)
		}
		return plan.Duration(d), err
	})
	return lag, !top.has("lag") || top.values["lag"] == autoLag
}

// changeSettings reads the settings of incremental: changes.
func (d *decoding) changeSettings(top *section) *plan.Changes {
	setIdentity, allIdentities := replicaIdentity(top)
	return &plan.Changes{
		SetReplicaIdentity:    setIdentity,
		FullIdentities:        allIdentities,
		Slot:                  top.text("slot", ""),
		Create:                top.truth("create_slot"),
		StepBytes:             top.size("step_bytes", defaultStep, 1),
		KeepDroppedPartitions: top.truth("keep_dropped_partitions"),
		PostponeAfter:         postponeAfter(top, d.many),
		Publication:           top.text("publication", ""),
		CopyOnLogGap:          top.choice("on_log_gap", "fail", "copy") == "copy",
	}
}

// postponeAfter reads postpone_after, and returns nil if it is not set.
func postponeAfter(top *section, manyTables bool) *plan.Duration {
	limit := plan.Duration(top.duration("postpone_after", 0))
	if top.values["postpone_after"] == nil {
		return nil
	}

	// An explicit on_table_error: fail is accepted, because it may override the job's for one run.
	if !manyTables || top.values["on_table_error"] == nil {
		top.problem("postpone_after", "applies only to a job of many tables with %s", advice.Value("on_table_error", "postpone"))
	}
	return &limit
}

// bookmarkedSource checks the source of incremental: bookmark. It identifies a command by the job's name
// and variables, so that its text can be edited.
func (d *decoding) bookmarkedSource(top *section, p *plan.Plan) {
	if err := plan.CheckBookmark(p.Incremental.Start); err != nil {
		top.problem("start_from", "%v", err)
	}
	for name := range d.own {
		if strings.EqualFold(name, "bookmark") || strings.EqualFold(name, "bookmark_file") {
			top.problem("incremental", "bookmark sets the command's variable %s itself; rename yours", name)
		}
	}

	switch {
	case !p.Source.Capabilities().Bookmarks:
		top.problem("incremental", "bookmark needs %s, which writes the bookmark", advice.Key("source.command"))
	case !p.Source.IsCommand(): // its URL identifies it
	case d.named == "":
		top.problem("incremental", "bookmark needs %s, under which the job keeps its position when the command is edited", advice.Key("name"))
	default:
		p.Source.Path = "command:" + d.named
		if len(d.own) > 0 {
			sum := sha256.Sum256(fmt.Appendf(nil, "%q", d.own))
			p.Source.Path += fmt.Sprintf(":%x", sum[:4])
		}
		d.identify(p, "command", p.Source.Path)
	}
}

// checkCursor reports a cursor that is incomplete, or whose source is not a database.
func checkCursor(top *section, cursor *plan.Cursor, database bool) {
	if !database {
		at := "incremental"
		if top.values[at] == nil {
			at = "cursor"
		}
		top.problem(at, "cursor needs a database source; for files, use %s", advice.Value("incremental", "files"))
		return
	}

	if top.values["cursor"] == nil {
		top.problem("cursor", "is required; name a column that increases with every new row, such as id or created_at")
	}
	if _, err := time.LoadLocation(cursor.Zone); err != nil || cursor.Zone == "Local" {
		top.problem("cursor_zone", "unknown time zone %q; use an IANA name such as Europe/Berlin or UTC", cursor.Zone)
	}
}

// startTime validates start_from for files. A date means midnight UTC, like {date}.
func startTime(top *section, start string) string {
	if day, err := time.Parse(time.DateOnly, start); err == nil {
		return day.Format(time.RFC3339)
	}
	isKeyword := start == "" || start == plan.StartBeginning || start == plan.StartNow
	if _, err := time.Parse(time.RFC3339, start); err != nil && !isKeyword {
		top.problem("start_from", "must be beginning, now, a date or a time such as 2026-12-24T06:00:00Z, got %q", start)
	}
	return start
}
