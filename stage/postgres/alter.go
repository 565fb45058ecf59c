package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// maxVarchar is the highest length that a varchar can declare.
const maxVarchar = 10 << 20

// tables implements stage.Tables, which reads and changes columns without an open sink.
type tables struct{ *backend }

var _ sqlsink.MirrorTables = tables{}

// Describe returns the columns of a table, or nil if the table does not exist.
func (b tables) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	d, err := b.Definition(ctx, at)
	return d.Columns, err
}

// Definition implements features.Redefiner. It returns a table's columns, with what is needed to
// compare them with the source's. If the table does not exist, only Key is set.
func (b tables) Definition(ctx context.Context, at stage.Place) (d features.Definition, err error) {
	c, err := b.newClient(at)
	if err != nil {
		return d, err
	}
	defer c.close()

	d.Key = c.CreatedKey()
	r, err := c.resolve(ctx, c.lookup)
	if err != nil || !r.exists {
		return d, dbconn.Refuse(err)
	}

	columns, err := r.columns(ctx, c.lookup)
	t := r.alterable(columns)
	return features.Definition{
		Columns:       alter.Public(t.Columns),
		Inferred:      t.Inferred,
		Created:       r.created,
		Key:           c.CreatedKey(),
		NotNull:       c.NotNull,
		CaseSensitive: true,
		Fit:           func(i int, wanted columnar.Column) features.Fit { return columns[i].fit(wanted) },
	}, dbconn.Refuse(err)
}

// Alter adds, widens and relaxes columns in one transaction, and returns the statements that do so.
// With dryRun, it only returns the statements.
func (b tables) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, dryRun bool) ([]string, error) {
	return b.alterTable(ctx, at, dryRun, func(ctx context.Context, conn *pgconn.PgConn, r relation) ([]string, error) {
		return r.alterSQL(ctx, conn, changes)
	})
}

// alterTable is applyPlan for one table, whose statements come from build.
func (b tables) alterTable(
	ctx context.Context, at stage.Place, dryRun bool, build func(context.Context, *pgconn.PgConn, relation) ([]string, error),
) (statements []string, err error) {
	c, err := b.newClient(at)
	if err != nil {
		return nil, err
	}

	var r relation
	addresses := map[string]string{}
	plan := func(ctx context.Context, conn *pgconn.PgConn) (_, statements []string, err error) {
		if r, err = c.resolve(ctx, lookupOn(conn)); err == nil {
			addresses[r.name] = at.To
			statements, err = build(ctx, conn, r)
		}
		return []string{r.name}, statements, err
	}

	_, statements, err = c.applyPlan(ctx, dryRun, addresses, plan)
	if errors.Is(err, stage.ErrBusy) {
		err = advice.Errorf("alter table %s: %w%s; %s", r.name, err, c.lockHolders(ctx, r, ""), upsert.LockAdvice(backendName))
	}

	if err = errors.Join(dbconn.Refuse(err), c.close()); err != nil {
		return nil, err
	}
	return statements, nil
}

// alterPlan returns the tables that still need changes, and the statements that make them.
type alterPlan func(context.Context, *pgconn.PgConn) (names, statements []string, err error)

// applyPlan makes a plan's changes in one transaction, unless dryRun is set, and retries while a
// table is busy. It returns the plan's tables and statements.
//
// The plan must fill addresses, which maps each table's name to its destination URL (Place.To), so
// that an error can be attributed to its table.
func (c *client) applyPlan(ctx context.Context, dryRun bool, addresses map[string]string, plan alterPlan) (names, statements []string, err error) {
	err = alter.LockPolicy(ctx, c.lockTimeout).Do(ctx, func() error {
		// Plan without a lock first. If another run has made the same changes and is now loading
		// the table, there is no need to wait for that run.
		err := c.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
			names, statements, err = plan(ctx, conn)
			return err
		})
		if err != nil || dryRun || statements == nil {
			return err
		}

		made, err := c.alterTables(ctx, names, addresses, plan)
		if err != nil {
			return tablename.Attribute(explainAlter(strings.Join(names, ", "), err, statements), err)
		}
		statements = made
		return nil
	})
	return names, statements, err
}

// explainAlter translates the error of the statements that alter a table. A lock conflict becomes
// stage.ErrBusy, which is retried. Permanent errors get advice that includes the statements.
func explainAlter(table string, err error, statements []string) error {
	switch state := sqlState(err); {
	case state == lockNotAvailable || state == deadlock:
		return stage.ErrBusy
	case state == notSupported || state == dependentObjects || state == datatypeMismatch:
		e, _ := errors.AsType[*pgconn.PgError](err) // its detail names the view, rule, trigger or key
		return alter.InUse(table, fmt.Errorf("%w: %s", err, e.Detail), statements)
	case slices.Contains(misfitIndex, state):
		return alter.Misfit(table, err, statements)

	// The server's message about bad data or a violated constraint may quote a value, so only the
	// code is reported.
	case strings.HasPrefix(state, "22") || strings.HasPrefix(state, "23"):
		return alter.Denied(table, fmt.Errorf("its rows do not allow that (SQLSTATE %s)", state), statements)
	case dbconn.Permanent(err):
		return alter.Denied(table, err, statements)
	}
	return err
}

