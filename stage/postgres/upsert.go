package postgres

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// upsertSink is a table in upsert mode. upsert.Sink spools the rows, and applies them in batches
// after the commit decision. The table has the same ID, commit records and receipts as in the other
// modes.
type upsertSink struct {
	*upsert.Sink
	upsertFeatures
}

// upsertFeatures has the methods that upsertSink and mirrorSink share.
type upsertFeatures struct {
	status
	table *sink
}

// status is the part of a sink that reports on its table in any mode.
type status interface {
	stage.Announcer
	stage.Warner
	stage.Droppable
	stage.Populated
	features.Replaceable
	features.NotePruner
}

// openForUpserts wraps the table in an upsertSink, or in a mirrorSink if it receives captured
// changes.
func (s *sink) openForUpserts(ctx context.Context, at stage.Place) (stage.Sink, error) {
	cfg := upsert.Config{Settings: s.Settings, Place: at, Backend: backendName, Prefix: identityPrefix,
		Atomic: true, Watch: 3 * s.env.Heartbeat}
	cfg.CheckedID, _ = hex.DecodeString(s.id) // the server has encoded it
	core, err := upsert.Open(ctx, cfg, store{s}, false)
	if err != nil {
		return nil, err
	}

	if s.Changes {
		return mirrorSink{upsert.NewMirror(core, store{s}), upsertFeatures{s, s}}, nil
	}
	return upsertSink{core, upsertFeatures{s, s}}, nil
}

// Visible lists the artifacts that a run has committed to the table.
func (s upsertSink) Visible(ctx context.Context, run runstate.Token, folders string) ([]string, error) {
	return s.table.Visible(ctx, run, folders)
}

// PublishAll applies a run's rows, and then advances the table's sequences if the job asks for that.
func (s upsertSink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	if err := s.Sink.PublishAll(ctx, handles); err != nil || len(handles) == 0 {
		return err
	}
	return s.table.advanceOwnSequences(ctx, handles[0])
}

// Claim gives a run the exclusive right to upsert into the table. Beyond upsert.Sink.Claim, it
// reports the run as superseded if a newer replace has committed, unless the job lets runs write
// after newer ones.
func (s upsertSink) Claim(ctx context.Context, run, export runstate.Token, owner []byte) error {
	if err := s.Sink.Claim(ctx, run, export, owner); err != nil || s.table.Queues() {
		return err
	}

	t := s.table
	return t.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		found, err := dbconn.Query(ctx, conn, "SELECT FROM pg_class WHERE oid = to_regclass($1)", t.name)
		if err != nil || found.Empty() {
			return err // a missing table is reported when the rows are applied
		}

		// Wait for a replace that began before the claim. A later one fails in checkUnclaimed.
		if err := t.awaitReplaces(ctx, conn); err != nil {
			return fmt.Errorf("lock %s: %w%s", t.name, err, t.blockers(ctx))
		}

		newer, err := dbconn.Query(ctx, conn,
			"SELECT run FROM "+t.commits+" WHERE target = $1 AND run > $2 AND mode LIKE 'replace%' LIMIT 1", t.bareName, export)
		if !newer.Empty() {
			return upsert.Superseded(runstate.Token(newer.Value()))
		}
		return err
	})
}

// checkUnclaimed returns stage.ErrBusy if a run holds the claim to upsert into the table. The rest
// of an interrupted upsert could otherwise be applied on top of this replace.
func (l *load) checkUnclaimed(ctx context.Context) error {
	rows, err := dbconn.Query(ctx, l.conn, "SELECT convert_from(data, 'UTF8') FROM "+l.metadata+" WHERE target = $1 AND name = $2",
		l.bareName, upsert.ClaimRecord)
	if rows.Empty() {
		return err
	}

	run, err := upsert.Holder([]byte(rows.Value()))
	if run != "" {
		return fmt.Errorf("%w: run %s has not finished its upserts into %s; wait for it, or rerun its job", stage.ErrBusy, run, l.name)
	}
	return err
}

