package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/diskspace"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/rehearse"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/capacity"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Examiner checks jobs.
type Examiner struct{ *export.Exporter }

// fixAsNamed is the fix of a check whose error has to speak for itself.
const fixAsNamed = "correct the problem that the error names"

// Examined is Doctor's result for the source, the state or one destination.
type Examined struct {
	stage.Diagnosis
	Tables    map[int][]string // the tables that a check is about, by its index, in a job of many
	Role      string           // source, state, sink, staging, manifests or keys
	At        string
	Guarantee string  // of a sink
	Timing    *Timing // of a sink whose limits are known
}

// Timing is the inequality Hold > Run + Downtime + Recovery. A zero Hold is unlimited.
type Timing struct{ Hold, Run, Downtime, Recovery time.Duration }

// Margin returns by how much a limited Hold exceeds the rest.
func (t Timing) Margin() time.Duration { return t.Hold - t.Run - t.Downtime - t.Recovery }

// minFree is the space below which not even a journal and its reserve fit safely.
const minFree = 4 << 20

// doctor is the state of one Doctor call.
type doctor struct {
	examiner *Examiner
	request.Request
	schema   *columnar.Schema // nil if unknown
	changes  []schema.Change
	bytes    int64 // of the source; 0 if unknown
	standing *export.Standing

	resolvedSinks []plan.Sink // as a run would have them, once its columns are known

	estimate   int64 // the bytes of a database source; 0 if unknown
	lacksSpool bool  // a check of the source has found too little spool space

	tables  []export.InspectedTable // of a job that has many
	spools  *sync.Map               // for each spool directory, a function that tests it once
	buckets *rehearse.Buckets
}

// Doctor checks everything that a run of the plan would need, and leaves nothing behind. It returns
// the source, the state and the destinations, in that order. The caller probes shared state.
func (examiner *Examiner) Doctor(ctx context.Context, spec plan.Plan, key string, again int, activity *history.Activity) ([]Examined, error) {
	activity.Begin("checking the source", 0)
	spec, err := request.WithUpsertKeys(ctx, examiner.Env, spec)
	if err != nil {
		x := Examined{Role: "source", At: spec.Source.Path}
		if i := slices.IndexFunc(spec.Sinks, tableset.AwaitsKey); i >= 0 && spec.Source.Table == "" {
			x = Examined{Role: "sink", At: spec.Sinks[i].To}
		}
		x.Try("primary key", err, "correct that, and run doctor again for the remaining checks")
		return []Examined{x, {Role: "state", At: examiner.Store.Home}}, ctx.Err()
	}
	req, missing, err := examiner.NewRequest(ctx, spec, key, again)
	if err != nil {
		return nil, err
	}
	d := &doctor{examiner: examiner, Request: *req, spools: &sync.Map{}, buckets: &rehearse.Buckets{}}
	keys := d.checkKeys()
	if keys.Failed() { // the source has not been opened
		return []Examined{keys, d.checkState(ctx)}, ctx.Err()
	}
	all := []Examined{d.checkSource(ctx, missing)}
	if spec.CapturesChanges() && missing == nil {
		d.checkLog(ctx, &all[0], spec, again)
	}
	d.checkEstimate(ctx, &all[0])
	d.checkMoves(ctx, &all[0])
	activity.Begin("checking "+examiner.Store.Home, 0)
	all = append(all, d.checkState(ctx))
	for i, s := range req.Plan.Of(req.Run).Sinks {
		activity.Begin("checking "+s.To, 0)
		if s.Tables != "" {
			all = append(all, d.checkRoot(ctx, i, s))
		} else {
			all = append(all, d.checkSink(ctx, d.withExportedKey(s)))
		}
		if location.Server(s.Staging) != "" {
			x := Examined{Role: "staging", At: s.Staging}
			if backend, at, err := examiner.Sinks.StagingPlace(s.Staging); x.Try("address", err, "set staging to a directory in an object store or HDFS") {
				rehearse.Files(ctx, &x.Diagnosis, backend, at, examiner.Random)
			}
			all = append(all, x)
		}
		if m := s.ManifestTo; m != nil {
			x := Examined{Role: "manifests", At: m.To}
			d.diagnose(ctx, &x, plan.Sink{To: m.To, Reach: m.Reach, Shape: m.Shape})
			all = append(all, x)
		}
	}
	if len(keys.Checks) > 0 {
		all = append(all, keys)
	}
	return all, ctx.Err()
}

