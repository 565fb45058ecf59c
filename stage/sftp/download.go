package sftp

import (
	"context"
	"io"
	"os"
)

// Download calls save with one handle of a file. A mailbox server withdraws the file when that handle
// is closed, so if save fails, Download drops the connection instead.
func (s store) Download(ctx context.Context, url string, save func(io.ReaderAt) error) error {
	f, err := s.client.openFile(ctx, url[len(s.Prefix):], os.O_RDONLY)
	if err != nil {
		return err
	}
	if err := save(f); err != nil {
		_ = f.conn.fail(err) // it returns the connection's error
		return err
	}
	return f.Close()
}
