// Package job makes a plan from a job as people write it: a nested map of settings becomes a plan.Plan with every
// default expanded, or an error that lists all that is wrong with it at once.
package job

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// Job is a job with its defaults expanded.
type Job struct {
	Plan  plan.Plan
	State string        // state directory, absolute; "" if the job names none
	Grace time.Duration // from the first signal to stop until everything is cancelled
	// Workers is how many goroutines parse and encode; 0 where the job does not say.
	Workers int
	// Lease is how long a run in object-store state stays owned without a heartbeat; 0 is the default.
	Lease time.Duration
	// Mirror has the settings that mirror: true has supplied. They are not part of the plan.
	Mirror []Default
	// Defaults has the other defaults that are derived from the job, such as the name of a table.
	Defaults []Default
	// Brief is report: brief.
	Brief bool
	// HasEmptyInbox means that the job is incremental, and has no source files that could show their format.
	// It then has Env.InboxFormat, or else any format that fits its settings.
	HasEmptyInbox bool
}

// Env is what a job is read in.
type Env struct {
	File     string                              // base name of the job's file, "" if there is none; it names the job
	Getwd    func() (string, error)              // what relative paths are relative to
	Real     func(name string) (string, error)   // resolves symbolic links, of the longest part of a path that exists
	Stat     func(name string) (vfs.Info, error) // fs.ErrNotExist for what is not there
	Now      func() time.Time                    // what {date} would be
	Key      string                              // what {key} stands for, "" if there is none
	Existing bool                                // the job only names earlier output, so a destination at which there is a file is a single file
	Loose    bool                                // only name and state matter: names in braces may stand for nothing
	Kinds    []format.Kind                       // formats there are
	Backends []stage.Backend                     // of the destinations there are

	Connectors []source.Connector       // selected by the scheme of source.path
	Getenv     func(name string) string // resolves env:NAME and getenv; may be nil
	Warn       func(message string)     // receives warnings about valid settings; may be nil

	InboxFormat string // see Job.HasEmptyInbox
	Overwrite   bool   // the command has --overwrite
}

// Place is where a setting was given: a line of a file, or a flag. The zero Place is unknown.
type Place struct {
	Name string
	Line int    // 0: unknown, or no file
	Text string // of a scalar, as it is written: 007 is another text than the number that YAML takes it for

	Column int // in a SQL file; 0 is unknown
}

func (p Place) String() string {
	if p.Column > 0 {
		return fmt.Sprintf("%s:%d:%d", p.Name, p.Line, p.Column)
	}
	if p.Line > 0 {
		return fmt.Sprintf("%s:%d", p.Name, p.Line)
	}
	return p.Name
}

// Defaults of a job.
const (
	defaultCheckpoint = 512 << 20 // bytes of source
	defaultGrace      = 8 * time.Second
	defaultWait       = 30 * time.Second
	maxSubtasks       = 1000
	maxWorkers        = 1000
)

// Decode reads a job. where tells the place of a setting by its path, such as "sinks.0.to". What is wrong with the job is
// *Problems, all of it at once; any other error is the machine's.
func Decode(settings map[string]any, where func(path string) Place, env Env) (*Job, error) {
	d := &decoding{env: env, where: where, next: plan.NextRun(env.Now()), written: map[string]string{}, listed: map[string]listing{}}
	var err error
	if d.cwd, err = env.Getwd(); err != nil {
		return nil, fmt.Errorf("find the working directory: %w", err)
	}
	settings = env.withEnvLocations("", settings).(map[string]any)
	settings = d.withMirrorDefaults(d.withAzureURLs(d.chooseEngine(settings)))
	if len(d.problems) > 0 && settings[mirrorKey] != nil { // any others would be about its defaults
		return nil, d.err()
	}
	d.ofMirror = d.defaults
	job := d.anyJob(d.withImpliedTables(settings))
	job.Mirror, job.Defaults = d.ofMirror, d.defaults[len(d.ofMirror):]
	job.HasEmptyInbox = d.hasEmptyInbox
	d.readEnv(&job.Plan)
	if job.Plan.Source.ByRanges && len(d.problems) == 0 && !env.Loose {
		if why := keyranges.Unsupported(job.Plan); why != "" {
			d.problem("source.consistency", "range %s; remove the setting", why)
		}
	}
	if err := d.err(); err != nil {
		return nil, err
	}
	return job, nil
}