// checkKeys reports the OpenPGP keys of the source and of all sinks.
func (d *doctor) checkKeys() Examined {
	x := Examined{Role: "keys", At: "OpenPGP"}
	all := []*pgp.Settings{d.Plan.Source.PGP}
	for _, s := range d.Plan.Sinks {
		all = append(all, s.PGP)
	}
	for _, settings := range slices.DeleteFunc(all, func(s *pgp.Settings) bool { return s == nil }) {
		keys, err := settings.Check(d.Retry.Now())
		if err != nil {
			x.Fail("keys", err.Error(), "correct that, and run doctor again for the remaining checks")
		}
		for _, k := range keys {
			if detail, soon := k.Expiry(); soon {
				x.Warn(k.Setting, detail, k.Renewal)
			} else {
				x.Pass(k.Setting, k.Name)
			}
		}
	}
	return x
}

func (d *doctor) checkSource(ctx context.Context, err error) Examined {
	examiner := d.examiner
	p := d.Plan.Of(d.Run)
	src := d.Source
	defer source.Close(src)
	x := Examined{Role: "source", At: p.Source.Path}
	if p.ManyTables() {
		d.checkTables(ctx, &x, err)
		return x
	}
	if !p.Infer {
		d.schema, _ = p.Schema() // the columns were validated with the job
	}
	if p.Source.Capabilities().Stream {
		x.Warn("read", "a pipe or command is not started, because it can be read only once", "try it with clinkctl preview")
		return x
	}
	if d.Found != nil {
		d.bytes = d.Found.Bytes
	} else if err == nil { // an incremental job
		if src, _, err = examiner.Catalog.Sources().Find(ctx, p); errors.Is(err, stage.ErrNoMatch) {
			x.Warn("read", err.Error(), "check the path, unless no file has arrived yet")
			return x
		}
	}
	if err == nil && p.Infer {
		_, err = src.Infer(ctx)
	}

	readFix := "check the source's address, credentials and format"
	if errors.Is(err, stage.ErrNoMatch) {
		readFix = "check the source's path"
	}
	if !x.Try("read", p.Mask(err), readFix) {
		return x
	}
	var head []byte
	resolved, err := examiner.Schema.For(p).Explain(ctx, p, src)
	p = resolved.Plan
	src = resolved.Source
	d.changes = resolved.Changes
	d.resolvedSinks = p.Sinks
	if err == nil {
		var splits []runstate.Split
		splits, err = src.Split(ctx)
		d.estimate = capacity.SizeOf(p, src, splits)
	}
	if err == nil {
		head, err = src.Head(ctx)
	}

	if unfit := cmp.Or(err, examiner.Sinks.CheckWritable(p, head)); unfit != nil {
		x.Report("columns", message.Failf("columns", "%s", unfit.Error()).
			WithFix("make the source, %s and the destinations agree", advice.Key("source.columns")))
	} else {
		x.Pass("columns", "")
		if !p.Infer || len(p.Columns) > 0 {
			d.schema, _ = p.Schema()
		}
	}

	for _, w := range examiner.Sinks.Warnings(p) {
		x.WarnOf("columns", w, "ignore this if those readers are not used")
	}
	x.Checks = append(x.Checks, resolved.Risks.Checks()...)
	if err == nil {
		d.reviewSource(ctx, &x, p, src)
	}
	return x
}

// reviewSource adds the checks of a source that has been split.
func (d *doctor) reviewSource(ctx context.Context, x *Examined, p plan.Plan, src source.Source) {
	if reviewer, ok := src.(features.SourceReviewer); ok {
		x.Checks = append(x.Checks, reviewer.Review()...)
	}
	if diagnoser, ok := src.(features.SourceDiagnoser); ok {
		diagnoser.Diagnose(ctx, &x.Diagnosis)
	}
}

