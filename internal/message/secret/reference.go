package secret

import (
	"bytes"
	"errors"
	"os"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// CheckReference returns an error, which continues the name of a setting, unless v says where a secret is.
func CheckReference(v string) error {
	if strings.HasPrefix(v, "env:") || strings.HasPrefix(v, "file:/") {
		return nil
	}
	return errors.New("must be env:NAME or file:/path, because a literal secret would be journaled")
}

// Read returns the secret at env:NAME, file:/path or a path.
func Read(reference string) ([]byte, error) {
	if name, ok := strings.CutPrefix(reference, "env:"); ok {
		if v := os.Getenv(name); v != "" {
			return []byte(v), nil
		}
		return nil, cause.Unequipped(ErrUnset)
	}
	data, err := os.ReadFile(strings.TrimPrefix(reference, "file:"))
	if err == nil && len(bytes.TrimSpace(data)) == 0 {
		err = errors.New("the file is empty")
	}
	return data, err
}
