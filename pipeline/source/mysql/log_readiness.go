package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// List implements sqldb.Catalog. Before a job's first copy, it also checks that the server is ready
// for change capture, so that one error lists everything that is missing.
func (b *batch) List(ctx context.Context, s *sqldb.Selector) (tableset.Listing, error) {
	listing, err := b.catalog.List(ctx, s)
	if err != nil || b.continues() || b.request.Compare {
		return listing, err
	}
	return listing, b.log.checkReadiness(ctx, changerows.Unreadable(listing))
}

// checkReadiness returns one error with all problems of the server's settings, the user's privileges
// and the unreadable tables. If only tables are unreadable, or only the privileges for the log are
// missing, it returns nil and leaves that to later checks.
func (l *changeLog) checkReadiness(ctx context.Context, unreadable []error) error {
	if err := l.connect(ctx); err != nil {
		return err
	}

	problems := l.server.problems()
	if len(problems)+len(unreadable) == 0 {
		return nil
	}

	// Try each operation that needs a privilege. This works even without a log, because the server
	// checks the privilege first. A run reports any other error.
	_, replicaErr := l.checkReplica(ctx)
	_, stateErr := readLogState(ctx, l.control)
	s, dumpErr := l.dump(ctx, place{Offset: firstEvent})
	if dumpErr == nil {
		s.close()
	}
	for _, err := range []error{replicaErr, stateErr, dumpErr} {
		if errorNumber(err) == errPrivilegeNeeded {
			problems = append(problems, l.explainDenied(err))
			break
		}
	}

	// Include checkReplica's own refusal of a replica that does not log what it applies.
	if errors.Is(replicaErr, stage.ErrRefused) && errorNumber(replicaErr) == 0 {
		problems = append(problems, replicaErr)
	}

	if len(problems) == 0 {
		return nil
	}
	return changerows.NotReady(append(problems, unreadable...))
}

// checkDestinations refuses to write to a table that the job reads. A table's first write is a copy, so
// a window without one needs no check.
func (b *batch) checkDestinations(ctx context.Context, members []*sqldb.Member) error {
	hasCopy := !b.continues() || slices.ContainsFunc(b.tables, func(t *followed) bool { return !t.follows })
	if b.request.Compare || !hasCopy {
		return nil
	}

	for url, names := range changerows.Destinations(members, "mysql") {
		database, isSource, err := b.log.locate(ctx, url)
		if err != nil && !b.request.DryRun { // doctor reports this error when it checks the destination
			return fmt.Errorf("check that the destination is not the source: %w", err)
		}
		if !isSource {
			continue
		}

		for _, name := range names {
			if t := b.tableNamed(database, name); t != nil {
				return changerows.OwnDestination(t.Table.Ref)
			}
		}
	}
	return nil
}

// tableNamed returns the captured table that a possibly qualified name refers to, or nil. database
// is the default database of the session that uses the name.
func (b *batch) tableNamed(database, name string) *followed {
	s := b.log.server
	if s["lower_case_table_names"] != "0" {
		database, name = strings.ToLower(database), strings.ToLower(name)
	}
	pattern, err := tablename.Parse(tablename.Exact(name))
	if err != nil {
		return nil
	}

	for _, t := range b.tables {
		own := s.fold(t.Table.Name)
		if pattern.Match(own) && (pattern.Qualified() || own.Schema == database) {
			return t
		}
	}
	return nil
}

// locate returns the default database of a destination's URL, and whether the URL reaches the
// source's server.
func (l *changeLog) locate(ctx context.Context, url string) (database string, isSource bool, err error) {
	destination, err := dbconn.ParseMySQLSource(url)
	if err != nil {
		return "", false, err
	}
	conn := &sqldb.Conn{Connect: destination.Connect}
	if err := conn.Exec(ctx); err != nil { // without statements, Exec only connects
		return "", false, err
	}
	defer conn.Close() // the connection only reads, so the error cannot matter

	// Take a lock with a unique name at the source. The destination's connection sees the lock only
	// if it has reached the same server.
	id, err := l.control.Unprepared(ctx, "SELECT UUID()")
	if err != nil {
		return "", false, err
	}
	lock := "'clinkctl_probe_" + id.Value() + "'"
	if err := l.control.Exec(ctx, "DO GET_LOCK("+lock+", 0)"); err != nil {
		return "", false, err
	}

	type location struct {
		DefaultDB string
		IsSource  bool
	}
	found, err := dbconn.CollectOne[location](conn.Unprepared(ctx,
		"SELECT COALESCE(DATABASE(), '') AS default_db, IS_USED_LOCK("+lock+") IS NOT NULL AS is_source"))
	return found.DefaultDB, found.IsSource, errors.Join(err, l.control.Exec(ctx, "DO RELEASE_LOCK("+lock+")"))
}