// decoding is one call of Decode.
type decoding struct {
	env      Env
	where    func(path string) Place
	cwd      string
	stem     string             // of the default name, unless the source has a file name
	named    string             // the job's name, "" if it has none of its own
	own      map[string]string  // names in braces of the caller's own
	next     runstate.Token     // of a run that would begin now
	written  map[string]string  // places with names in braces, as they are written
	listed   map[string]listing // the source directories that have been listed, by pattern
	expanded expansions
	many     bool      // the job has source.tables
	captures bool      // it has incremental: changes
	oneTable bool      // it has source.table
	defaults []Default // that are derived from other settings
	ofMirror []Default // the first of those, which mirror: true has supplied
	literals []literal // the unexpanded texts that have had their warning
	problems []Problem
	keys     []setting.Key // that were asked for
	failed   error         // of the machine

	hasEmptyInbox bool // see Job

	acceptsPolicies bool // it has source.accept_row_security
	usesPolicies    bool // its source or a sink can have row-level security

	fileScope string // the path of a replace_where that has {file} or {path}, or ""
}

// fork returns another decoding in the same environment, which gives no warnings.
func (d *decoding) fork(where func(path string) Place) *decoding {
	other := &decoding{env: d.env, where: where, cwd: d.cwd, next: d.next, written: map[string]string{}, listed: d.listed}
	other.env.Warn = nil
	return other
}

// anyJob decodes a job of one table or of many.
func (d *decoding) anyJob(settings map[string]any) *Job {
	source, _ := settings["source"].(map[string]any)
	d.many = source["tables"] != nil
	d.oneTable = source["table"] != nil
	top := &section{d: d, values: withoutUnusedCursorKeys(settings), given: true}
	entries, matches := d.tableEntries(top)
	job := d.job(top)
	if !d.many || len(d.problems) > 0 {
		return job
	}
	var rules []plan.Plan
	for _, entry := range entries {
		rules = append(rules, d.decodeEntry(settings, entry, &job.Plan))
	}
	if len(d.problems) == 0 {
		d.manyTables(top, &job.Plan, rules, matches)
		job.Plan.Checks = plan.Checks{} // they are in the rules
	}
	return job
}

