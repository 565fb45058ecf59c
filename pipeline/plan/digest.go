package plan

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/runstate"
)

// Digest hashes the settings that affect the output files. It ignores timeouts, connection options,
// the order of sinks and inferred columns. Digests are stored, so the result for a given plan must
// never change.
func (p Plan) Digest() (string, error) {
	text, err := json.Marshal(p.digested())
	if err != nil {
		return "", fmt.Errorf("encode the plan: %w", err)
	}
	return runstate.DigestOf(text), nil
}

// digested returns what Digest hashes of p.
func (p Plan) digested() Plan {
	if p.Infer {
		p.Columns, p.Copied = nil, false
	}
	p = p.withoutRunSettings().withoutTables().withoutConnections().withoutDetection().withoutOwnership()
	slices.SortFunc(p.Sinks, func(a, b Sink) int { return cmp.Compare(a.To, b.To) })
	return p
}

// withoutRunSettings returns a copy of p without the limits, checks and policies that do not identify an export.
func (p Plan) withoutRunSettings() Plan {
	p.OnPending = ""
	p.CommitWait = 0
	p.ExactlyOnce = false
	p.MaxRejects = 0
	p.MaxRun = 0
	p.MaxDowntime = 0
	p.Revision = 0
	p.Regroup = false
	p.AutoSubtasks = 0
	p.ExpectRows = nil
	p.MinRows = 0
	p.Checks = Checks{}
	p.YieldAfter = 0
	p.KeepDefinitions = false
	p.Source.ByRanges = false
	p.Source.SkipWorkTables = false
	p.Source.Layout = nil
	p.Source.Declared = nil
	p.Requested = nil
	p.FailIncomplete, p.AcceptsEmpty = false, false
	p.FailExisting = false
	return p
}

// SameExport reports whether two plans deliver the same rows in the same format to the same
// destinations, that is, whether they differ at most in tuning options.
func (p Plan) SameExport(o Plan) bool {
	o = p.withEnvDigests(p.AsMoved(o.RestoredFrom(p)))
	if p.CommitCheckpoints || o.CommitCheckpoints { // rejects can be enabled to get past a bad row
		p.Sinks, o.Sinks = p.RowSinks(), o.RowSinks()
	}
	a, errA := p.ExportDigest()
	b, errB := o.ExportDigest()
	return errA == nil && errB == nil && a == b
}

// ExportDigest is like Digest, but ignores tuning options.
func (p Plan) ExportDigest() (string, error) { return p.withoutTuning().Digest() }

// tuningOptions are the format options that readers of a file need not know. Compression of a
// whole file still distinguishes exports, through the file extension.
var tuningOptions = []string{"compression", "encodings", "row_group_bytes"}

// withoutTuning returns a copy of p without the settings that affect only speed, file sizes and
// how the output is published.
func (p Plan) withoutTuning() Plan {
	p.Subtasks = 0
	p.Checkpoint = Checkpoint{}
	p.Source.SplitBytes = 0
	p.Source.SampleRows = 0
	p.CommitCheckpoints = false
	p.Sinks = slices.Clone(p.Sinks)
	for i := range p.Sinks {
		s := &p.Sinks[i]
		s.Marker = ""
		s.Replace = ReplaceNever
		s.MaxFileBytes = 0
		s.Options = maps.Clone(s.Options)
		s.Naming = filename.Naming{}
		for _, name := range tuningOptions {
			delete(s.Options, name)
		}
	}
	return p
}

// WithConnections returns a copy of p with the connection options of o, for the same addresses.
func (p Plan) WithConnections(o Plan) Plan {
	if p.Source.Path == o.Source.Path {
		p.Source.Reach, p.Source.PGP = o.Source.Reach, cmp.Or(o.Source.PGP, p.Source.PGP)
		p.Source.DownloadTo = cmp.Or(o.Source.DownloadTo, p.Source.DownloadTo)
		p.Source.ArchiveTo = cmp.Or(o.Source.ArchiveTo, p.Source.ArchiveTo)
	}
	p.Sinks = slices.Clone(p.Sinks)
	for _, s := range o.Sinks {
		var before map[string]any // a root precedes its members
		for i := range p.Sinks {
			ours := &p.Sinks[i]
			if ours.PGP != nil && s.PGP != nil && (ours.To == s.To || ours.Under == s.To) {
				ours.PGP = s.PGP
			}
			if ours.To == s.To {
				before = ours.Reach
				ours.Reach = s.Reach
				ours.ManifestTo = s.ManifestTo
			} else if ours.Under == s.To {
				ours.Reach = withChanges(ours.Reach, before, s.Reach)
			}
		}
	}
	return p
}

