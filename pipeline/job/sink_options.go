package job

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// sinkOptions returns the names of a format's options that apply only to writing. f may be nil.
func sinkOptions(f format.Format) []string {
	if writer, ok := f.(interface{ SinkOptions() []string }); ok {
		return writer.SinkOptions()
	}
	return nil
}

// forbidSinkOptions reports the options of a source's format that would have no effect there.
func forbidSinkOptions(source *section, from sourceFormat) {
	for _, name := range sinkOptions(from.made) {
		if _, given := from.options[name]; !given {
			continue
		}

		if name == "encoding" {
			source.problem(from.name, "encoding applies only to destinations; for a source, use %s", advice.Key("source.encoding"))
		} else {
			source.problem(from.name, "%s applies only to destinations; remove it", name)
		}
	}
}
