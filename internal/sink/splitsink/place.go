// Package splitsink implements metadata_to. It joins two directories, at any file backends, into one
// sink: the data directory stages and publishes files, and the records directory holds the ID, the
// notes and the manifests.
//
// The data directory's own ID is a link: a fixed prefix and a digest of the records' ID. A job that
// looks for the records in the wrong place is therefore refused, even without its state.
//
// The link is 6d65746164617461 and the first 16 hex digits of the SHA-256 of the records' ID. It is
// written after the records directory has passed its probe. Every writer stores the same bytes, so
// only the records directory needs put-if-absent, and a new run restores a lost link. A destination
// does not open if its link belongs to other records, if it has a link and the job has no
// metadata_to, or if it has records of its own and the job has one. The sink's identity is the data
// directory's backend with the records' ID, so records can move between backends.
package splitsink

import (
	"maps"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// option is the connection option that holds the setting. As such it is not part of a plan's digest,
// and applies to every place that is derived from a sink: its root, its members and its other keys.
const option = "records"

// With returns a sink's connection options with another metadata_to, or with none if base is zero.
func With(reach map[string]any, base stage.Place) map[string]any {
	if base.To == "" {
		return Without(reach)
	}
	value := map[string]any{"to": base.To}
	if len(base.Reach) > 0 {
		value["reach"] = base.Reach
	}
	if len(base.Shape) > 0 {
		value["shape"] = base.Shape
	}
	reach = maps.Collect(maps.All(reach))
	reach[option] = value
	return reach
}

// Without returns the connection options that a sink's own backend takes.
func Without(reach map[string]any) map[string]any {
	reach = maps.Clone(reach)
	delete(reach, option)
	return reach
}

// Base returns the metadata_to in a sink's connection options. It is zero if there is none.
func Base(reach map[string]any) (base stage.Place) {
	value, _ := reach[option].(map[string]any)
	base.To, _ = value["to"].(string)
	base.Reach, _ = value["reach"].(map[string]any)
	base.Shape, _ = value["shape"].(map[string]any)
	return base
}

// Records returns the directory that holds a destination's records, which by default is itself.
func Records(at stage.Place) stage.Place {
	records := Base(at.Reach)
	if records.To == "" {
		return at
	}
	if at.Under != "" {
		records.Under = below(records.To, at.Under)
	}
	records.To = below(records.To, at.To)
	records.Tables = at.Tables
	records.Passive = at.Passive
	return records
}

// Data returns a destination as its own backend takes it.
func Data(at stage.Place) stage.Place {
	if Base(at.Reach).To != "" {
		at.Reach, at.DataOnly = Without(at.Reach), true
	}
	return at
}

// below returns BASE/SCHEME/HOST/PATH for an address. HDFS allows no colon in a name.
func below(base, to string) string {
	scheme, rest, remote := strings.Cut(to, "://")
	if !remote {
		scheme, rest = "file", to
	}
	host, dir, _ := strings.Cut(rest, "/")
	return strings.TrimSuffix(base, "/") + path.Join("/", scheme, strings.ReplaceAll(host, ":", "_"), dir)
}
