// Package passwordcmd runs the command in an environment variable to get a password. Its errors contain
// neither the command nor anything that it has printed.
package passwordcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/internal/subprocess"
)

const (
	timeLimit = 30 * time.Second
	maxBytes  = 64 << 10
	// shareFor is the greatest age of a password that another login may still use.
	shareFor = 10 * time.Second
)

// These are global, so that every connection of the process is restricted and shares its passwords.
var (
	check    atomic.Pointer[func(variable string) error]
	commands sync.Map // a *command for each variable
)

var conventionalName = regexp.MustCompile(`(?i)^\w*(pass|pw|token)\w*_(command|cmd)$`)

// IsConventional reports whether a variable has a name that it would have only as a password command.
func IsConventional(variable string) bool { return conventionalName.MatchString(variable) }

// Restrict makes this process run only the commands of variables that allowed accepts.
func Restrict(allowed func(variable string) error) { check.Store(&allowed) }

type command struct {
	turn   chan struct{} // guards latest; waiting for it can be cancelled
	latest *result
}

type result struct {
	password string
	at       time.Time
	logins   atomic.Int32 // in progress
}

// Use calls login with the password that a variable's command prints. Logins that overlap share one.
// If the server rejects it, and the command then prints another, login is called once more. An error is
// a cause.Outage if the command has failed.
func Use(ctx context.Context, variable string, login func(password string) error) error {
	if allowed := check.Load(); allowed != nil {
		if err := (*allowed)(variable); err != nil {
			return err
		}
	}
	shared, _ := commands.LoadOrStore(variable, &command{turn: make(chan struct{}, 1)})
	r, err := shared.(*command).acquire(ctx, variable)
	if err != nil {
		return cause.PasswordCommand.Mark(fmt.Errorf("password_command: %w", err))
	}
	defer r.logins.Add(-1)
	err = login(r.password)
	if !isRejection(err) {
		return err
	}
	latest, runErr := run(ctx, variable)
	if runErr == nil && latest != r.password { // it has just been rotated
		err = login(latest)
		if !isRejection(err) {
			return err
		}
	}
	if lines := strings.Count(r.password, "\n") + 1; lines > 1 {
		return fmt.Errorf("%w; the command in %s has printed %d lines, but must print only the password", err, variable, lines)
	}
	return fmt.Errorf("%w; the password came from the command in %s", err, variable)
}

func isRejection(err error) bool {
	reply, _ := errors.AsType[cause.Reply](err)
	return reply.Cause == cause.Authentication
}

func (c *command) acquire(ctx context.Context, variable string) (*result, error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	canShare := c.latest != nil && c.latest.logins.Load() > 0 && time.Since(c.latest.at) <= shareFor
	if !canShare {
		password, err := run(ctx, variable)
		if err != nil {
			return nil, err
		}
		c.latest = &result{password: password, at: time.Now()}
	}
	c.latest.logins.Add(1)
	return c.latest, nil
}

func run(ctx context.Context, variable string) (string, error) {
	if strings.TrimSpace(os.Getenv(variable)) == "" {
		if IsConventional(variable) { // and so not a password that the shell has put in its place
			return "", cause.Unequipped(fmt.Errorf("the environment variable %s is not set; set it to the command", variable))
		}
		return "", cause.Unequipped(secret.ErrUnset)
	}
	limited, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	// The shell takes the text from the variable, because other users can see its arguments.
	cmd := exec.CommandContext(limited, "sh", "-c", `eval "$`+variable+`"`)
	var out limitedBuffer
	cmd.Stdout, cmd.WaitDelay = &out, time.Second
	cmd.Cancel = func() error {
		subprocess.KillTree(cmd.Process)
		return nil
	}
	subprocess.Isolate(cmd)
	err := cmd.Run()
	password := strings.TrimSuffix(strings.TrimSuffix(out.data.String(), "\n"), "\r")
	var problem string
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case limited.Err() != nil:
		problem = fmt.Sprint("has not finished within ", timeLimit)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay): // it may have started an agent, which keeps its output open
		problem = fmt.Sprintf("has failed (%v)", err)
	case password == "":
		problem = "has printed nothing"
	default:
		return password, nil
	}
	return "", fmt.Errorf(`the command in %s %s; its messages may hold secrets, so to see them, run: sh -c "$%[1]s" >/dev/null%.0[3]w`, variable, problem, cause.ErrOutage)
}

// limitedBuffer fails a command that prints more than any password.
type limitedBuffer struct{ data bytes.Buffer }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.data.Len()+len(p) > maxBytes {
		return 0, errors.New("its output is too long")
	}
	return b.data.Write(p)
}
