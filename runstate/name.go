package runstate

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Artifact says which artifact of a run something is: what is staged, and later published under Name.
type Artifact struct {
	Run        Token
	Attempt    int    // that stages it, from 1; not part of the name
	Sink       int    // index in the plan; not part of the name
	Subtask    int    // from 0
	Checkpoint int    // from 1, counted per subtask over all attempts
	Part       int    // of the checkpoint's files there, from 1; 0: there is only one
	Folder     string // below the destination: dt=2026-11-30/region=eu; "" is the destination itself
	Ext        string // extension without dot, may be empty
	As         string // the name under which it is published, where that is not its own; not part of the name
	// Batched lets Prepare leave the syncs of directories to the caller, which knows that the sink takes them in batches.
	Batched bool
}

// Stem is the name without extension: [<folder>/]sub<N>-<run>-<ckpt>[-<part>], ckpt of at least six digits.
func (a Artifact) Stem() string {
	stem := fmt.Sprintf("sub%d-%s-%06d", a.Subtask, a.Run, a.Checkpoint)
	if a.Part > 0 {
		stem += "-" + strconv.Itoa(a.Part)
	}
	if a.Folder != "" {
		stem = a.Folder + "/" + stem
	}
	return stem
}

// Final is the name under which the artifact is published.
func (a Artifact) Final() string { return cmp.Or(a.As, a.Name()) }

// Name is the artifact's own name, under which it is published unless As says another one.
func (a Artifact) Name() string {
	if a.Ext == "" {
		return a.Stem()
	}
	return a.Stem() + "." + a.Ext
}

// ParseName reads the name of an artifact. What is outside the grammar is not ours, and must be left alone: numbers have
// no sign and no leading zero (but the padding of a checkpoint), subtasks, checkpoints and parts fit 31 bits, a token is a token,
// folders are as AppendFolder writes them.
func ParseName(name string) (Artifact, error) {
	file := name[strings.LastIndexByte(name, '/')+1:]
	stem, ext, _ := strings.Cut(file, ".")
	parts := strings.Split(stem, "-")
	bad := fmt.Errorf("%q is not an output file name (sub0-<run>-000001.ext)", name)
	if len(parts) < 3 || len(parts) > 4 || !strings.HasPrefix(parts[0], "sub") || strings.HasSuffix(name, ".") {
		return Artifact{}, bad
	}
	a := Artifact{Ext: ext}
	if len(file) < len(name) {
		if a.Folder = name[:len(name)-len(file)-1]; !isFolder(a.Folder) {
			return Artifact{}, bad
		}
	}
	token, err := ParseToken(parts[1])
	if err != nil {
		return Artifact{}, bad
	}
	a.Run = token
	var ok bool
	if a.Subtask, ok = parseNumber(parts[0][len("sub"):], 1); !ok {
		return Artifact{}, bad
	}
	if a.Checkpoint, ok = parseNumber(parts[2], 6); !ok || a.Checkpoint == 0 {
		return Artifact{}, bad
	}
	if len(parts) == 4 {
		if a.Part, ok = parseNumber(parts[3], 1); !ok || a.Part == 0 {
			return Artifact{}, bad
		}
	}
	return a, nil
}

// parseNumber reads a decimal that is padded with zeros to width digits, and no further.
func parseNumber(s string, width int) (int, bool) {
	if len(s) < width || (len(s) > width && s[0] == '0') {
		return 0, false
	}
	n, err := strconv.ParseUint(s, 10, 31)
	return int(n), err == nil && s[0] != '+'
}

// manifestPrefix begins the name of every manifest.
const manifestPrefix = "_manifest-"

// ManifestName is the name of the manifest that a run leaves at each of its sinks.
func ManifestName(run Token) string { return manifestPrefix + string(run) + ".json" }

// ParseManifestName reads the name of a manifest.
func ParseManifestName(name string) (Token, error) {
	s, ok1 := strings.CutPrefix(name, manifestPrefix)
	s, ok2 := strings.CutSuffix(s, ".json")
	if !ok1 || !ok2 {
		return "", fmt.Errorf("%q is not the name of a manifest", name)
	}
	return ParseToken(s)
}
