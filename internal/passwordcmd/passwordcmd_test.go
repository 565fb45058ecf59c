package passwordcmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/cause"
)

func tryLogin(t *testing.T) error {
	return Use(t.Context(), "TEST_COMMAND", func(string) error { return nil })
}

func TestOverlappingLoginsShareAPassword(t *testing.T) {
	t.Setenv("TEST_COMMAND", "echo ' p'$$")
	var first string
	err := Use(t.Context(), "TEST_COMMAND", func(outer string) error {
		first = outer
		return Use(t.Context(), "TEST_COMMAND", func(inner string) error {
			if inner != outer || !strings.HasPrefix(inner, " p") || strings.Contains(inner, "\n") {
				t.Errorf("got %q and %q", outer, inner)
			}
			return nil
		})
	})
	err = errors.Join(err, Use(t.Context(), "TEST_COMMAND", func(later string) error {
		if later == first {
			t.Error("a later login has the same password")
		}
		return nil
	}))
	if err != nil {
		t.Error(err)
	}
}

func TestFailuresRevealNothing(t *testing.T) {
	for _, command := range []string{"hunter2", "echo hunter2; exit 1", "echo hunter2 >&2", "yes hunter2"} {
		t.Setenv("TEST_COMMAND", command)
		if err := tryLogin(t); !cause.Outage(err) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", command, err)
		}
	}
}

func TestRestrict(t *testing.T) {
	t.Setenv("TEST_COMMAND", "echo p")
	refused := errors.New("refused")
	Restrict(func(string) error { return refused })
	defer check.Store(nil)
	if err := tryLogin(t); err != refused {
		t.Errorf("got %v", err)
	}
}

func TestRejectedPasswordIsFetchedOnceMore(t *testing.T) {
	rejected := cause.Reply{Err: errors.New("rejected"), Cause: cause.Authentication}
	for command, want := range map[string]struct {
		logins  int
		message string
	}{
		"echo $$":             {2, "came from the command in TEST_COMMAND"},
		"echo same":           {1, "came from the command in TEST_COMMAND"},
		"echo banner; echo p": {1, "has printed 2 lines"},
	} {
		t.Setenv("TEST_COMMAND", command)
		logins := 0
		err := Use(t.Context(), "TEST_COMMAND", func(string) error {
			logins++
			return rejected
		})
		if logins != want.logins || !strings.Contains(err.Error(), want.message) {
			t.Errorf("%s: got %d logins and %v", command, logins, err)
		}
	}
}
