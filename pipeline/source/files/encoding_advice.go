package files

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/charset"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// encodingWindow is the number of bytes on each side of an error that a suggested encoding must decode.
const encodingWindow = 1 << 20

// suggestEncodings replaces the general advice of an error about a file's encoding with the encodings
// that fit the file. It leaves other errors alone. chunk holds the records around the error if the
// source is a stream, and is otherwise nil.
func (t text) suggestEncodings(ctx context.Context, f file, e *format.DataError, chunk []byte) {
	if !strings.HasPrefix(e.Advice.String(), textinput.AdviceEncoding) {
		return
	}

	raw := chunk
	if raw == nil || f.Encoding != "" {
		raw = t.undecodedAround(ctx, f, e.Start)
	}
	sample := charset.NewSample(raw)
	encodings := slices.DeleteFunc(sample.Encodings(), func(name string) bool { return name == f.Encoding })

	// A byte order mark takes precedence over the job's encoding, so no other one would help.
	marked := textinput.EncodingOf(t.undecoded(ctx, f, 0, int64(len(format.BOM))))

	var fix advice.Text
	switch {
	case f.Encoding == "" && (marked != "" || sample.IsMostlyUTF8()):
		replace := advice.Option(t.plan.Source.Format, "invalid_utf8: replace").Set()
		fix = advice.Textf("the file is otherwise UTF-8, so fix the source, or %s", replace)
	case marked != "":
		fix = advice.Plain("its byte order mark declares that encoding, so fix the source")
	case sample.IsMostlyUTF8():
		fix = advice.Textf("it looks like UTF-8, so use %s instead", advice.Flags("--encoding utf-8"))
	case len(encodings) == 0:
		return
	default:
		fix = listEncodings(encodings, t.publishedExample(e, sample, encodings))
	}
	e.Advice = fix
}

// misreadWarnings warns if a file that is about to be read in the job's encoding seems to be UTF-8. start
// is the beginning of its undecoded text, or all of it if whole is set. If that is ASCII, the first file is
// read further.
func (t text) misreadWarnings(ctx context.Context, f file, start []byte, whole bool) []advice.Text {
	if textinput.EncodingOf(start) != "" {
		return nil
	}

	if !whole {
		start = start[:bytes.LastIndexByte(start, '\n')+1]
	}
	sample := charset.NewSample(start)
	if sample.IsASCII() && !whole && t.piped == nil && f.Path == t.print.Files[0].Path {
		sample = charset.NewSample(t.undecodedAround(ctx, f, 0))
	}
	if !sample.IsUTF8() {
		return nil
	}

	return []advice.Text{advice.Textf("the text is valid UTF-8, but is read as %s, which garbles its characters outside ASCII; use %s",
		f.Encoding, advice.Flags("--encoding utf-8"))}
}

// listEncodings offers each encoding on a line of its own, with its reading of example, if there is one.
func listEncodings(encodings []string, example string) advice.Text {
	list := advice.Plain("choose the file's encoding, such as one of these, which decode a sample of it:")
	for _, name := range encodings {
		list = advice.Textf("%s\n  %s", list, advice.Flags("--encoding "+name))
		if example != "" {
			padding := strings.Repeat(" ", max(0, len("windows-1252")-len(name)))
			list = advice.Textf("%s%s  reads %q", list, padding, charset.Excerpt(name, example))
		}
	}
	return list
}

// publishedExample returns a value to show in each encoding, or "" if it might be a masked one.
func (t text) publishedExample(e *format.DataError, sample charset.Sample, encodings []string) string {
	value := t.plan.MaskedCopy(e).Value
	feedsQuery := t.plan.Source.Strict // a DuckDB query, which may leave out any column
	if feedsQuery || t.plan.MayMask() {
		return value
	}
	return sample.Example(encodings, value)
}

// undecodedAround returns whole lines of a file in its own encoding: those around an offset of its
// text if they can be found, and otherwise the first.
func (t text) undecodedAround(ctx context.Context, f file, offset int64) []byte {
	from, size := max(0, offset-encodingWindow), int64(2*encodingWindow)
	switch {
	case t.piped != nil: // reading further than detection did could wait for the producer
		from, size = 0, glanceBytes
	case f.Encoding != "": // the offset counts decoded bytes
		from = 0
	}

	raw := t.undecoded(ctx, f, from, size)
	if int64(len(raw)) == size {
		raw = raw[:bytes.LastIndexByte(raw, '\n')+1]
	}
	if from > 0 {
		_, raw, _ = bytes.Cut(raw, lineFeed)
	}
	return raw
}

// undecoded returns a range of a file's text in its own encoding. It serves only to explain another
// error, so after a failure it returns what it has read.
func (t text) undecoded(ctx context.Context, f file, from, size int64) []byte {
	if from == 0 { // framing would drop a byte order mark
		f.Framing, f.Records = "", ""
	}
	f.Encoding = ""
	r, err := t.stream(ctx, f, from)
	if err != nil {
		return nil
	}
	defer r.Close()

	raw, _ := io.ReadAll(io.LimitReader(r, size))
	return raw
}
