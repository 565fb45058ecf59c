package sinks

import (
	"context"
	"reflect"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/stage"
)

// rootKey is the key in Connections of the metadata_to that the job now has for a root directory.
type rootKey string

// openMoved opens a journaled place with the job's present metadata_to, if that differs and the records
// are there. Otherwise it returns nil.
func (opener *Opener) openMoved(ctx context.Context, at stage.Place) *features.Sink {
	base, known := opener.metadataTo(at.To)
	if !known || reflect.DeepEqual(base, splitsink.Base(at.Reach)) {
		return nil
	}
	at.Reach = splitsink.With(at.Reach, base)
	sink, _ := splitsink.Backends(opener.Catalog.Backend).Open(ctx, at, false) // the journaled setting is tried next
	if sink != nil && !stage.HasID(sink) {
		_ = sink.Close() // nothing was written
		return nil
	}
	return sink
}

// metadataTo returns the setting of the nearest of the job's roots that contains a directory.
func (opener *Opener) metadataTo(dir string) (base stage.Place, known bool) {
	for end := len(dir); end > 0; end = strings.LastIndexByte(dir[:end], '/') {
		if base, ok := opener.Connections.Load(rootKey(dir[:end])); ok {
			return base.(stage.Place), true
		}
	}
	return stage.Place{}, false
}
