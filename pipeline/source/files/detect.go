package files

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// Bytes that detection reads. The first file gets the full sample, and the others only if a glance
// shows something unusual, which keeps many small files cheap.
const (
	glanceBytes = 4096
	sampleBytes = 64 << 10
)

const maxWarnings = 10

// detected is how one file is read. It is journaled, so a resumed run never detects again.
type detected struct {
	LooseQuotes bool `json:"loose_quotes,omitempty"` // see textinput.Dialect

	Encoding string            `json:"encoding,omitempty"`
	Framing  textinput.Framing `json:"framing,omitempty"`
	Records  string            `json:"records,omitempty"` // see textinput.Records
	Dialect  map[string]string `json:"dialect,omitempty"`
	Blank    bool              `json:"blank,omitempty"`   // it has neither a header nor a record
	Revised  bool              `json:"revised,omitempty"` // see textinput.Converted

	// Compression is set if only the content shows it.
	Compression format.Compression `json:"compression,omitempty"`

	// SkipsGroups allows skipping the row groups that the filter excludes. That moves the boundaries of
	// output row groups, so it is not done for a run that began without it.
	SkipsGroups bool `json:"skips_groups,omitempty"`
	// SkipsValues allows skipping the values of the rows that it drops, which has the same effect.
	SkipsValues bool `json:"skips_values,omitempty"`
	// SkipsUnused allows skipping the columns that no expression uses, which has the same effect.
	SkipsUnused bool `json:"skips_unused,omitempty"`

	warnings []advice.Text
	refusal  *textinput.Refusal
}

// headDigest identifies the start of a file and its compression. Fingerprints store it.
func (d detected) headDigest(head []byte) string {
	return runstate.DigestOf(append([]byte(d.Compression), head...))
}

// detect sets f.detected and returns the start of the file's text.
func (t text) detect(ctx context.Context, f *file) (start []byte, whole bool, err error) {
	if f.Path != t.print.Files[0].Path {
		start, whole, err = t.detectIn(ctx, f, glanceBytes)
		if err != nil || whole || len(f.Dialect)+len(f.warnings) == 0 && f.refusal == nil && bytes.Count(start, lineFeed) > 10 {
			return start, whole, err
		}
	}
	if start, whole, err = t.detectIn(ctx, f, sampleBytes); t.piped == nil && errors.As(err, new(*format.DataError)) {
		return t.detectIn(ctx, f, glanceBytes) // the reader reports damage when it gets there
	}
	return start, whole, err
}

func (t text) detectIn(ctx context.Context, f *file, size int64) (start []byte, whole bool, err error) {
	src := t.plan.Source
	detector, hasDialect := t.format.(textinput.Detector)
	f.detected = detected{}
	if !hasDialect {
		size = glanceBytes
	}
	if start, whole, err = t.start(ctx, *f, size); err != nil {
		return nil, false, err
	}
	if err := t.checkPlain(*f, start); err != nil {
		return nil, false, err
	}
	if c := textinput.CompressionOf(start); c != "" && t.piped == nil && t.format.Compression() == format.ByName && t.compression(*f) == format.Uncompressed {
		f.Compression = format.Compression(c)
		if start, whole, err = t.start(ctx, *f, size); err != nil {
			return nil, false, err
		}
	}
	f.warnings = nil
	if encoding := cmp.Or(textinput.EncodingOf(start), src.Encoding, textinput.UTF8); encoding != textinput.UTF8 {
		f.Encoding = encoding
		if start, whole, err = t.start(ctx, *f, size); err != nil {
			return nil, false, err
		}
	}
	if err := t.checkNotWebPage(*f, start); err != nil {
		return nil, false, err
	}

	f.Records = t.recordsPath()
	if f.Records != "" {
		return t.start(ctx, *f, size)
	}
	f.warnings = append(f.warnings, t.wrapperWarnings(ctx, *f, start, whole)...)
	ext := format.Extension(t.plainName(*f))
	if src.Detected.Off {
		if hasDialect && textinput.TabSeparated(ext) && src.Options["delimiter"] == nil && !t.passthrough() {
			f.Dialect = map[string]string{"delimiter": "\t"}
		}
		return start, whole, nil
	}
	if f.Framing = textinput.FramingOf(src.Format, start); f.Framing == "" && src.Format == "ndjson" {
		f.Framing = t.objectFraming(ctx, *f, start, whole)
	}
	if f.Framing != "" {
		start, whole, err = t.start(ctx, *f, size)
	}
	if err != nil || !hasDialect {
		return start, whole, err
	}
	sample := textinput.Sample{Ext: ext, Start: start, Whole: whole, Columns: t.declared(), Passthrough: t.passthrough()}
	if t.plan.Where != "" {
		sample.Keeps = t.plan.Keeps
	}
	if t.converted != nil {
		err = t.describeConverted(ctx, *f, &sample)
	} else if whole {
		sample.End = start
	} else if t.seekable(*f) && f.Last != "" { // only where fingerprints read the last block anyway
		sample.End, err = t.bytes(ctx, f.Path, max(0, f.Size-glanceBytes), f.Size)
	}
	dialect := detector.Detect(sample)
	f.Dialect = dialect.Options
	f.LooseQuotes = dialect.LooseQuotes
	f.refusal = dialect.Refusal
	f.warnings = append(f.warnings, dialect.Warnings...)
	if err == nil && f.Dialect[textinput.MixedLineEnds] != "" {
		return t.start(ctx, *f, size)
	}
	return start, whole, err
}

