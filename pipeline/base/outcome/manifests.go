package outcome

import (
	"cmp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// manifestsOf returns the path or URL of a completed run's manifest for each destination of files.
// Tables and topics keep theirs among their own records, which have no such address.
func manifestsOf(b *runstate.Begun) (addresses []string) {
	p, _ := outline.Plan(b) // the run could not have ended with an unreadable plan
	for _, s := range p.RowSinks() {
		if s.Records != nil {
			continue
		}

		at := s.Place()
		if s.ManifestTo != nil {
			at = s.ManifestTo.Place()
		}
		dir := recordsDir(at)
		addresses = append(addresses, strings.TrimSuffix(dir, "/")+"/"+runstate.ManifestName(b.Run))
	}
	return addresses
}

// recordsDir returns the directory that has a destination's records. A backend with its own metadata_to,
// such as SFTP, keeps them there under the destination's path.
func recordsDir(at stage.Place) string {
	base, isOwn := cmp.Or(at.Reach["metadata_to"], at.Shape["metadata_to"]).(string)
	if !isOwn {
		return splitsink.Records(at).To
	}

	_, address, _ := strings.Cut(at.To, "://")
	_, dir, _ := strings.Cut(address, "/")
	return strings.TrimSuffix(base, "/") + "/" + dir
}
