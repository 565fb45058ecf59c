package postgres

import (
	"bytes"
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage/options"
)

// nulOption is the option nul. It is not part of the sink's shape, the options that identify an
// export, so a job that adds it keeps its committed keys.
var nulOption = options.Option[settings]{
	Name: "nul", Help: "action for a NUL byte in text, which PostgreSQL cannot store; replace writes U+FFFD",
	Read: options.Choice(func(s *settings) *string { return &s.nul }, "fail", "replace"),
}

// withoutNUL rejects a text that has NUL bytes or, if the option nul says so, returns a copy in
// which they are replaced. The option does not apply to a bytea column. withoutNUL does not modify
// text.
func (f *field) withoutNUL(text []byte) ([]byte, *format.DataError) {
	if bytes.IndexByte(text, 0) < 0 {
		return text, nil
	}

	bad := &format.DataError{Value: string(text), Reason: advice.Plain("has a NUL byte, which PostgreSQL cannot store in text")}
	switch {
	case f.kind == columnar.Binary:
		bad.Advice = advice.DeclareAs("binary")
	case f.replacesNUL:
		return bytes.ReplaceAll(text, []byte{0}, []byte("\uFFFD")), nil
	default:
		bad.Advice = advice.Textf("%s to write U+FFFD in its place", advice.SetOption(backendName, "nul", "replace"))
	}
	return nil, bad
}

// identify returns a suffix for an error message that describes a row of the spool file by its
// first column, which is usually the key. Rows count from 1. It returns "" if the row cannot be
// read, since that failure must not hide the error about the row.
func (l *memberLoad) identify(ctx context.Context, row int64) string {
	file, err := l.spool.Open(ctx, l.handle)
	if err != nil {
		return ""
	}
	defer file.Close()

	var line []byte
	for range row {
		if line, err = file.Next(); err != nil {
			return ""
		}
	}

	line = l.payload.Types.appendLine(nil, line)
	first := line[:bytes.IndexAny(line, "\t\n")]
	return fmt.Sprintf(" (in the row with {%q:%.100q})", l.payload.Columns[0], first)
}

// renameAdvice says how to shorten the name of a column, in a way that suits a job of many tables.
func renameAdvice(name string, t columnar.Type) string {
	short := bytes.ToValidUTF8([]byte(name[:min(len(name), maxName)]), nil)
	declaration := columnar.FormatColumns([]columnar.Column{{Name: string(short), Type: t}}) + " from=" + name
	return fmt.Sprintf("rename it in the job file with `types: [%q]`, in the table's entry or, for a single table, in source", declaration)
}
