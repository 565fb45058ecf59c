package dbconn

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// probedSession always gives the same answer.
type probedSession struct {
	conn    net.Conn
	working bool
	err     error
}

func (s probedSession) isWorking(context.Context) (bool, error) { return s.working, s.err }
func (s probedSession) abandon()                                { s.conn.Close() }

func TestLinkEndsOnlyUnexplainedSilence(t *testing.T) {
	for name, c := range map[string]struct {
		session            probedSession
		uploading, isEnded bool
	}{
		"idle session":     {isEnded: true},
		"unreachable":      {session: probedSession{err: context.DeadlineExceeded}, isEnded: true},
		"working session":  {session: probedSession{working: true}},
		"connection limit": {session: probedSession{err: &pgconn.PgError{Code: "53300"}}},
		"paused upload":    {uploading: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			c.session.conn = client
			link := &Link{timeout: defaultNetworkTimeout}
			link.uploading.Store(c.uploading)
			go link.watch(c.session, client.RemoteAddr(), t.Context().Done())

			time.Sleep(time.Hour) // an unused connection is not silent
			time.AfterFunc(2*time.Minute, func() { server.Close() })
			_, err := link.read(client, make([]byte, 1))
			if isEnded := strings.Contains(err.Error(), "silent for 1m30s"); isEnded != c.isEnded {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestNetworkTimeoutIsValidatedAndNoPartOfTheAddress(t *testing.T) {
	const plain = "postgres://user@127.0.0.1/db"
	for value, isValid := range map[string]bool{"2s": true, "10m": true, "90": false, "0": false, "1s": false, "25h": false, "": false} {
		redacted, err := RedactPostgres(plain + "?network_timeout=" + value)
		if (err == nil) != isValid || isValid && redacted != plain {
			t.Errorf("%q: %s, %v", value, redacted, err)
		}
	}
}
