package hdfs

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestAdviceFollowsErrorType(t *testing.T) {
	c := &client{nodes: []string{"lake:8020"}}
	flattened := errors.New("no available namenodes")
	for name, test := range map[string]struct {
		err, dialErr error
		want         string
	}{
		"unknown host":       {flattened, &net.DNSError{IsNotFound: true}, "HADOOP_CONF_DIR"},
		"connection refused": {flattened, syscall.ECONNREFUSED, ""},
		"closed by peer":     {io.EOF, nil, "8020"},
		"timeout":            {os.ErrDeadlineExceeded, nil, ""},
		"misleading path":    {&fs.PathError{Path: "/EOF/no such host", Err: fs.ErrNotExist}, nil, ""},
	} {
		g := &guard{dialErr: test.dialErr}
		got := c.advice(g.explain(sort(t.Context(), test.err))).String()
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: advice is %q, want %q", name, got, test.want)
		}
	}
}