func (d *doctor) checkState(ctx context.Context) Examined {
	examiner := d.examiner
	x := Examined{Role: "state", At: examiner.Store.Home}
	if !examiner.Store.SharedState() {
		err := cmp.Or(runstate.CheckHome(examiner.Store.FS, examiner.Store.Dir), d.tryDirectory(examiner.Store.FS, path.Join(examiner.Store.Dir, d.Plan.Name)))
		x.Try("write and lock", err, "set --state to a writable directory on a local disk")
		free, err := diskspace.Free(examiner.Store.Dir)
		checkSpace(&x, "free space", free, 0, err)
	}
	runs, err := examiner.Store.Runs(d.Plan.Name)
	if !x.Try("read journals", err, "check the state's location and permissions") {
		return x
	}
	var slow int64
	var longest time.Duration
	for _, r := range runs {
		if f, ok := errors.AsType[*outcome.Failure](examiner.Store.Unreadable(r)); r.Err != nil && ok {
			x.Fail("journal", f.Error(), cmp.Or(f.Next.String(), "upgrade clinkctl"))
			continue
		}
		if r.Open() {
			x.Warn("incomplete run", fmt.Sprintf("run %s has not ended", r.Run), "unless it is still running: "+examiner.Command("resume %s", r.Export()).String())
		}
		took := runTime(r.View.Records)
		longest = max(longest, took)
		if took > time.Duration(d.Plan.MaxRun) {
			slow++
		}
	}
	longest = longest.Round(time.Millisecond)
	if slow > 0 {
		x.Report("run time", message.Warnf("slow_run", "%s longer than %s (%s); the longest took %s", outcome.Count(slow, "past run took", "past runs took"), advice.Key("max_run"), time.Duration(d.Plan.MaxRun), longest).
			WithFix("raise %s, so that the hold time is checked against the real duration", advice.Key("max_run")))
	} else if len(runs) > 0 {
		x.Pass("run time", fmt.Sprintf("the longest of %s took %s", outcome.Count(int64(len(runs)), "run", "runs"), longest))
	}
	d.standing, err = examiner.Standing(ctx, d.Plan, d.Key, d.Again, d.Found)
	_, unreachable := errors.AsType[*export.LookupError](err)
	switch {
	case unreachable || outcome.CodeOf(err) != outcome.Usage: // such errors show at the sinks
	case outcome.ReasonOf(err) == cause.ExistingRows:
		x.Fail("existing rows", err.Error(), "use one of those commands")
	default:
		x.Fail("key", err.Error(), "use a new key, or the settings that this one was exported with")
	}
	return x
}

// runTime returns the time that a run spent staging, without the downtime between attempts.
func runTime(records []runstate.Record) (total time.Duration) {
	for i, r := range records {
		if r.Prepared != nil {
			total += r.At.Sub(records[i-1].At)
		}
	}
	return total
}

// tryDirectory writes, syncs and locks a file in dir, or in its closest existing parent.
func (d *doctor) tryDirectory(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(dir); errors.Is(err, fs.ErrNotExist) && dir != path.Dir(dir) {
		return d.tryDirectory(fsys, path.Dir(dir))
	}
	name := path.Join(dir, ".doctor-"+string(d.Run))
	err := cmp.Or(vfs.WriteNew(fsys, name, []byte(d.Run)), fsys.SyncDir(dir))
	if err == nil {
		var lock vfs.Locked
		if lock, err = fsys.Lock(name); err == nil {
			err = lock.Close()
		}
	}
	return cmp.Or(err, fsys.Remove(name))
}

// checkEstimate compares a database's size with the space of the spools, which the sinks may share. How much
// a cursor job reads is unknown, and checkLog has compared the copies of a change capture job.
func (d *doctor) checkEstimate(ctx context.Context, x *Examined) {
	if d.Plan.Incremental == nil {
		for _, risk := range capacity.OfExport(d.estimate).Spools(d.Plan, d.examiner.Sinks.LocalSpool()) {
			x.Report(risk.Check, risk.Warning())
		}
	}
	d.lacksSpool = slices.ContainsFunc(x.Checks, sameName(stage.Check{Name: capacity.SpoolCheck}))
}

// checkSpace compares free bytes with the source's size, which only approximates the output's.
func checkSpace(x *Examined, name string, free, need int64, err error) {
	const fix = "free some space, or use another volume"
	text := fmt.Sprintf("%d MiB free", free>>20)
	switch {
	case errors.Is(err, errors.ErrUnsupported):
	case err != nil:
		x.Warn(name, err.Error(), "check the free space yourself")
	case free < minFree:
		x.Fail(name, text, fix)
	case free < need:
		x.Warn(name, fmt.Sprintf("%s, but the source has %d MiB", text, need>>20), fix)
	default:
		x.Pass(name, text)
	}
}