// alterTables locks the named tables, then runs, commits and returns the statements that they still
// need.
func (c *client) alterTables(ctx context.Context, names []string, addresses map[string]string, plan alterPlan) ([]string, error) {
	ctx, done := c.pool.awaitTurn(ctx)
	defer done()

	conn, err := c.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer c.release(conn)

	// Other sessions queue behind a pending exclusive lock, so wait only briefly. The caller
	// retries.
	if err := c.begin(ctx, conn); err != nil {
		return nil, err
	}
	if err := dbconn.Exec(ctx, conn, "SET LOCAL lock_timeout = 100; SET LOCAL extra_float_digits = 3"); err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := dbconn.Exec(ctx, conn, "LOCK TABLE "+name); err != nil {
			return nil, tablename.Blame(addresses[name], err)
		}
	}

	// Plan again, because the tables may have changed before they were locked.
	_, statements, err := plan(ctx, conn)
	if err != nil {
		return nil, err
	}

	for _, statement := range statements {
		if err := dbconn.Exec(ctx, conn, statement); err != nil {
			return nil, blameAltered(addresses, statement, err)
		}
	}
	return statements, finish(ctx, conn, "COMMIT", "")
}

// blameAltered attributes the error of a statement to the table that it alters, if any.
func blameAltered(addresses map[string]string, statement string, err error) error {
	for name, to := range addresses {
		if strings.HasPrefix(statement, "ALTER TABLE "+name+" ") {
			return tablename.Blame(to, err)
		}
	}
	return err
}

// alterSQL returns the statements that make the changes which the table does not satisfy yet.
func (r relation) alterSQL(ctx context.Context, conn *pgconn.PgConn, changes []stage.ColumnChange) ([]string, error) {
	if !r.exists {
		return nil, r.missing()
	}
	columns, err := r.columns(ctx, lookupOn(conn))
	if err != nil {
		return nil, err
	}

	t := r.alterable(columns)
	var comments []string
	t.Add = func(to stage.ColumnChange) (string, error) {
		if to.Native == features.InferredOrigin {
			comments = append(comments, r.markInferred(to.Name))
		}
		return addColumn(to)
	}

	clauses, err := t.Clauses(changes)
	if err != nil {
		return nil, err
	}
	return append(alter.Statement(r.name, clauses), comments...), nil
}

// markInferred returns the statement that records that a column's type was inferred.
func (r relation) markInferred(column string) string {
	return "COMMENT ON COLUMN " + r.name + "." + dbconn.QuotePostgres(column) + " IS '" + features.InferredComment + "'"
}

// alterable describes the table to package alter, which decides what has to change.
func (r relation) alterable(columns []column) alter.Table {
	t := alter.Table{Name: r.name, Columns: []stage.TableColumn{}, CaseSensitive: true,
		Widen: func(i int, to stage.ColumnChange) (string, error) { return columns[i].widen(to) },
		Relax: func(i int) (string, error) { return columns[i].relax() }}
	for _, c := range columns {
		t.Columns = append(t.Columns, c.describe())
		if c.inferred {
			t.Inferred = append(t.Inferred, c.name)
		}
	}
	return t
}

// describe converts the column to its backend-neutral description. Type stays zero if columnar has
// no equivalent, as for an array or a numeric without a precision.
func (c column) describe() stage.TableColumn {
	d := stage.TableColumn{Name: c.name, Declared: c.declared, Nullable: !c.notNull,
		Default: c.hasDefault, Key: c.primary, Family: c.family}
	if c.array {
		d.Family += "[]"
	}

	switch kind := kinds[c.base]; {
	case c.array, kind == columnar.Decimal && c.modifier < 0:
	case kind == columnar.Decimal:
		d.Type.Kind = kind
		d.Type.Precision, d.Type.Scale = dbconn.NumericModifier(c.modifier)
	case kind == columnar.String:
		d.Type.Kind = kind
		d.Length = max(0, c.modifier-4) // the modifier includes a 4-byte header
	default:
		d.Type.Kind = kind
	}
	return d
}

// changedType returns the SQL type of a column that is added or widened.
func changedType(to stage.ColumnChange) string {
	if to.Type.Kind == columnar.String && to.Length > 0 && to.Length <= maxVarchar {
		return fmt.Sprintf("varchar(%d)", to.Length)
	}
	return sqlType(to.Type)
}

// addColumn returns the ALTER TABLE clause that adds a column.
func addColumn(to stage.ColumnChange) (string, error) {
	if len(to.Name) > maxName || to.Name == "" || strings.ContainsRune(to.Name, 0) {
		return "", fmt.Errorf("a name has 1 to %d bytes and no NUL; %s", maxName, renameAdvice(to.Name, to.Type))
	}
	return "ADD COLUMN " + dbconn.QuotePostgres(to.Name) + " " + withDefinition(cmp.Or(nativeType(to.Native), changedType(to)), to.Native), nil
}

// widen returns the ALTER TABLE clause that gives the column a wider type. An error says why that
// is unsafe.
func (c column) widen(to stage.ColumnChange) (string, error) {
	name := dbconn.QuotePostgres(c.name)
	clause := "ALTER COLUMN " + name + " TYPE " + changedType(to) + c.collation

	switch {
	case c.domain:
		return "", errors.New("it would lose its domain")
	case c.base == "bpchar":
		return "", errors.New("the padding of its values would change; make it a varchar")
	case c.base == "float4": // a plain cast would turn 0.1 into 0.10000000149011612
		clause += " USING " + name + "::text::double precision"
	}
	return clause, nil
}

// relax returns the ALTER TABLE clause that lets the column hold NULL.
func (c column) relax() (string, error) {
	return "ALTER COLUMN " + dbconn.QuotePostgres(c.name) + " DROP NOT NULL", nil
}
