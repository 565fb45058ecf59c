package verify

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// VerifyOptions selects the checks beyond existence, sizes and receipts.
type VerifyOptions struct {
	Deep   bool // digests and row counts
	Source bool // also compare the rows with the source's
}

// Verification is the result of Verify.
type Verification struct {
	Exports  []VerifiedExport `json:"exports"`
	Problems []Finding        `json:"problems"`
	Notes    []string         `json:"notes"` // what was skipped or cannot be proved
	Replaced []ReplacedExport `json:"replaced,omitempty"`

	// CompareTables sets these instead of Exports.
	Tables []ComparedTable `json:"tables,omitempty"`
	Next   string          `json:"next,omitempty"` // the command that repairs them

	// Open has a finding for each problem and each skipped check, and the findings that the job's
	// runs have recorded.
	Open health.Open `json:"-"`
}

func newVerification() Verification {
	return Verification{Exports: []VerifiedExport{}, Problems: []Finding{}, Notes: []string{}}
}

// ReplacedExport is an export whose rows a later replace has removed from a table. It is not checked.
type ReplacedExport struct {
	Run runstate.Token `json:"run"`
	Key string         `json:"key,omitempty"`
	To  string         `json:"to"`
	By  runstate.Token `json:"by"`
}

// VerifiedExport is one export at one destination.
type VerifiedExport struct {
	Run       runstate.Token `json:"run"`
	Job       string         `json:"job"`
	Key       string         `json:"key,omitempty"`
	Again     int            `json:"again,omitempty"`
	To        string         `json:"to"`
	Tables    int            `json:"table_count,omitempty"` // that were checked, in an export of many
	Artifacts int            `json:"artifacts"`
	Rows      int64          `json:"rows"`
	Bytes     int64          `json:"bytes"`
	Checked   []string       `json:"checked"` // the kinds of evidence
	OK        bool           `json:"ok"`

	FailedTables int `json:"-"` // how many of Tables have a finding
}

// Finding is a difference between a destination and what was committed to it.
type Finding struct {
	Kind   string         `json:"kind"`
	To     string         `json:"to"`
	Run    runstate.Token `json:"run,omitempty"`
	Name   string         `json:"name,omitempty"`
	Detail string         `json:"detail"`
	Table  string         `json:"table,omitempty"` // in an export of many
}

// The values of Finding.Kind.
const (
	foundMissing      = "missing"
	foundAltered      = "altered"
	foundDuplicated   = "duplicated"
	foundUnlisted     = "unlisted"
	foundGap          = "gap"
	foundIncomplete   = "incomplete"
	foundMismatch     = "mismatch"
	foundUnverifiable = "unverifiable"
)

// verifier is the state of one Verify call.
type verifier struct {
	*history.Survey
	VerifyOptions
	Verification
	listed map[string][]source.File // the job's current source files, by expanded paths

	lines       map[exportAt]int           // indexes into Exports
	tableOfFile map[fileAt]string          // the table of each file, in exports of many tables
	substituted map[*publish.Manifest]bool // the expected manifests that stand in for missing ones
	noted       map[string]bool            // the texts in Notes
	interleaved map[string]bool            // the addresses of the sites that are being verified together
	located     sync.Map                   // the paths of the files that the current site's exports have in a table
}

// exportCheck is one export at one site.
type exportCheck struct {
	VerifiedExport
	site          *history.Site
	manifests     []*publish.Manifest // one per commit, in order
	artifacts     []publish.ManifestArtifact
	latest        bool // no later run has committed at the site
	compareSource bool // its rows are to be compared with the source
	overlapped    bool // a later replace may have removed some of its rows
}

// last returns the manifest of the export's latest commit.
func (x *exportCheck) last() *publish.Manifest { return x.manifests[len(x.manifests)-1] }

// file returns the name of a single-file export, or "".
func (x *exportCheck) file() string {
	if len(x.artifacts) == 0 || x.last().FileName != "" {
		return ""
	}
	return x.artifacts[0].As
}

// exportID returns the ID of the export that a manifest belongs to. An export that commits each
// checkpoint has one run, and one manifest, per checkpoint. Any other has the ID of its only run.
func exportID(m *publish.Manifest) runstate.Token { return cmp.Or(m.Export, m.Run) }

