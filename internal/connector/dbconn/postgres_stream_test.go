package dbconn

import (
	"bytes"
	"encoding/binary"
	"io"
	"testing"
	"testing/iotest"
)

func wireMessage(kind byte, body string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind}, uint32(4+len(body)))) + body
}

func TestHeartbeatRepliesAreHidden(t *testing.T) {
	ready, notice := wireMessage('Z', "T"), wireMessage('N', "note")
	reply := wireMessage('1', "") + wireMessage('D', ready+ready) + wireMessage('C', "SELECT 1") + ready

	for name, divide := range map[string]func(io.Reader) io.Reader{
		"whole": func(r io.Reader) io.Reader { return r }, "bytes": iotest.OneByteReader, "halves": iotest.HalfReader,
	} {
		received := reply + ready + notice + ready + reply + ready + ready
		s := &postgresStream{link: &Link{}, from: divide(bytes.NewBufferString(received))}
		s.unanswered.Store(3)

		got, err := io.ReadAll(s)
		if want := reply + notice + reply + ready; err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestHeartbeatNeedsAQuietTransaction(t *testing.T) {
	cases := []struct {
		status, request string
		isDue           bool
	}{
		{"T", wireMessage('Q', "SELECT 1"), true},
		{"I", wireMessage('Q', "SELECT 1"), false},
		{"T", wireMessage('Q', "COPY t FROM STDIN"), false},
		{"T", wireMessage('d', "1\n"), false},
		{"T", wireMessage('c', ""), true},
	}
	for _, c := range cases {
		var sent bytes.Buffer
		s := &postgresStream{link: &Link{}, from: bytes.NewBufferString(wireMessage('Z', c.status)), to: &sent}
		_, _ = io.ReadAll(s)
		_, _ = s.Write([]byte(c.request))

		s.heartbeat() // the request is recent enough
		s.heartbeat()
		want := c.request
		if c.isDue {
			want += string(syncMessage)
		}
		if sent.String() != want || s.link.sent.Load() != int64(len(c.request)) {
			t.Errorf("status %s: sent %q, want %q", c.status, sent.String(), want)
		}
	}
}
