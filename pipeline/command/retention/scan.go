package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// exportPart is an export's output at one destination.
type exportPart struct {
	at       *history.Site
	manifest *publish.Manifest
	note     history.ForgetNote
	begun    bool     // its deletion has started
	undated  string   // the file whose metadata retention.date has yet to store in note, or ""
	unlisted []string // names that only an edited manifest has

	tables     []exportPart // if it is a root
	superseded bool         // it is only what an overwrite has left, and has no manifest
}

var errCannotDelete = stage.Refuse(errors.New("this destination does not support deletion"))

// final reports whether the manifest is the last or only one of its export.
func (p exportPart) final() bool { return p.manifest.Export == "" || p.manifest.Final }

// findSinks determines the job's directories and how many each run has used. Without a plan, all
// runs must share theirs, since several jobs may have the same name.
func (f *retention) findSinks() error {
	var directories []string
	for _, r := range f.runs {
		b := r.Begun()
		if b == nil {
			continue
		}
		p, err := plan.Decode(b.Plan)
		if err != nil {
			return outcome.Fail(outcome.NeedsIntervention, nil, err).Because(cause.Damaged)
		}
		reached := f.SinksOf(b)
		if f.rowSinks[r.Run] = countRowSinks(reached); f.Plan != nil {
			continue
		}
		used := []string{}
		for i := range reached {
			s := &reached[i]
			s.To = cmp.Or(s.Template, s.To) // each key may have its own directory
			used = append(used, s.Place().To, s.Tables)
		}
		f.tables = tablesOf(p)
		used = append(used, f.tables...)
		if directories != nil && !slices.Equal(directories, used) {
			return outcome.Failf(outcome.Usage, nil, "jobs named %s have exported to different destinations; pass the job file instead of the name", f.Job).
				Because(cause.AmbiguousJob)
		}
		directories, f.sinks = used, reached
	}
	if f.Plan != nil {
		f.sinks = slices.DeleteFunc(slices.Clone(f.Plan.Sinks), func(s plan.Sink) bool { return s.Records != nil })
		f.tables = tablesOf(*f.Plan)
	}
	if countRowSinks(f.sinks) == 0 {
		return outcome.Failf(outcome.Usage, nil, "job %s has no destination that supports deletion; forget deletes files, not the rows of a table or topic; "+
			"delete those on the server, or correct a key with --replace-where where the table supports it", f.Job).
			Because(cause.WrongJobKind)
	}
	return nil
}

func tablesOf(p plan.Plan) (addresses []string) {
	for _, s := range p.Sinks {
		if s.Records != nil {
			addresses = append(addresses, s.To)
		}
	}
	return addresses
}

func countRowSinks(sinks []plan.Sink) (n int) {
	for _, s := range sinks {
		if !s.Rejects {
			n++
		}
	}
	return n
}

// collect adds the job's exports at each site. A directory that only a search has found may be
// another job's, so it is skipped if it alone cannot be read; then less is deleted.
func (f *retention) collect(ctx context.Context) error {
	reachable := slices.ContainsFunc(f.Sites, func(at *history.Site) bool { return at.Err == nil && at.Exists() })
	for _, at := range f.Sites {
		if at.Under != "" { // its root reads it
			continue
		}
		parts, err := f.partsAt(ctx, at)
		if err == nil {
			parts, err = f.withTables(ctx, at, parts)
		}
		if err != nil && at.Searched && reachable && ctx.Err() == nil {
			message.Warnf("incomplete_view", "cannot read a directory, so any exports in it are kept and not counted").
				Log(f.Log, "directory", at.At.To, "error", err)
			continue
		} else if err != nil {
			return outcome.DestinationFailure(at.At.To, err)
		}
		for _, p := range parts {
			f.add(p)
		}
	}
	return nil
}

// partsAt returns the manifests at a site that may be the job's.
func (f *retention) partsAt(ctx context.Context, at *history.Site) (parts []exportPart, err error) {
	if at.Err != nil || len(at.Stored) == 0 {
		return nil, at.Err
	}
	if at.Data.Directory == nil || at.Notes.Directory == nil {
		return nil, errCannotDelete
	}
	for _, m := range at.Stored {
		if m.Damage != nil {
			return nil, fmt.Errorf("%s: %w", m.Name, m.Damage)
		}
		p := exportPart{at: at, manifest: m.Manifest, note: m.Note, begun: m.Forgetting != ""}
		if here, err := f.isHere(ctx, p); err != nil {
			return nil, err
		} else if !here {
			continue
		}
		if p.note.To == "" {
			p.undated = m.Name
		}
		p.note.To = at.At.To
		f.authenticate(&p)
		parts = append(parts, p)
	}
	return parts, nil
}

// isHere reports whether a manifest may be the job's, and describes a directory to which the job
// would have written it. A directory can match the template by chance, and several can share a
// manifest_to directory.
func (f *retention) isHere(ctx context.Context, p exportPart) (bool, error) {
	switch {
	case !f.concerns(p.manifest) || !slices.ContainsFunc(f.sinks, p.isAt):
		return false, nil
	case p.at.ManifestTo != nil && p.note.To != "":
		return p.note.To == p.at.At.To, nil
	case len(p.manifest.Artifacts)+len(p.manifest.Tables) == 0:
		return true, nil
	}
	return p.at.Holds(ctx, p.manifest)
}

// isAt reports whether the part is where one of the job's sinks puts its export.
func (p exportPart) isAt(s plan.Sink) bool {
	_, ok := history.Match(s, p.at.At.To, p.manifest.Key, p.export())
	return ok
}

func (p exportPart) export() runstate.Token { return cmp.Or(p.manifest.Export, p.manifest.Run) }

// address returns the part's directory or single file.
func (p exportPart) address() string {
	if file := p.manifest.SingleFile(); file != "" && len(p.manifest.Tables) == 0 {
		return strings.TrimSuffix(p.at.At.To, "/") + "/" + file
	}
	return p.at.To
}
