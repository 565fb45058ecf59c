package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// staleTransaction is the age from which any prepared transaction deserves a warning.
const staleTransaction = time.Hour

// diagnose runs the doctor command's checks of the connection, the server, the privileges and,
// unless schema is nil, the columns. It only reads the catalogs, so it takes no locks.
func (b *backend) diagnose(ctx context.Context, at stage.Place, schema *columnar.Schema) (d stage.Diagnosis) {
	c, err := b.newClient(at)
	if err == nil {
		defer c.close()
		_, err = c.lookup(ctx, "SELECT 1")
	}
	if !d.Try("connection", err, "check the URL, the password and pg_hba.conf") {
		return d
	}

	// Setting prepares suppresses the sink's warning about disabled prepared transactions, which
	// diagnoseServer already reports.
	s := &sink{client: c, env: b.env, prepares: true}
	err = errors.Join(s.diagnoseServer(ctx, &d), diagnoseConnectionLimit(ctx, c, &d),
		diagnoseTransactions(ctx, s.lookup, &d), s.diagnoseTables(ctx, &d))
	if err != nil {
		d.Fail("catalog", err.Error(), "check the table's name, and that its schema exists and grants USAGE")
	} else if !s.exists && !s.member {
		if err := s.checkNoSimilarTable(ctx, false); err != nil {
			d.Fail("table", err.Error(), "correct the table's name")
		}
	} else if s.exists && schema != nil {
		if err = s.CheckSchema(ctx, schema); err == nil {
			err = s.diagnoseColumnGrants(ctx, schema, &d)
		}
		d.Try("columns", err, "change the table or the job as described")
		for _, w := range s.Warnings() {
			d.WarnOf("table", w, "alter the table if that is not intended")
		}
	}
	return d
}

// diagnoseServer checks that the server is writable and durable, and that it has room for a
// prepared transaction if the load would use one.
func (s *sink) diagnoseServer(ctx context.Context, d *stage.Diagnosis) error {
	type serverFacts struct {
		ReadOnly, Fsync       bool
		MaxPrepared, Prepared int64
	}
	server, err := dbconn.CollectOne[serverFacts](s.lookup(ctx, `SELECT current_setting('transaction_read_only') AS read_only,
		current_setting('fsync') AS fsync, current_setting('max_prepared_transactions') AS max_prepared,
		(SELECT count(*) FROM pg_prepared_xacts) AS prepared`))
	if err != nil {
		return err
	}

	if server.ReadOnly {
		d.Fail("server", "transactions are read-only", "connect to the primary, and turn default_transaction_read_only off")
	}
	if !server.Fsync {
		d.Warn("durability", "fsync is off, so a power loss can undo a commit", "turn fsync on")
	}

	const name, raise = "max_prepared_transactions", "raise it and restart the server"
	switch slots, used := server.MaxPrepared, server.Prepared; {
	case s.twoPhase == "off" || s.Mode == "upsert":
	case slots == 0 && s.twoPhase == "on":
		d.Report(name, message.Failf("guarantee", "0, but two_phase is on").
			WithFix("%s, or use %s", raise, advice.Value("two_phase", "auto")))
	case slots == 0:
		d.Report(name, message.Warnf("guarantee", "0, so loads use an ordinary transaction and a spool file").
			WithFix("%s, or %s", raise, advice.Value("two_phase", "off").Set()))
	case used >= slots:
		d.Fail(name, fmt.Sprintf("all %d are in use", slots), "finish the stale transactions, or "+raise)
	default:
		d.Pass(name, fmt.Sprintf("%d of %d in use", used, slots))
	}
	return nil
}

// diagnoseConnectionLimit reports a role or database that allows only one connection. Superusers
// are exempt from both limits.
func diagnoseConnectionLimit(ctx context.Context, c *client, d *stage.Diagnosis) error {
	limited, err := c.lookup(ctx, `SELECT CASE WHEN rolconnlimit = 1 THEN 'role ' || quote_ident(rolname) ELSE 'database ' || quote_ident(datname) END
		FROM pg_roles, pg_database
		WHERE rolname = session_user AND datname = current_database() AND NOT rolsuper AND 1 IN (rolconnlimit, datconnlimit)`)
	if err != nil || limited.Empty() {
		return err
	}

	const name, fix = "connection limit", "raise its CONNECTION LIMIT to 5 or more"
	problem := limited.Value() + " allows only one connection"

	// These loads make requests while their transaction is open.
	needsSecond := c.root || c.member || c.Changes
	if needsSecond {
		d.Fail(name, problem+", and a run needs at least two", fix)
	} else {
		d.Warn(name, problem+", and a run may need more", fix)
	}
	return nil
}

// diagnoseTransactions lists the database's prepared transactions. It warns about old ones, and
// about those of clinkctl that this role may not finish.
func diagnoseTransactions(ctx context.Context, lookup lookupFunc, d *stage.Diagnosis) error {
	type preparedTransaction struct {
		GID, Owner string
		Seconds    int64
		MayFinish  bool
	}
	rows, err := dbconn.Collect[preparedTransaction](lookup(ctx, `SELECT gid, owner, extract(epoch FROM now() - prepared)::bigint AS seconds,
			owner = current_user OR current_setting('is_superuser')::bool AS may_finish
		FROM pg_prepared_xacts WHERE database = current_database() ORDER BY prepared`))

	for _, row := range rows {
		const name = "prepared transaction"
		age := time.Duration(row.Seconds) * time.Second
		ours := transactionPattern.MatchString(row.GID)
		detail := fmt.Sprintf("%q of user %s, age %s", row.GID, row.Owner, age)

		switch {
		case ours && (!row.MayFinish || age > staleTransaction):
			d.Warn(name, detail, "if its run has stopped, rerun that job as "+row.Owner)
		case age > staleTransaction:
			d.Warn(name, detail+", holds locks and blocks vacuum", "have its owner commit it or roll it back")
		default:
			d.Pass(name, detail)
		}
	}
	return err
}

