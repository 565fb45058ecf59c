package harness

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"sync"
)

// pyiceberg is a Python process that exits when the tests do, at the end of its input.
var pyiceberg struct {
	sync.Mutex
	requests *json.Encoder
	replies  *json.Decoder
}

// PyIceberg runs Python statements in which t is a table, and returns what they print. catalog holds
// the properties of the table's catalog.
func PyIceberg(catalog map[string]string, table, code string) (string, error) {
	pyiceberg.Lock()
	defer pyiceberg.Unlock()
	if pyiceberg.requests == nil {
		cmd := exec.Command(os.Getenv("CLINKCTL_TEST_PYTHON"), "../../../../../scripts/judges/iceberg.py")
		in, inErr := cmd.StdinPipe()
		out, outErr := cmd.StdoutPipe()
		if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
			return "", err
		}
		pyiceberg.requests, pyiceberg.replies = json.NewEncoder(in), json.NewDecoder(out)
	}
	if err := pyiceberg.requests.Encode(map[string]any{"catalog": catalog, "table": table, "code": code}); err != nil {
		return "", err
	}
	var reply struct{ Out, Error string }
	err := pyiceberg.replies.Decode(&reply)
	if reply.Error != "" {
		err = errors.New(reply.Error)
	}
	return reply.Out, err
}