// checkNotWebPage refuses what a server sends in place of a file. A file without a header may begin with such a value.
func (t text) checkNotWebPage(f file, start []byte) error {
	start = bytes.TrimSpace(bytes.TrimPrefix(start, []byte(format.BOM)))
	first := strings.ToLower(string(start[:min(len(start), 16)]))
	tags := []string{"<!doctype html", "<html>", "<html ", "<head>", "<title>", "<body>", "<h1>", "<?xml "}
	isPage := slices.ContainsFunc(tags, func(tag string) bool { return strings.HasPrefix(first, tag) })

	src := t.plan.Source
	if !isPage || src.Format == "lines" || src.Options["header"] != nil || src.Options["skip"] != nil || t.converted != nil {
		return nil
	}
	return &format.DataError{File: f.Path, Offset: format.Unplaced, Cause: cause.WebPage,
		Reason: advice.Textf("the file is an HTML or XML page, not %s", strings.ToUpper(src.Format)), Advice: advice.Plain("it may be a server's error message, so fetch the file again")}
}

// objectFraming finds JSON objects that share or span lines. It extends the sample to the end of
// the first object.
func (t text) objectFraming(ctx context.Context, f file, start []byte, whole bool) textinput.Framing {
	for {
		framing, more := textinput.ObjectsOf(start, whole, t.plan.RejectsBadRows())
		if !more || len(start) >= maxHead {
			return framing
		}
		var err error
		if start, whole, err = t.start(ctx, f, 4*int64(len(start))); err != nil {
			return "" // the reader reports it when it gets there
		}
	}
}

// passthrough reports whether text records are copied without parsing.
func (s *fileSource) passthrough() bool { return !s.plan.Infer && len(s.plan.Columns) == 0 }

// declared returns the source names of the declared columns.
func (s *fileSource) declared() (names []string) {
	columns := s.plan.Columns
	if s.plan.Infer {
		columns = s.plan.Selected
	}
	for _, c := range columns {
		if c.Value == "" {
			names = append(names, cmp.Or(c.From, c.Name))
		}
	}
	return names
}

// in returns the layout for a file's dialect.
func (t text) in(f file) (text, error) {
	if len(f.Dialect) == 0 {
		return t, nil
	}
	src := t.plan.Source
	src.Detected.Dialect = f.Dialect
	made, err := t.formats(src.Format, src.EffectiveOptions())
	if err != nil {
		return t, &outcome.Failure{Code: outcome.Usage, Err: fmt.Errorf("source %s has the dialect %q: %w", f.Path, f.Dialect, err)}
	}
	if careful, ok := made.(format.Careful); ok && t.plan.RejectsBadRows() {
		made = careful.Careful()
	}
	return text{t.fileSource, made.(format.Text)}, nil
}

// sameDialect reports whether the records of two files can be copied into one.
func sameDialect(a, b file) bool {
	return !slices.ContainsFunc([]string{"delimiter", "quote", "escape"}, func(o string) bool { return a.Dialect[o] != b.Dialect[o] })
}

