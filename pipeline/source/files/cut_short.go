package files

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// suggestRefetch adds to a data error in chunk that the file may be cut short, if the bad record is the
// file's last and has no line break. Decoding may have changed the chunk, so reread opens its original
// text. Other errors pass unchanged, as do all if that text cannot be read.
func (t text) suggestRefetch(ctx context.Context, err error, chunk format.Chunk, reread func(context.Context) (io.ReadCloser, error)) error {
	e, isBadData := errors.AsType[*format.DataError](err)
	lacksLineBreak := chunk.Source < int64(len(chunk.Data))
	if !isBadData || !lacksLineBreak || e.Start < chunk.At || e.Start >= chunk.At+chunk.Source {
		return err
	}

	r, openErr := reread(ctx)
	if openErr != nil {
		return err
	}
	defer r.Close() // it has only read
	original := make([]byte, chunk.Source)
	if _, readErr := io.ReadFull(r, original); readErr != nil {
		return err
	}

	rest := original[e.Start-chunk.At:]
	isLast := t.format.Last(rest) == 0
	isWholeJSON := t.plan.Source.Format == "ndjson" && json.Valid(rest)
	if isLast && !isWholeJSON {
		e.Advice = textinput.AdviseCutShort(e.Advice)
	}
	return err
}
