package publish

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ManifestFormat is the format of a manifest that describes a whole export.
const ManifestFormat = 1

// linkManifestFormat is the format of a manifest that describes one checkpoint of an export.
const linkManifestFormat = 2

// Manifest lists what a run published at one sink. It is written after the artifacts. The digests
// can be checked with `xxhsum -H128`.
type Manifest struct {
	Format      int                `json:"clinkctl_manifest"`
	Journal     int                `json:"journal,omitempty"` // the format of its run's, from MarksCreation on
	Outcome     runstate.Outcome   `json:"outcome"`
	Run         runstate.Token     `json:"run"`
	Job         string             `json:"job"`
	Origin      string             `json:"origin,omitempty"` // digest of source.path; distinguishes jobs with the same name
	Key         string             `json:"key,omitempty"`
	Again       int                `json:"again,omitempty"`
	Attempts    int                `json:"attempts"` // last attempt that staged an artifact
	Guarantee   string             `json:"guarantee"`
	Fingerprint string             `json:"fingerprint"`       // of the source
	Rejects     bool               `json:"rejects,omitempty"` // the artifacts hold rejected records
	Columns     []runstate.Column  `json:"columns"`           // empty if Rejects is set
	Rows        int64              `json:"rows"`
	Rejected    int64              `json:"rejected,omitempty"` // records rejected in the whole run
	Filtered    int64              `json:"filtered,omitempty"` // rows that the job's filter removed
	Nulled      int64              `json:"nulled,omitempty"`   // values replaced with NULL by an option
	Bytes       int64              `json:"bytes"`
	Artifacts   []ManifestArtifact `json:"artifacts"`
	Lost        []LostArtifact     `json:"lost,omitempty"`    // set if the outcome is partial
	Sources     []string           `json:"sources,omitempty"` // the files that the run read
	Reading

	Identity *runstate.JobIdentity `json:"job_identity,omitempty"` // absent from older exports

	Supersedes []runstate.Token `json:"supersedes,omitempty"` // runs that this one replaced
	Position   string           `json:"position,omitempty"`   // that an incremental job has reached
	StartFrom  string           `json:"start_from,omitempty"` // its starting position

	// Follows is the previous commit of an incremental job, or the previous checkpoint of an export.
	// Run IDs do not give that order if the hosts' clocks differ.
	Follows runstate.Token `json:"follows,omitempty"`
	// Restart means that an incremental job was overwritten, so that the run has all rows again.
	Restart bool `json:"restart,omitempty"`

	ReplaceWhere string `json:"replace_where,omitempty"` // the rows of the table that the run replaced

	ChecksSkipped bool `json:"checks_skipped,omitempty"` // the job has checks, but the command had --skip-checks

	FileName string   `json:"file_name,omitempty"` // the template of the published names in a directory
	Triggers []string `json:"triggers,omitempty"`  // the trigger files that follow the manifest

	// In a run of many tables, a manifest is either that of one table or lists several. Rows and Bytes
	// then count all of those, but Artifacts has only the files in the manifest's own directory.
	Table  string          `json:"table,omitempty"`
	Tables []ManifestTable `json:"tables,omitempty"`
	Subset bool            `json:"subset,omitempty"` // Tables has those in one directory below the root

	// With `commit: checkpoint`, an export has one manifest per checkpoint.
	Export     runstate.Token `json:"export,omitempty"`
	Checkpoint int            `json:"checkpoint,omitempty"`
	Final      bool           `json:"final,omitempty"`
}

// MarksCreation is the first journal format whose runs mark the tables that they create.
const MarksCreation = 9

// SingleFile returns the name of the single-file destination that the manifest describes, or "".
func (m *Manifest) SingleFile() string {
	if len(m.Artifacts) == 0 || m.FileName != "" {
		return ""
	}
	return m.Artifacts[0].As
}

// ManifestArtifact is one artifact of a manifest.
type ManifestArtifact struct {
	Name   string `json:"name"`
	As     string `json:"as,omitempty"` // published name, if it differs from Name
	Rows   int64  `json:"rows"`
	Nulled int64  `json:"nulled,omitempty"`
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest"`
	// Version is the object version at a versioned destination.
	Version string `json:"version,omitempty"`
}

// Final returns the published file name.
func (a ManifestArtifact) Final() string { return cmp.Or(a.As, a.Name) }

// LostArtifact is an artifact that was declared lost, with the source ranges it held.
type LostArtifact struct {
	ManifestArtifact
	Why    string      `json:"why"`
	Ranges []LostRange `json:"ranges"`
}

// LostRange is a source range that was not exported.
type LostRange struct {
	Part string `json:"part"`
	From int64  `json:"from"`
	To   int64  `json:"to"`
	Unit string `json:"unit,omitempty"` // "" is bytes
}

// manifest encodes a sink's manifest. It depends only on the journal, so every process that
// finishes the run produces the same bytes.
func manifest(s *runstate.State, sink int) (runstate.Outcome, []byte, error) {
	m := ExpectedManifests(s)(sink)
	data, err := m.encode()
	return m.Outcome, data, err
}