// seekable reports whether positions in a file's text are also positions in the stored file.
func (t text) seekable(f file) bool {
	return t.converted == nil && !t.encrypted() && t.compression(f) == format.Uncompressed && f.isNormal() && !sourcefiles.IsEntry(f.Path)
}

// isNormal reports whether normalize has nothing to do.
func (d detected) isNormal() bool { return d.Encoding == "" && d.Framing == "" && d.Records == "" }

// normalize converts a file's decompressed bytes to UTF-8 with one record per line.
func (d detected) normalize(r io.ReadCloser) (io.ReadCloser, error) {
	if d.isNormal() {
		return r, nil
	}
	n := &normalized{Closer: r, text: bufio.NewReaderSize(r, 64<<10)} // a transform.Reader asks for only 4 KiB
	if d.Encoding != "" {
		decoder, err := textinput.Decoder(d.Encoding)
		if err != nil {
			return r, err
		}
		n.text = transform.NewReader(n.text, decoder)
	}
	if d.Framing != "" {
		n.text = transform.NewReader(n.text, d.Framing.Lines())
	}
	if d.Records != "" {
		n.text = transform.NewReader(n.text, textinput.Records(d.Records))
	}
	return n, nil
}

// normalized turns conversion errors into data errors.
type normalized struct {
	io.Closer
	text io.Reader
	at   int64
}

func (r *normalized) Read(p []byte) (int, error) {
	n, err := r.text.Read(p)
	r.at += int64(n)
	if e, ok := errors.AsType[*textinput.Error](err); ok {
		err = &format.DataError{Offset: r.at, Start: r.at, Reason: advice.Plain(e.Reason), Advice: advice.Plain(e.Advice)}
	}
	return n, err
}

// Detect implements source.Detector.
func (s *fileSource) Detect(ctx context.Context) (found plan.Detected, warnings []message.Message, err error) {
	if len(s.hidden) > 0 {
		return found, nil, sourcefiles.RefuseSkipped(s.hidden)
	}
	if err := s.checkTables(ctx); err != nil {
		return found, nil, err
	}
	warnings = sourcefiles.OtherFiles(s.skipped, s.plan.Source.Format)
	seen := map[string]bool{}
	for _, f := range s.print.Files {
		if r := f.refusal; r != nil {
			return found, warnings, &format.DataError{File: f.Path, Line: int64(r.Line), Offset: format.Unplaced, Reason: r.Problem}
		}
		for _, w := range f.warnings {
			if !seen[w.String()] && len(warnings) < maxWarnings {
				seen[w.String()] = true
				warnings = append(warnings, message.Warnf("dialect", "%s: %s", f.Path, w))
			}
		}
	}
	files, dialect := s.withColumns(), map[string]string{}
	for _, f := range files {
		maps.Copy(dialect, f.Dialect)
		if f.Encoding != "" && f.Encoding != s.plan.Source.Encoding {
			found.Encoding = f.Encoding
		}
		found.Framing = cmp.Or(found.Framing, string(f.Framing))
	}
	if len(dialect) > 0 {
		found.Dialect = dialect
	}
	found.Partitions, err = s.findPartitions(ctx, files)
	if err == nil {
		err = s.checkMixedPartitions(ctx, files, found.Partitions)
	}
	return found, warnings, err
}

// Rebind implements source.Rebinder.
func (s *fileSource) Rebind(ctx context.Context, p plan.Plan) (source.Source, error) {
	next, err := Sources{Formats: s.formats}.over(s.store, p)
	if err != nil {
		return nil, err
	}
	next.print.Files = s.print.Files
	next.own = s.own
	next.changed = s.changed
	next.skipped = s.skipped
	next.hidden = s.hidden
	next.cache = s.cache
	next.converted = s.converted
	measure := p.Source.Detected.Off != s.plan.Source.Detected.Off
	if measure {
		next.print.Files, next.own = slices.Clone(s.print.Files), nil
	}
	for i, f := range next.print.Files {
		next.setVersion(f.Path, f.Version)
		if measure && (len(f.Dialect) > 0 || f.Framing != "" || f.LooseQuotes) {
			if err := next.measure(ctx, &next.print.Files[i]); err != nil {
				return nil, err
			}
		}
	}
	return next, nil
}

// Own implements source.Rebinder.
func (s *fileSource) Own() (_ json.RawMessage, err error) {
	if s.own == nil {
		s.own, err = encodeFiles(s.print.Files)
	}
	return s.own, err
}
