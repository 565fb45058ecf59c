package files

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// recordsPath returns the path of the array of records in each JSON document, or "".
func (t text) recordsPath() string {
	if t.plan.Source.Format != "ndjson" {
		return ""
	}
	path, _ := t.plan.Source.Options[textinput.RecordsOption].(string)
	return path
}

// maxArraysShown is the most arrays that a warning lists.
const maxArraysShown = 5

// wrapperWarnings offers the option records if the first file seems to need it, and the job does
// not use the array as a column. It extends the sample to the end of the first object.
func (t text) wrapperWarnings(ctx context.Context, f file, start []byte, whole bool) []advice.Text {
	src := t.plan.Source
	if src.Format != "ndjson" || f.Path != t.print.Files[0].Path || src.Options[textinput.RecordsOption] != nil {
		return nil
	}
	ext := format.Extension(t.plainName(f))
	w := textinput.WrapperOf(start, ext)
	for size := 4 * len(start); w.Cut && !whole && size <= maxHead; size *= 4 {
		var err error
		if start, whole, err = t.start(ctx, f, int64(size)); err != nil {
			break // the reader reports it when it gets there
		}
		w = textinput.WrapperOf(start, ext)
	}
	confirm := advice.Option("ndjson", `records: ""`).Set()
	if len(w.Arrays) == 0 && w.Tabular && len(t.declared()) == 0 && !t.plan.Transforms() {
		return []advice.Text{advice.Textf("the JSON document is read as one row, but it looks like a table of arrays or of columns; "+
			"save it with one object per row, as pandas does with orient='records', or %s to confirm", confirm)}
	}
	if len(w.Arrays) == 0 {
		return nil
	}
	path := w.Arrays[0].Path
	if column, _, _ := strings.Cut(path, "."); slices.Contains(t.declared(), column) || t.plan.Mentions(column) {
		return nil
	}
	var arrays []string
	for _, a := range w.Arrays[:min(len(w.Arrays), maxArraysShown)] {
		arrays = append(arrays, fmt.Sprintf("%.60q has %d", a.Path, a.Length))
	}
	if w.Cut {
		arrays = append(arrays, "so far")
	}
	return []advice.Text{advice.Textf("each JSON document is read as one row, but has arrays of objects (%s), and %q looks like its array of records; to read those, %s",
		strings.Join(arrays, ", "), path, advice.Option("ndjson", "records: %q", path).Set())}
}