// diagnoseTables resolves the table's name into s.relation. It checks that the table, the
// bookkeeping tables and the schema exist or can be created, and that the role has the privileges
// for its mode. Findings go to d; an error means that a check could not be made.
func (s *sink) diagnoseTables(ctx context.Context, d *stage.Diagnosis) (err error) {
	s.relation, err = s.resolve(ctx, s.lookup)
	if err != nil {
		return err
	}

	// If CREATE on the schema is needed only for the bookkeeping tables, an administrator can
	// create them instead of granting it.
	isRootOfExistingTables := s.root && !s.CreateTable
	createsOnlyBookkeeping := s.exists || isRootOfExistingTables

	type privilege struct {
		Found, Granted bool
		Role           string
	}

	// require reports whether an object exists, and adds a check to d for each privilege. lookup is
	// the SQL function that finds the object. Failed queries are collected in err.
	require := func(kind, lookup, object string, privileges ...string) bool {
		for _, p := range privileges {
			has := kind
			if object == s.name && p == "INSERT" {
				has = "any_column" // diagnoseColumnGrants checks the individual columns
			}
			access, failed := dbconn.CollectOne[privilege](s.lookup(ctx, "SELECT "+lookup+"(arg1) IS NOT NULL AS found, "+
				"has_"+has+"_privilege("+lookup+"(arg1), arg2) AS granted, quote_ident(current_user) AS role", object, p))
			err = errors.Join(err, failed)
			if failed != nil || !access.Found {
				return false
			}

			if access.Granted {
				d.Pass(p+" on "+object, "")
			} else if kind == "SCHEMA" && createsOnlyBookkeeping {
				d.Fail(p+" on "+object, "permission denied", "grant it, or have an administrator run: "+s.setupSQL(access.Role))
			} else {
				d.Report(p+" on "+object, needsGrant(fmt.Sprintf("GRANT %s ON %s %s TO %s", p, kind, object, access.Role)))
			}
		}
		return true
	}
	table := func(name string, privileges ...string) bool {
		return require("TABLE", "to_regclass", name, privileges...)
	}

	byMode := map[string][]string{"replace": {"DELETE"}, "upsert": {"SELECT", "UPDATE", "DELETE"}}
	if s.ReplaceWhere != "" {
		byMode["replace"] = append(byMode["replace"], "SELECT")
	}
	if !s.root {
		hasTable := table(s.name, append(byMode[s.Mode], "INSERT")...)
		if !hasTable && !s.CreateTable {
			d.Report("table", message.Failf("missing_table", "%s does not exist", s.name).
				WithFix("create it, or use %s", advice.Flags("--create-table")))
		}
	}

	hasMetadata := table(s.schema+".clinkctl_metadata", "SELECT", "INSERT", "UPDATE")
	hasCommits := table(s.schema+".clinkctl_commits", "SELECT", "INSERT", "UPDATE")
	if hasCommits != hasMetadata {
		d.Fail("receipts", "only one of clinkctl_metadata and clinkctl_commits exists",
			"restore the other, or drop both to forget all committed keys")
	}

	createsTable := !s.root && !s.exists && s.CreateTable
	if !hasMetadata || createsTable {
		hasSchema := require("SCHEMA", "to_regnamespace", s.schema, "CREATE")
		willCreateSchema := !hasSchema && s.CreateTable && mayCreateSchema(ctx, s.lookup)
		if !hasSchema && !willCreateSchema {
			role, failed := s.lookup(ctx, selectRole)
			if failed != nil {
				return errors.Join(err, failed)
			}
			d.Fail("schema", s.schema+" does not exist", schemaSQL(s.schema, role.Value()))
		}
	}

	risk, failed := s.publicationRisk(ctx, s.lookup)
	if risk != "" && hasMetadata {
		d.Pass("logical replication", risk+"; "+s.subscriberAdvice(ctx, s.lookup))
	} else if risk != "" {
		d.Warn("logical replication", risk, s.subscriberAdvice(ctx, s.lookup))
	}
	return errors.Join(err, failed)
}

// diagnoseColumnGrants reports the loaded columns that lack the INSERT privilege, for a role that
// may insert only into some columns.
func (s *sink) diagnoseColumnGrants(ctx context.Context, schema *columnar.Schema, d *stage.Diagnosis) error {
	matched, err := s.match(ctx, s.lookup, schema.Columns)
	if err != nil {
		return err
	}

	type denial struct{ Name, Role string }
	denied, err := dbconn.Collect[denial](s.lookup(ctx, `SELECT attname AS name, quote_ident(current_user) AS role FROM pg_attribute
		WHERE attrelid = arg1::regclass AND has_any_column_privilege(attrelid, 'INSERT') AND NOT has_column_privilege(attrelid, attnum, 'INSERT')
		ORDER BY attnum`, s.name))
	for _, row := range denied {
		if slices.ContainsFunc(matched, func(c column) bool { return c.name == row.Name && !c.generated }) {
			name := dbconn.QuotePostgres(row.Name)
			d.Report("INSERT on column "+name, needsGrant(fmt.Sprintf("GRANT INSERT (%s) ON TABLE %s TO %s", name, s.name, row.Role)))
		}
	}
	return err
}

// needsGrant returns the failure of a check that a GRANT statement fixes.
func needsGrant(statement string) message.Message {
	return message.Failf(cause.Privilege.Code(), "permission denied").WithFix("%s", advice.Statement(cause.Privilege, statement))
}