// job decodes the job of one table.
func (d *decoding) job(top *section) *Job {
	job := &Job{}
	p := &job.Plan
	d.named = d.name(top)
	d.vars(top)
	top.truth(mirrorKey) // withMirrorDefaults has applied it
	checkDefaultsVersion(top)
	job.Brief = top.choice("report", "brief", "full") == "brief"
	if p.Subtasks = subtasks(top, 1); d.many {
		p.Subtasks = 1 // the setting counts the readers of all tables
	}
	p.OnPending = plan.OnPending(top.choice("on_pending", string(plan.PendingResume), string(plan.PendingAbort)))
	p.OnEmpty = plan.OnEmpty(top.choice("on_empty", string(plan.EmptySkip), string(plan.EmptyWrite), string(plan.EmptyFail)))
	p.AcceptsEmpty = top.values["on_empty"] == string(plan.EmptySkip)
	p.FailIncomplete = top.choice("on_incomplete", "fail", "warn") == "fail"
	p.FailExisting = top.choice("on_existing", "fail", "add") == "fail"
	d.rowCounts(top, p)
	p.CommitWait = plan.Duration(top.duration("commit_wait", defaultWait))
	p.MaxRun = plan.Duration(top.duration("max_run", plan.DefaultMaxRun))
	p.MaxDowntime = plan.Duration(top.duration("max_downtime", plan.DefaultMaxDowntime))
	p.YieldAfter = plan.Duration(top.duration("yield_after", 0))
	job.Grace = top.duration("grace", defaultGrace)
	job.Lease = top.duration("lease", 0)
	p.FailOnSourceChange = top.choice("on_source_change", "warn", "fail") == "fail"
	p.ExportsEarly = top.choice("on_early_key", "fail", "export") == "export"
	d.onSchemaChange(top, p)
	p.Unmasked = top.columnNames("unmasked")
	d.onTableError(top, p)
	job.Workers = int(top.whole("workers", 0, 1, maxWorkers))
	if state := top.text("state", ""); state != "" {
		job.State = d.state(state)
	}
	checkpoint := top.section("checkpoint")
	p.Checkpoint.Bytes = checkpoint.size("bytes", defaultCheckpoint, 1)
	p.Checkpoint.Rows = checkpoint.whole("rows", 0, 1, maxWhole)
	p.Checkpoint.Interval = plan.Duration(checkpoint.duration("interval", 0))
	checkpoint.close()
	p.CommitCheckpoints = top.choice("commit", "run", "checkpoint") == "checkpoint"
	from := d.input(top, p)
	d.transform(top, p, &from)
	d.incremental(top, p, from.database)
	copyInSteps(p)
	d.sinks(top, p, from)
	if d.acceptsPolicies && !d.usesPolicies && !d.env.Loose {
		top.problem("source.accept_row_security", "applies only to a PostgreSQL source or destination; remove it")
	}
	d.completeSource(top, p)
	violations := d.onConstraint(top, p)
	d.oneUnit(p, checkpoint)
	if !d.many {
		sliceSubtasks(p, hasNumberOfSubtasks(top))
	}
	d.serialSinks(p, checkpoint, top.values["commit"] != nil)
	d.rejects(top, p, violations)
	d.checkCapture(top, p)
	d.checkInbox(top, p)
	d.checkDelivery(top, p)
	d.checks(top, p)
	decodeKeepDefinitions(top, p)
	d.warnIgnored(p)
	d.apart(p)
	d.checkSQL(top, p)
	decodeAutoSubtasks(top, job)
	if job.State == atSink && len(p.Sinks) > 0 {
		d.checkStateAtSink(p.Sinks[0])
	}
	if p.Name = d.named; p.Name == "" {
		p.Name = d.defaultName(p)
	}
	d.identity(top, p)
	d.notify(top)
	top.close()
	return job
}

// checkDefaultsVersion reads the setting defaults, which job files may still have.
func checkDefaultsVersion(top *section) {
	key := setting.Key{Path: "defaults", Takes: []setting.Kind{setting.Whole}}
	decode.Get(top.mapping(), key, 0, func(v any) (int64, error) {
		version, err := decode.Int(2, 2)(v)
		if err != nil {
			err = errors.New("there is only one set of defaults now; remove this setting. To keep an earlier default, see " + manual.OldDefaults)
		}
		return version, err
	})
}

// onSchemaChange reads on_schema_change. Its default is fail if a destination cannot be altered.
func (d *decoding) onSchemaChange(top *section, p *plan.Plan) {
	const key = "on_schema_change"
	policy := top.choice(key, "extend", "fail", "add", "evolve", "follow")

	isFixed := func(s sinkOutline) bool { return s.backend != nil && s.backend.NoAlter != "" }
	if !top.has(key) && slices.ContainsFunc(d.outlineSinks(top.values), isFixed) {
		policy = "fail"
	}

	p.Follow = policy == "follow"
	p.Extend = policy == "extend"
	p.OnlyOwnTables = p.Extend && !top.has(key)
	p.Evolve = policy == "evolve" || p.Extend || p.Follow
	p.AddColumns = policy == "add" || p.Evolve
}
