package export

import (
	"log/slog"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// reviewKeyRanges logs where source.consistency: range does less, or reveals more, than one would
// expect.
func reviewKeyRanges(log *slog.Logger, tables []*table) {
	var keyless, undivided, exposed []string
	for _, t := range tables {
		name := t.Plan.Source.Table
		switch {
		case !t.Plan.Source.ByRanges:
		case t.rangeKey == nil:
			keyless = append(keyless, name)
		case t.Plan.SingleUnit():
			undivided = append(undivided, name)
		case t.Plan.Encrypts() && t.Plan.HasRecordsBesideFiles():
			exposed = append(exposed, name)
		}
	}

	if keyless != nil {
		log.Info("a table without a usable primary key is one range, so it is read again if it is interrupted",
			"tables", outcome.Abbreviate(keyless))
	}
	if undivided != nil {
		message.Warnf("no_checkpoints", "a single file, or the setting file_name, allows no checkpoints, so an interrupted table is read again from its start; export to a plain directory instead").
			Log(log, "tables", outcome.Abbreviate(undivided))
	}
	if exposed != nil {
		message.Warnf("exposed_value", "the files are encrypted, but the destination's commit records have the primary key's value at each checkpoint; if that is confidential, set metadata_to").
			Log(log, "tables", outcome.Abbreviate(exposed))
	}
}