// withChanges returns a member's options after those of its root have changed. It has others of its own.
func withChanges(member, before, after map[string]any) map[string]any {
	changed := maps.Collect(maps.All(member))
	maps.DeleteFunc(changed, func(name string, _ any) bool { return before[name] != nil && after[name] == nil })
	for name, value := range after {
		if fmt.Sprint(value) != fmt.Sprint(before[name]) { // a journal does not keep the types of numbers
			changed[name] = value
		}
	}
	return changed
}

// withoutConnections returns a copy of p without connection options, keys and resource limits.
func (p Plan) withoutConnections() Plan {
	p.Source.Reach = nil
	p.Source.DownloadTo = ""
	p.Source.ArchiveTo = ""
	p.Source.FailedTo = ""
	p.Source.PGP = nil
	p.KeySets = nil
	p.Sinks = slices.Clone(p.Sinks)
	for i := range p.Sinks {
		p.Sinks[i].Reach = nil
		p.Sinks[i].PGP = nil
		p.Sinks[i].MaxFolders = 0
		p.Sinks[i].Records = nil
		p.Sinks[i].Staging = ""
		p.Sinks[i].URLEnv = ""
		p.Sinks[i].Route = ""
		if at := p.Sinks[i].ManifestTo; at != nil {
			p.Sinks[i].ManifestTo = &Location{To: at.To, Shape: at.Shape}
		}
	}
	return p
}

// Differences describes how p differs from the earlier plan o, apart from tuning options.
func (p Plan) Differences(o Plan) []string {
	o = o.RestoredFrom(p)
	var diff []string
	for _, name := range p.ChangedEnv(o) {
		diff = append(diff, fmt.Sprintf("getenv('%s') has another value", name))
	}
	p.EnvDigests, o.EnvDigests = nil, nil
	p, o = p.withoutTables().withoutDetection().withoutOwnership(), p.AsMoved(o).withoutTables().withoutDetection().withoutOwnership()
	p, o = p.withoutRunSettings(), o.withoutRunSettings()
	if p.Infer && o.Infer {
		p.Columns, p.Copied = o.Columns, o.Copied
	}
	a, b := flat(p.withoutTuning().withoutConnections()), flat(o.withoutTuning().withoutConnections())
	for _, k := range sortedKeys(a, b) {
		if a[k] != b[k] && !followsFromExtension(k, a, b) {
			name := strings.Replace(k, ".shape.", ".", 1)
			if sink, ok := strings.CutSuffix(name, ".ext"); ok {
				name = sink + ".format"
			}
			diff = append(diff, fmt.Sprintf("%s: %s now, %s before", name, describeSetting(a[k]), describeSetting(b[k])))
		}
	}
	return diff
}

// followsFromExtension reports whether a field of two flattened plans differs as a consequence of another
// output format. The extension names that best, since a CSV file that is copied has the format lines.
func followsFromExtension(field string, a, b map[string]string) bool {
	extension := "sinks.0.ext"
	if sink, ok := strings.CutSuffix(field, ".format"); ok {
		extension = sink + ".ext"
	} else if field != "infer" {
		return false
	}
	return a[extension] != b[extension]
}

func describeSetting(value string) string {
	switch {
	case value == "":
		return "nothing"
	case isRedacted(value):
		return "something else"
	}
	return value
}

// flat returns every value of a plan, keyed by its dotted path.
func flat(p Plan) map[string]string {
	text, err := json.Marshal(p)
	if err != nil {
		return nil
	}
	var tree any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber() // preserve the formatting of numbers
	if err := d.Decode(&tree); err != nil {
		return nil
	}
	out := map[string]string{}
	flatten(out, "", tree)
	return out
}

func flatten(out map[string]string, path string, tree any) {
	switch v := tree.(type) {
	case map[string]any:
		for k, x := range v {
			flatten(out, join(path, k), x)
		}
	case []any:
		for i, x := range v {
			flatten(out, join(path, fmt.Sprint(i)), x)
		}
	case nil:
	default:
		out[path] = fmt.Sprint(v)
	}
}

func join(path, k string) string {
	if path == "" {
		return k
	}
	return path + "." + k
}

func sortedKeys(all ...map[string]string) []string {
	seen := map[string]bool{}
	for _, m := range all {
		for k := range m {
			seen[k] = true
		}
	}
	keys := make([]string, 0, len(seen))
	for k := range seen {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