func (m *Manifest) encode() ([]byte, error) {
	data, err := json.MarshalIndent(m, "", "  ")
	return append(data, '\n'), err
}

// describe returns the manifest of one sink's artifacts.
func describe(s *runstate.State, sink int) Manifest {
	b := s.Begun
	m := Manifest{Format: ManifestFormat, Outcome: runstate.Done, Run: b.Run, Job: b.Job, Origin: b.Origin, Key: b.Key, Again: b.Again,
		Guarantee: b.Guarantee, Fingerprint: b.Fingerprint, Columns: b.Columns, Artifacts: []ManifestArtifact{}}
	if b.Journal >= MarksCreation {
		m.Journal = b.Journal
	}
	for _, split := range b.Splits {
		m.Sources = append(m.Sources, split.Part)
	}
	m.Sources = slices.Compact(m.Sources)
	m.Reading, m.Identity, m.ReplaceWhere = ReadingOf(b), identityOf(b), scopeOf(b, sink)
	m.ChecksSkipped = skipsChecks(b)
	naming := filename.Of(b, sink)
	m.FileName, m.Triggers = string(naming.File), naming.Triggers(s, sink)
	if b.Position != nil {
		m.Position, m.StartFrom = b.Position.Describe(), b.Position.Start
		m.Restart = restarts(b)
	}
	if b.Position != nil || b.Continues() {
		m.Follows = b.Follows
	}
	if b.Chain != nil {
		m.Format, m.Export, m.Checkpoint, m.Final = linkManifestFormat, b.Export(), b.Chain.Number, s.Final()
		if !m.Final {
			m.Sources = nil // a script must not archive them yet
		}
	}
	for _, old := range b.Supersedes {
		if len(s.Lost()) == 0 {
			m.Supersedes = append(m.Supersedes, old.Run)
		}
	}
	if b.Sinks[sink].Rejects {
		m.Rejects, m.Columns = true, []runstate.Column{}
	}
	if len(s.Lost()) > 0 { // a loss at any sink makes the whole run partial
		m.Outcome = runstate.Partial
	}
	if len(s.Resolved) > 0 {
		m.Guarantee += ", but for what a person has resolved"
	}
	for _, u := range s.Units {
		if u.Dropped {
			continue
		}
		m.Attempts = max(m.Attempts, u.Attempt)
		m.Rejected += u.Rejected
		m.Filtered += u.Filtered
		for _, h := range u.Handles {
			if h.Sink == sink {
				m.add(s, u.Unit, h)
			}
		}
	}
	return m
}

func (m *Manifest) add(s *runstate.State, u runstate.Unit, h runstate.Handle) {
	a := ManifestArtifact{Name: h.Name, As: h.As, Rows: h.Rows, Nulled: h.Nulled, Bytes: h.Bytes, Digest: h.Digest}
	if r := s.Resolved[h.ID()]; r.As == runstate.AsLost {
		lost := LostArtifact{ManifestArtifact: a, Why: r.Why}
		for _, r := range u.Ranges {
			lost.Ranges = append(lost.Ranges, LostRange{s.Begun.Splits[r.Split].Part, r.From, r.To, s.Begun.Splits[r.Split].Unit})
		}
		m.Lost = append(m.Lost, lost)
		return
	}
	m.Artifacts = append(m.Artifacts, a)
	m.Rows += h.Rows
	m.Nulled += h.Nulled
	m.Bytes += h.Bytes
}

// withVersions adds object versions to a manifest if the sink is versioned. Versions are known only
// after publication, so the manifests in a mark lack them.
func withVersions(ctx context.Context, sink stage.Sink, text []byte, handles []runstate.Handle) ([]byte, error) {
	versioned := features.Of(sink).Versioned
	if versioned == nil {
		return text, nil
	}
	m, err := ReadManifest(text)
	if err != nil {
		return nil, err
	}
	versions := map[string]string{}
	for _, h := range handles {
		if versions[h.Name], err = versioned.Version(ctx, h); err != nil {
			return nil, fmt.Errorf("the version of %s: %w", h.Name, err)
		}
	}
	some := false
	for i := range m.Artifacts {
		m.Artifacts[i].Version = versions[m.Artifacts[i].Name]
		some = some || m.Artifacts[i].Version != ""
	}
	if !some {
		return text, nil
	}
	return m.encode()
}

// ReadManifest decodes a manifest of any supported format.
func ReadManifest(data []byte) (*Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, fmt.Errorf("invalid manifest: %w", err)
	}
	switch {
	case m.Format < 1:
		return nil, fmt.Errorf("not a clinkctl manifest")
	case m.Format > linkManifestFormat:
		return nil, fmt.Errorf("manifest format %d is newer than the supported format %d; upgrade clinkctl", m.Format, linkManifestFormat)
	}
	return &m, nil
}

// IsPlain reports whether the export has neither a user's key nor a position.
func (m *Manifest) IsPlain() bool { return m.Key == "" && m.Position == "" }

// ExportID returns the ID of the export, which is that of its first run if it has several.
func (m *Manifest) ExportID() runstate.Token { return cmp.Or(m.Export, m.Run) }
