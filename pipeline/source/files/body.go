package files

import (
	"context"
	"errors"
	"io"

	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/runstate"
)

// tabular is a text format in which not every line below the header is a record.
type tabular interface {
	// Below returns the format for the records below a head. looseQuotes is the result of detection.
	Below(head []byte, looseQuotes bool) format.Text
	// FooterLines returns how many lines at the end of each file are skipped.
	FooterLines() int
	// LineEnds returns a conversion of all line ends to LF or CRLF, or nil if none is needed. It keeps
	// positions, and can start at any record.
	LineEnds() transform.Transformer
}

// body returns the layout for a file's records, and the head above them.
func (t text) body(ctx context.Context, f file) (_ text, head []byte, err error) {
	if t, err = t.in(f); err != nil {
		return t, nil, err
	}
	if head, _, err = t.headBytes(ctx, f); err != nil {
		return t, nil, err
	}
	if table, ok := t.format.(tabular); ok {
		t.format = table.Below(head, f.LooseQuotes)
	}
	return t, head, nil
}

// withLineEnds converts the line ends of a file's text, if the job or the file's dialect asks for it.
func (t text) withLineEnds(f file, r io.ReadCloser) (_ io.ReadCloser, err error) {
	if f.Dialect[textinput.MixedLineEnds] != "" || t.plan.Source.Options[textinput.MixedLineEnds] != nil {
		if t, err = t.in(f); err != nil {
			return r, err
		}
		if convert := t.format.(tabular).LineEnds(); convert != nil {
			return &normalized{Closer: r, text: transform.NewReader(r, convert)}, nil
		}
	}
	return r, nil
}

func (t text) footerLines() int {
	if table, ok := t.format.(tabular); ok {
		return table.FooterLines()
	}
	return 0
}

// upTo returns the records of r, which is at position from, up to position to. The splits of a file
// with a known size already exclude its footer. Otherwise to is runstate.Endless, and the footer is
// recognized when the text ends.
func (t text) upTo(r io.Reader, from, to int64) io.Reader {
	if lines := t.footerLines(); lines > 0 && to == runstate.Endless {
		return &bodyReader{textinput.WithoutFooter(r, lines, format.MaxRecord), from}
	}
	return io.LimitReader(r, to-from)
}

// bodyReader turns ErrLongFooter into a data error.
type bodyReader struct {
	text io.Reader
	at   int64
}

func (r *bodyReader) Read(p []byte) (int, error) {
	n, err := r.text.Read(p)
	r.at += int64(n)
	if errors.Is(err, textinput.ErrLongFooter) {
		e := &format.DataError{Offset: r.at, Start: r.at, Reason: advice.Plain("the lines that could be the footer exceed the size limit of a record")}
		e.Advice = advice.Textf("check for a missing line break, or reduce %s", advice.Key("skip_footer"))
		return n, e
	}
	return n, err
}

// bodyEnd returns the position of a seekable file's footer, or its size if it has none.
func (t text) bodyEnd(ctx context.Context, f file) (int64, error) {
	lines := t.footerLines()
	if lines == 0 {
		return f.Size, nil
	}
	from := int64(f.Head)
	if f.Dialect[textinput.MixedLineEnds] == "" && t.plan.Source.Options[textinput.MixedLineEnds] == nil {
		from = max(from, f.Size-sampleBytes)
	}
	for {
		r, err := t.stream(ctx, f, from)
		if err != nil {
			return 0, err
		}
		n, err := io.Copy(io.Discard, t.upTo(r, from, runstate.Endless))
		if err = errors.Join(err, r.Close()); err != nil {
			return 0, t.located(ctx, f, err)
		}
		if n > 0 || from == int64(f.Head) {
			return from + n, nil
		}
		from = max(int64(f.Head), f.Size-4*(f.Size-from))
	}
}
