package sshlogin

import (
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message/secret"
)

// Secrets reads credentials. It keeps the content of a pipe, which can be read only once. A file is
// read for each login, so that a worker notices a rotation.
type Secrets struct{ piped sync.Map }

// read takes env:NAME, file:/path or a path.
func (s *Secrets) read(reference string) (string, error) {
	read := sync.OnceValues(func() (string, error) {
		value, err := secret.Read(reference)
		return strings.TrimRight(string(value), "\r\n"), err
	})
	if info, err := os.Stat(strings.TrimPrefix(reference, "file:")); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		first, _ := s.piped.LoadOrStore(reference, read)
		read = first.(func() (string, error))
	}
	return read()
}