// overwritesRows reports whether a run with the plan p replaces or upserts rows instead of
// appending them, so that repeating it leaves no duplicates.
func overwritesRows(m *publish.Manifest, p plan.Plan) bool {
	records, _ := p.Records()
	upserts := strings.HasPrefix(m.Guarantee, "effectively_once")
	return records.Replaces || upserts
}

// Verify compares destinations with their manifests and commit records. It writes only temporary
// files, and needs no state.
func Verify(ctx context.Context, scanner *history.Scanner, scope history.Scope, opts VerifyOptions, activity *history.Activity) (Verification, error) {
	found, err := scanner.Scan(ctx, scope, activity)
	if err != nil {
		return Verification{}, err
	}
	defer found.Close()

	opts.Deep = opts.Deep || opts.Source
	v := &verifier{
		Survey:        found,
		VerifyOptions: opts,
		Verification:  newVerification(),
		listed:        map[string][]source.File{},
		lines:         map[exportAt]int{},
		tableOfFile:   map[fileAt]string{},
		substituted:   map[*publish.Manifest]bool{},
		noted:         map[string]bool{},
	}

	var places []string
	for _, s := range v.Sites {
		places = append(places, s.At.To)
	}

	v.verifySites(ctx)

	// An export has nothing to report if later runs have replaced all of its tables.
	v.Exports = slices.DeleteFunc(v.Exports, func(x VerifiedExport) bool { return x.OK && len(x.Checked) == 0 })

	if v.Since != "" && slices.ContainsFunc(v.Sites, (*history.Site).Exists) {
		v.note("exports that began before %s were skipped, and so was the search for unlisted files", v.Since.Began().Format(time.RFC3339))
	}
	if len(v.Exports)+len(v.Problems)+len(v.Notes) == 0 {
		v.Problems = append(v.Problems, Finding{Kind: foundMissing, To: cmp.Or(outcome.Abbreviate(places), v.Job), Detail: "no export was found; check the destination, the job name and the key"})
	}

	v.addRecorded(ctx)
	v.conclude(v.Job)
	return v.Verification, ctx.Err()
}

// report adds a finding about a site. run and name are empty if it concerns no single run or file.
func (v *verifier) report(kind string, s *history.Site, run runstate.Token, name, text string, args ...any) {
	v.reportTable(kind, s, run, v.tableAt(s, run, name), name, text, args...)
}

// reportTable is report for a caller that knows which table the finding is about.
func (v *verifier) reportTable(kind string, s *history.Site, run runstate.Token, table, name, text string, args ...any) {
	if s.Rejects && kind == foundMissing { // users routinely empty the directory
		v.note("rejected records have been removed from %s", s.At.To)
		return
	}

	// What an unfinished run has not published yet is incomplete, not missing. If the export commits
	// each checkpoint, the file's name says which run publishes it.
	a, _ := runstate.ParseName(path.Base(name))
	owner := cmp.Or(a.Run, run)
	if kind == foundMissing && v.unfinished(owner) {
		kind = foundIncomplete
	}

	v.Problems = append(v.Problems, Finding{kind, s.At.To, run, name, fmt.Sprintf(text, args...), table})
}

// fail adds a finding about an export.
func (v *verifier) fail(kind string, x *exportCheck, name, text string, args ...any) {
	v.report(kind, x.site, x.Run, name, text, args...)
}

// note adds a remark that is not a finding, unless the result already has it.
func (v *verifier) note(text string, args ...any) {
	if note := fmt.Sprintf(text, args...); !v.noted[note] {
		v.Notes = append(v.Notes, note)
		v.noted[note] = true
	}
}

// unfinished reports whether a run's journal shows that it has committed but not ended.
func (v *verifier) unfinished(run runstate.Token) bool {
	r, journaled := v.Journaled[run]
	return journaled && r.Open()
}