// withExportedKey spells an upsert's key and version column as the export does, which may differ in case.
func (d *doctor) withExportedKey(s plan.Sink) plan.Sink {
	for _, resolved := range d.resolvedSinks {
		if resolved.To != s.To {
			continue
		}
		s.Shape = maps.Clone(s.Shape)
		for _, option := range []string{"primary_key", "version_column"} {
			if value := resolved.Shape[option]; value != nil {
				s.Shape[option] = value
			}
		}
	}
	return s
}

func (d *doctor) checkSink(ctx context.Context, s plan.Sink) Examined {
	examiner, alone := d.examiner, d.Plan
	x := Examined{Role: "sink", At: s.To}
	reached := d.diagnose(ctx, &x, s)
	alone.Sinks = []plan.Sink{s}
	var err error
	if x.Guarantee, err = examiner.Sinks.Guarantee(alone, d.Key); err == nil && x.Condition != "" {
		x.Guarantee += " " + x.Condition
		err = sinks.CheckCondition(alone, s, x.Condition)
	}
	if err != nil {
		x.Fail("guarantee", err.Error(), "change the job as described, or remove its guarantee setting")
	}
	if dir := examiner.Sinks.Localize(s.Place()).Spool; s.Records != nil && s.Records.Spools && location.Server(dir) == "" {
		try, _ := d.spools.LoadOrStore(dir, sync.OnceValue(func() error { return d.tryDirectory(vfs.OS(), dir) }))
		x.Try("spool", try.(func() error)(), "set staging to a writable directory")
		free, err := diskspace.Free(dir)
		if !d.lacksSpool || free < minFree {
			checkSpace(&x, capacity.SpoolCheck, free, d.bytes, err)
		}
	}
	if !reached {
		return x
	}
	if err := outcome.IgnoreAbsent(d.checkContents(ctx, &x, s)); err != nil {
		x.Fail("open", err.Error(), fixAsNamed)
	}
	if x.Limits.Hold > 0 || !x.Failed() { // a failure may have hidden a limit
		d.checkTiming(ctx, &x, s)
	}
	return x
}

// Failed reports whether any check found a problem that would stop a run.
func (x Examined) Failed() bool {
	for _, c := range x.Checks {
		if !c.Fix.IsZero() && !c.Warning {
			return true
		}
	}
	return false
}

// diagnose runs the backend's own checks, and reports whether they got past the first.
func (d *doctor) diagnose(ctx context.Context, x *Examined, s plan.Sink) bool {
	backend, err := d.examiner.Catalog.Backend(s.To)
	at := d.examiner.Sinks.Localize(s.Place())
	switch {
	case err != nil:
		x.Fail("connection", err.Error(), "correct the URL")
	case backend.Diagnose != nil:
		var statements []string
		for _, c := range d.changes {
			if c.Table == s.To {
				statements = append(statements, c.DDL...)
			}
		}
		if statements == nil {
			x.Diagnosis = backend.Diagnose(ctx, at, d.schema)
			break
		}
		x.Diagnosis = backend.Diagnose(ctx, at, nil) // the table does not have those columns yet
		x.Warn("columns", "the next run alters the table: "+strings.Join(statements, "; "), "make sure that the user may do that, or run it as an administrator")
	case s.Records != nil:
		x.Warn("permissions", "this connector cannot test them", "try a small export")
	case s.Under != "":
		x.Diagnosis = d.buckets.Files(ctx, backend, splitsink.Data(at), d.examiner.Random)
	default:
		if at.Tables != "" && slices.ContainsFunc(d.Plan.Rules, func(r plan.TableRule) bool { return r.Sinks[0].File }) {
			at.Tables = "" // each table is a single file, so test the root as one
		}
		rehearse.Files(ctx, &x.Diagnosis, backend, splitsink.Data(at), d.examiner.Random)
	}
	reached := len(x.Checks) > 1 || !x.Failed()
	isTable := s.Tables == "" // and not the root of many
	if ddl, ok := backend.Tables.(features.DDLDiagnoser); ok && reached && isTable {
		ddl.DiagnoseDDL(ctx, at, features.DDL{Alters: d.Plan.Evolve, Indexes: d.Plan.KeepDefinitions}, &x.Diagnosis)
	}
	if splitsink.Base(s.Reach).To != "" {
		d.diagnoseRecords(ctx, x, splitsink.Records(s.Place()))
	}
	return reached
}

