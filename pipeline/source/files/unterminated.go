package files

import (
	"context"
	"time"
)

// Unterminated returns the plain text files that were modified after a time and end within a line.
func (s *fileSource) Unterminated(ctx context.Context, after time.Time) (paths []string) {
	t, isText := s.layout.(text)
	for _, f := range s.print.Files {
		if !isText || f.Size == 0 || !f.ModTime.After(after) || !t.seekable(f) {
			continue
		}
		last, err := s.bytes(ctx, f.Path, f.Size-1, f.Size) // reading the rows reports an error
		if err == nil && last[0] != '\n' && last[0] != '\r' {
			paths = append(paths, f.Path)
		}
	}
	return paths
}