// store implements upsert.Store. Its records are the table's rows in clinkctl_metadata.
type store struct{ *sink }

// Get returns a metadata record, or nil if it does not exist.
func (s store) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.Note(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// List returns the names of the metadata records that start with prefix.
func (s store) List(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, s.selectNames(), s.bareName, prefix)
}

// Swap compares and swaps a metadata record, and commits that.
func (s store) Swap(ctx context.Context, swap upsert.Swap) error {
	if swap.Old == nil {
		return s.createNote(ctx, swap.Name, swap.New)
	}
	return s.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error { return s.swap(ctx, conn, swap) })
}

// swap writes a metadata record within conn's transaction. It returns upsert.ErrConflict unless the
// record equals swap.Old, or is absent if that is nil.
func (s store) swap(ctx context.Context, conn *pgconn.PgConn, swap upsert.Swap) error {
	refusals, err := beforeWritingNotes(ctx, conn, s.sink)
	if err != nil {
		return err
	}
	if refusals[0] != nil {
		return refusals[0]
	}

	sql := s.insertNote("NOTHING")
	args := []any{s.bareName, swap.Name, hex.EncodeToString(swap.New)}
	if swap.Old != nil {
		sql = "UPDATE " + s.metadata +
			" SET data = decode($3, 'hex'), updated_at = now() WHERE target = $1 AND name = $2 AND data = decode($4, 'hex') RETURNING name"
		args = append(args, hex.EncodeToString(swap.Old))
	}

	rows, err := dbconn.Query(ctx, conn, sql, args...)
	if err == nil && rows.Empty() {
		return upsert.ErrConflict
	}
	return err
}

// keyColumn is a column of the unique index that an upsert uses.
type keyColumn struct {
	column
	collate string // a COLLATE clause, or ""
	exact   bool   // equal values have one encoding, which is also the server's text
}

// uniqueKey finds a unique index on exactly these columns that ON CONFLICT can use, and returns the
// columns with that index's collations. It refuses a table without such an index.
func (r relation) uniqueKey(ctx context.Context, lookup lookupFunc, columns []column) ([]keyColumn, error) {
	if len(columns) == 0 { // a mirror without a key
		return nil, nil
	}

	type indexColumn struct {
		Name, CollateClause string
		Nondeterministic    bool
	}
	rows, err := dbconn.Collect[indexColumn](lookup(ctx, `SELECT attname AS name, NOT collisdeterministic AS nondeterministic,
			' COLLATE ' || collnamespace::regnamespace || '.' || quote_ident(collname) AS collate_clause
		FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) n JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n]
			LEFT JOIN pg_collation c ON c.oid = indcollation[n]
		WHERE indrelid = arg1::regclass AND indnkeyatts = arg2::int AND indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL
		ORDER BY indexrelid`, r.name, strconv.Itoa(len(columns))))
	if err != nil {
		return nil, err
	}

	// Every selected index has one row for each of its len(columns) columns.
	for index := range slices.Chunk(rows, len(columns)) {
		var key []keyColumn
		for _, c := range columns {
			i := slices.IndexFunc(index, func(part indexColumn) bool { return part.Name == c.name })
			if i < 0 || c.generated {
				continue
			}

			isIntegerOrText := slices.Contains([]string{"int2", "int4", "int8", "text", "varchar"}, c.base)
			exact := isIntegerOrText && !c.array && !index[i].Nondeterministic
			key = append(key, keyColumn{column: c, collate: index[i].CollateClause, exact: exact})
		}
		if len(key) == len(columns) {
			return key, nil
		}
	}

	return nil, stage.Refuse(fmt.Errorf("table %s has no unique index on exactly (%s), without generated columns, a predicate or DEFERRABLE; add a primary key, or correct --primary-key",
		r.name, columnList(columns)))
}

// columnList returns the columns' quoted names, separated by commas.
func columnList(columns []column) string {
	return upsert.Join(columns, ", ", func(_ int, c column) string { return dbconn.QuotePostgres(c.name) })
}