// diagnoseRecords adds the checks of a sink's metadata_to.
func (d *doctor) diagnoseRecords(ctx context.Context, x *Examined, at stage.Place) {
	var records Examined
	d.diagnose(ctx, &records, plan.Sink{To: at.To, Reach: at.Reach, Shape: at.Shape})
	for _, c := range records.Checks {
		c.Name = "metadata_to: " + c.Name
		x.Checks = append(x.Checks, c)
	}
	x.Limits = features.JoinLimits(x.Limits, records.Limits)
}

// checkContents looks for what is in a run's way at the destination.
func (d *doctor) checkContents(ctx context.Context, x *Examined, s plan.Sink) error {
	at := s.Place()
	at.Passive = true
	sink, err := d.examiner.Sinks.Open(ctx, at, false)
	if err != nil && x.Failed() {
		return nil // the same problem again
	} else if err != nil {
		return err
	}
	defer sink.Close()
	if space := sink.SpaceReporter; space != nil {
		free, err := space.FreeSpace(ctx)
		checkSpace(x, "free space", free, d.bytes, err)
	}
	if d.standing == nil && !d.Plan.Overwrite {
		if set := sink.Set; set != nil && at.Set {
			x.Try("name", set.Free(ctx), "move the directory away, or put {key} in its name")
		} else if files := sink.Directory; files != nil && s.File && !at.Ours {
			if _, err := files.File(ctx, at.File); err == nil {
				x.Report("name", message.Failf("file_exists", "%s already exists", s.To).
					WithFix("move it away, put {key} in the name, or %s", advice.Value("replace", "ours").Set()))
			}
		}
	}
	reconciler := sink.Reconciler
	if reconciler == nil {
		return nil
	}
	transactions, err := reconciler.Transactions(ctx, false)
	for _, tx := range transactions {
		if tx.Dead {
			x.Fail("stale transaction", fmt.Sprintf("run %s has stopped, and its prepared transaction %q still holds locks", tx.Run, tx.ID),
				"run the job again, which commits it or rolls it back")
		}
	}
	return err
}

func (d *doctor) checkTiming(ctx context.Context, x *Examined, s plan.Sink) {
	l := x.Limits
	checkAssumptions(x, sinks.AssumptionsOf(d.Plan, s, l))
	t := Timing{l.Hold, time.Duration(d.Plan.MaxRun), time.Duration(d.Plan.MaxDowntime), sinks.Recovery}
	x.Timing = &t
	need := fmt.Sprintf("run %s + downtime %s + recovery %s", brief(t.Run), brief(t.Downtime), brief(t.Recovery))
	switch {
	case t.Hold == 0:
		x.Pass("timeouts", "hold unlimited > "+need+", margin unlimited")
	case t.Margin() > 0:
		x.Pass("timeouts", fmt.Sprintf("hold %s > %s, margin %s (%s)", brief(t.Hold), need, brief(t.Margin()), l.HoldBy))
	default:
		x.Report("timeouts", message.Failf("lifecycle", "hold %s <= %s, margin %s (%s)", brief(t.Hold), need, brief(t.Margin()), l.HoldBy).
			WithFix("extend the hold time, or lower %s and %s", advice.Key("max_run"), advice.Key("max_downtime")))
	}
	if l.Expiry > 0 && !s.Rejects {
		report := x.Warn
		if s.Numbered() || d.Plan.Incremental != nil && l.Expiry < position.MinExpiry {
			report = x.Fail
		}
		x.Guarantee += sinks.RetriesWithin + outcome.Count(int64(l.Expiry.Hours()/24), "day", "days")
		report("commit records", fmt.Sprintf("they are deleted after %s (%s)", brief(l.Expiry), l.ExpiryBy), sinks.KeepRecords)
	}
	if l.Archive > 0 && !s.Rejects {
		x.Warn("commit records", fmt.Sprintf("they are archived after %s (%s), and then cannot be read", brief(l.Archive), l.ArchiveBy), sinks.KeepRecords)
	}
	if !l.Access.IsZero() && l.Access.Before(d.examiner.Retry.Now().Add(t.Run)) {
		x.Report("credentials", message.Warnf("expiring_credentials", "they expire at %s, within %s", l.Access.UTC().Format(time.RFC3339), advice.Key("max_run")).
			WithFix("use credentials that renew themselves"))
	}
}

// brief formats a duration without trailing zero units.
func brief(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