// verifySite checks the exports at one directory, table or topic, and adds them to the result. An
// error means that the site as a whole could not be checked.
func (v *verifier) verifySite(ctx context.Context, s *history.Site) error {
	earlier := len(v.Problems)
	for _, name := range slices.Sorted(maps.Keys(s.Damaged)) {
		v.report(foundAltered, s, "", name, "%v", s.Damaged[name])
	}

	// Work out which exports the site should still have. findLosses and compareCommits change
	// s.Manifests, so the order matters.
	replacements, err := v.replacements(ctx, s)
	if err != nil {
		return err
	}
	losses, err := v.findLosses(ctx, s)
	if err != nil {
		return err
	}
	writers := v.compareCommits(ctx, s, losses)
	exports := slices.DeleteFunc(v.exportsAt(s), func(x *exportCheck) bool {
		return v.skipSuperseded(x, writers, replacements)
	})

	// The job's destination template can also match another job's directory.
	belongsToOtherJob := s.Searched && len(exports) == 0 && len(s.Manifests) > 0
	if belongsToOtherJob {
		return nil
	}

	v.checkRepeats(exports)
	v.checkOverlap(s)
	v.checkPopulated(ctx, s, exports, losses)

	var files *listing // nil for a table or topic
	if s.Records == nil {
		findUnlisted := v.Since == "" && hasOwnDirectory(s, exports)
		files, err = v.list(ctx, s, findUnlisted)
		if err != nil {
			return err
		}
		v.checkUnlisted(ctx, s, files)
	}

	for _, x := range exports {
		if err := v.checkExport(ctx, x, losses.of(x), files); err != nil {
			v.fail(foundUnverifiable, x, "", "%v", err)
		}
	}

	if v.needsSnapshot(exports) {
		latest := exports[len(exports)-1]
		if err := v.checkSnapshot(ctx, latest); err != nil {
			v.fail(foundUnverifiable, latest, "", "%v", err)
		}
	}
	v.located.Clear()

	for _, x := range exports {
		x.conclude(v.problemsOf(s, earlier))
		v.record(x)
	}
	return nil
}

// skipSuperseded reports whether later runs have replaced an export, and notes that if so. It
// restricts an export of many tables to those that remain. writers is the result of compareCommits.
func (v *verifier) skipSuperseded(x *exportCheck, writers map[string]runstate.Token, replacements []replacement) bool {
	if history.OfTables(x.last()) {
		if !v.restrictTables(x, writers) {
			return true
		}
	} else if x.file() != "" && writers[x.file()] != x.Run {
		v.note("later runs have replaced %s/%s, so its earlier exports cannot be checked", x.site.At.To, x.file())
		return true
	}

	return v.skipReplaced(x, replacements)
}

// checkExport checks an export's manifests and then its data. files is nil for a table or topic. An
// error means that the data could not be checked.
func (v *verifier) checkExport(ctx context.Context, x *exportCheck, loss history.State, files *listing) error {
	v.checkManifests(x)
	v.checkOtherSinks(x)
	v.checkRoot(ctx, x)

	// The source of an export of many tables cannot be read again. That is reported for the export's
	// root, not for each table under it.
	manyTables := history.OfTables(x.last())
	x.compareSource = v.Source && !manyTables
	if v.Source && manyTables && x.site.Root(x.Run) == nil {
		v.fail(foundUnverifiable, x, "", "cannot compare with the source: %v", source.ErrNotReplayable)
	}

	switch {
	case manyTables && x.Tables == 0: // all of its tables are at other sites
		return nil
	case loss != history.Present:
		v.fail(foundMissing, x, "", "the table %s; run the job, with this key if it has one, for the command that loads the rows again", loss)
		return nil
	case files != nil:
		return v.checkFiles(ctx, x, files.locate)
	default:
		return v.checkRecords(ctx, x)
	}
}

