package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// grantStatement returns the statement that gives the session's user privileges on a quoted object.
func (p *pool) grantStatement(ctx context.Context, privileges, object string) (string, error) {
	rows, err := p.ask(ctx, step{sql: "SELECT CURRENT_USER()"})
	if err != nil {
		return "", err
	}

	account := quoteName(rows.Value())
	if user, host, found := strings.CutLast(rows.Value(), "@"); found {
		account = quoteName(user) + "@" + quoteName(host)
	}
	return fmt.Sprintf("GRANT %s ON %s TO %s;", privileges, object, account), nil
}

// adviseGrant adds the remedy to an error that denies a statement on a mirror, which needs all four
// privileges. Other errors, and nil, are unchanged.
func (s *store) adviseGrant(ctx context.Context, err error) error {
	if !denied(err) || !s.Changes {
		return err
	}

	grant, failed := s.grantStatement(ctx, "SELECT, INSERT, UPDATE, DELETE", s.name)
	if failed != nil {
		return err
	}
	return advice.Errorf("%w; have an administrator run: %s", err, advice.Statement(cause.Privilege, grant))
}

// checkHidden is for a mirror whose columns the catalog does not show. It fails if that is for lack
// of privileges, rather than because the table is missing.
func (s *store) checkHidden(ctx context.Context) error {
	if !s.Changes {
		return nil
	}

	err := s.checkReadable(ctx)
	if !denied(err) {
		return nil
	}
	return s.adviseGrant(ctx, err)
}
