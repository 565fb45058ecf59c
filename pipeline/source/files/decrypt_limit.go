package files

import (
	"bufio"
	"context"
	"io"
	"os"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/setting"
)

// maxUnrecognized is the limit for content that does not start as its format does. Up to that size, the
// format's own reader gets to say what the file is instead.
const maxUnrecognized = 1 << 20

// spillPlaintext is pgp.Spill with a limit. A message may be compressed, so a small one could fill the disk.
func (s *fileSource) spillPlaintext(ctx context.Context, f file, plaintext io.Reader) (*os.File, int64, error) {
	buffered := bufio.NewReader(cancelable{ctx, plaintext})
	limit := spill.MaxExpanded(f.Size)
	bounded := &boundedReader{Reader: buffered, left: limit, exceeded: &format.DataError{
		Offset: format.Unplaced,
		Reason: advice.Textf("the message expands to more than %s, the limit for a file of its size", setting.Bytes(limit>>20<<20)),
		Advice: advice.Plain("have the sender encrypt it without compression, as with gpg -z 0"),
	}}

	magic := map[string]string{"parquet": "PAR", textinput.Workbook: "PK"}[s.plan.Source.Format]
	start, _ := buffered.Peek(len(magic)) // the next read repeats an error
	if string(start) != magic {
		bounded.left = maxUnrecognized
		bounded.exceeded.Reason = advice.Textf("the decrypted file does not have the format %s", s.plan.Source.Format)
		bounded.exceeded.Advice = advice.Plain("check the source's format, or have the file sent again")
	}

	return pgp.Spill(bounded, s.plan.TempDir())
}

// boundedReader fails once it has read more than a number of bytes.
type boundedReader struct {
	io.Reader
	left     int64
	exceeded *format.DataError
}

func (r *boundedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.left -= int64(n)
	if r.left < 0 {
		return 0, r.exceeded
	}
	return n, err
}