// compareCommits checks that every commit has its manifest. Where that is missing or altered, it puts
// the expected one into s.Manifests, so that the commit's files are still checked. It returns the
// last run to write each single file, by the file's name.
func (v *verifier) compareCommits(ctx context.Context, s *history.Site, losses losses) map[string]runstate.Token {
	writers := map[string]runstate.Token{}
	wrote := func(m *publish.Manifest) {
		for _, a := range m.Artifacts {
			writers[a.As] = max(writers[a.As], m.Run)
		}
	}

	newestOfKey := map[string]runstate.Token{}
	for _, m := range s.Manifests {
		newestOfKey[m.Key] = max(newestOfKey[m.Key], m.Run)
		wrote(m)
	}

	for _, run := range s.Runs() {
		stored := s.Manifests[run]
		root := s.Root(run)

		// findLosses has removed the manifests of the runs whose loss is settled.
		_, hadManifest := losses[run]
		if stored == nil && hadManifest {
			continue
		}

		// Skip a run whose directory was deleted, if its key was then exported to the new one.
		if stored == nil && root == nil {
			b := v.Commits[run].Begun
			if _, same := s.IndexIn(b); !same && newestOfKey[b.Key] > run {
				continue
			}
		}

		want := s.Expected(run)
		wrote(want)
		switch {
		case !v.Selects(s, want): // out of scope, but its files must not count as unlisted
		case stored != nil && (stored.Outcome != runstate.Done || history.SameArtifacts(stored, want)):
			continue
		case stored != nil:
			v.report(foundAltered, s, cmp.Or(want.Export, run), runstate.ManifestName(run), "it does not list the files that were committed")
		case root != nil:
			if !v.compareMember(ctx, s, root, want) {
				continue
			}
		default:
			if !v.compareCommit(ctx, s, v.Commits[run]) {
				continue
			}
		}

		s.Manifests[run] = want
		v.substituted[want] = stored == nil
	}
	return writers
}

// compareCommit explains why a site lacks the manifest of a commit, and reports whether it should
// have the run's files.
func (v *verifier) compareCommit(ctx context.Context, s *history.Site, state *runstate.State) bool {
	b := state.Begun
	run := b.Run
	name := runstate.ManifestName(run)
	i, _ := s.IndexIn(b)

	switch {
	case s.Forgetting[run]:
		v.report(foundIncomplete, s, b.Export(), "", "its deletion was interrupted; repeat clinkctl forget")
		return false
	case s.Deleted(ctx, run):
		v.note(skippedDeleted)
		return false
	case s.Replaced(b):
		v.note("run %s is gone from %s, but a later run has replaced it", b.Export(), s.At.To)
		return false
	case s.Moved(run) && (v.Marks[run] == nil || s.WentBack(ctx, b)):
		v.noteMoved(s, b.Export(), history.Restored.String())
		return false
	case v.undoneAndReloaded(ctx, s, b):
		v.note(skippedReloaded, s.At.To)
		return false
	case b.MarkKey() == "" && state.Ended != nil: // forget leaves no note of an export without a key
		return false
	case b.Sinks[i].Manifests != "" && s.ManifestTo == nil:
		v.report(foundUnverifiable, s, b.Export(), name, "it is in a manifest_to directory; pass the job file")
	case v.unfinished(run):
		v.report(foundIncomplete, s, b.Export(), "", "the run has not finished publishing; if it has stopped, run %s", v.Command("resume %s", b.Export()))
	case s.Damaged[name] == nil:
		v.report(foundMissing, s, b.Export(), name, "the run is committed, but its manifest was deleted or is not written yet")
	}
	return true
}

// exportsAt groups the selected manifests by export, oldest first.
func (v *verifier) exportsAt(s *history.Site) (exports []*exportCheck) {
	manifests := slices.SortedFunc(maps.Values(s.Manifests), func(a, b *publish.Manifest) int {
		return cmp.Or(cmp.Compare(exportID(a), exportID(b)), a.Checkpoint-b.Checkpoint)
	})

	byID := map[runstate.Token]*exportCheck{}
	for i, m := range manifests {
		if !v.Selects(s, m) {
			continue
		}

		id := exportID(m)
		if byID[id] == nil {
			byID[id] = &exportCheck{site: s, VerifiedExport: VerifiedExport{Run: id, Job: m.Job, Key: m.Key, Again: m.Again, To: s.At.To, Checked: []string{}}}
			if root := s.Root(id); root != nil { // the tables of one run are reported under their root
				byID[id].To = root.At.To
			}
			exports = append(exports, byID[id])
		}

		x := byID[id]
		x.manifests = append(x.manifests, m)
		x.artifacts = append(x.artifacts, m.Artifacts...)
		x.latest = i == len(s.Manifests)-1
		x.Artifacts = len(x.artifacts)
		x.Rows += m.Rows
		x.Bytes += m.Bytes
	}
	return exports
}
