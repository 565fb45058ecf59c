package sftp

import (
	"context"
	"errors"

	"golang.org/x/crypto/ssh"

	"github.com/clinkctl/clinkctl/internal/connector/sshlogin"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// login is how to reach the server of an address.
type login struct {
	sshlogin.Login
	at address
}

func (l login) dial(ctx context.Context) (*ssh.Client, error) {
	client, err := l.Dial(ctx)
	if err != nil && !errors.Is(err, sshlogin.ErrUnreachable) {
		err = permanent(err)
	}
	return client, err
}

// misconfigured returns a permanent refusal.
func misconfigured(format string, args ...any) error {
	return permanent(stage.Refuse(advice.Errorf(format, args...)))
}

func permanent(err error) error { return cause.Tag(err, namenode.ErrPermanent) }
