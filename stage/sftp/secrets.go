package sftp

import (
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/stage/options"
)

// secrets reads credentials. It keeps the content of a pipe, which can be read only once. A file is
// read for each login, so that a worker notices a rotation.
type secrets struct{ piped sync.Map }

// read takes env:NAME, file:/path or a path.
func (s *secrets) read(reference string) (string, error) {
	read := sync.OnceValues(func() (string, error) {
		secret, err := options.Secret(reference)
		return strings.TrimRight(string(secret), "\r\n"), err
	})
	if info, err := os.Stat(strings.TrimPrefix(reference, "file:")); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		first, _ := s.piped.LoadOrStore(reference, read)
		read = first.(func() (string, error))
	}
	return read()
}

func isVariable(reference string) bool { return strings.HasPrefix(reference, "env:") }
