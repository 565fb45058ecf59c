package postgres

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// selectNote returns the lookup of a note's data in hexadecimal. Its arguments are the table's bare
// name and the note's name.
func selectNote(metadata string) string {
	return "SELECT encode(data, 'hex') FROM " + metadata + " WHERE target = arg1 AND name = arg2"
}

// selectNames returns the lookup of the names of a table's notes. Its arguments are the table's bare
// name and a prefix. Names are ASCII, so the index can find them as a range.
func (s *sink) selectNames() string {
	return "SELECT name FROM " + s.metadata + " WHERE target = arg1 AND name >= arg2 AND name < arg2 || chr(127)"
}

// Note returns a note's data, or fs.ErrNotExist.
func (s *sink) Note(ctx context.Context, name string) ([]byte, error) {
	found, err := s.list(ctx, selectNote(s.metadata), s.bareName, name)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return hex.DecodeString(found[0])
}

// MarksWithPrefix lists the table's commit records (marks) whose names start with prefix, in order.
func (s *sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, s.selectNames()+" AND name LIKE arg3 ORDER BY 1", s.bareName, prefix, stage.MarkNote("%"))
}

// Marks lists the names of all of the table's commit records.
func (s *sink) Marks(ctx context.Context) ([]string, error) {
	return s.MarksWithPrefix(ctx, stage.Hidden)
}

// Manifests implements stage.Sink. It lists the manifests among the table's notes.
func (s *sink) Manifests(ctx context.Context) ([]string, error) {
	names, err := s.list(ctx, s.selectNames()+" ORDER BY 1", s.bareName, "")
	return stage.Manifests(names, nil), err
}

// insertNote returns a statement that stores a note. Its parameters are the table's bare name, the
// note's name and the data in hexadecimal. onConflict follows ON CONFLICT DO. The statement returns
// a row only if it has written one.
func (s *sink) insertNote(onConflict string) string {
	return "INSERT INTO " + s.metadata +
		" (target, name, data) VALUES ($1, $2, decode($3, 'hex')) ON CONFLICT (target, name) DO " + onConflict + " RETURNING name"
}

// PutNote creates a note, or returns fs.ErrExist if the name is taken.
func (s *sink) PutNote(ctx context.Context, name string, data []byte) error {
	if err := stage.CheckNote(name); err != nil {
		return err
	}

	err := s.createNote(ctx, name, data)
	if errors.Is(err, upsert.ErrConflict) {
		return fmt.Errorf("%s: %w", name, fs.ErrExist)
	}
	return err
}

// newNote is a note to create.
type newNote struct {
	table *sink
	name  string
	data  []byte
}

// createNote creates a note, or returns upsert.ErrConflict. The notes that the tables of a schema
// create at the same step share a transaction.
func (s *sink) createNote(ctx context.Context, name string, data []byte) error {
	commit := func(ctx context.Context, notes []newNote) (refusals []error, err error) {
		err = s.onConnection(ctx, s.inTransaction(func(ctx context.Context, conn *pgconn.PgConn) (err error) {
			refusals, err = insertNotes(ctx, conn, notes)
			return err
		}))
		return refusals, err
	}

	refusal, err := combine(ctx, s.client, s.metadata, newNote{s, name, data}, batch.Bisect(commit, mayConcernOneTable))
	if err != nil {
		return err
	}
	return refusal
}

// insertNotes creates notes of one schema in conn's transaction. For each, it returns nil,
// upsert.ErrConflict if the name is taken, or stage.ErrElsewhere if its table has another ID now.
func insertNotes(ctx context.Context, conn *pgconn.PgConn, notes []newNote) ([]error, error) {
	var tables []*sink
	for _, note := range notes {
		tables = append(tables, note.table)
	}
	refusals, err := beforeWritingNotes(ctx, conn, tables...)
	if err != nil {
		return nil, err
	}

	// A note counts as taken until the server reports that it has inserted it.
	type noteKey struct{ Target, Name string }
	indexes := map[noteKey]int{}
	var wanted []newNote
	for i, note := range notes {
		if refusals[i] != nil {
			continue
		}
		refusals[i] = upsert.ErrConflict

		key := noteKey{note.table.bareName, note.name}
		if _, repeated := indexes[key]; !repeated {
			indexes[key] = i
			wanted = append(wanted, note)
		}
	}
	if len(wanted) == 0 {
		return refusals, nil
	}

	// All processes insert in one order, so they cannot deadlock.
	results, err := send(ctx, conn, statement{
		sql: "INSERT INTO " + tables[0].metadata + ` (target, name, data) SELECT * FROM unnest($1, $2, $3) ORDER BY 1, 2
			ON CONFLICT (target, name) DO NOTHING RETURNING target, name`,
		arrays: []array{
			textArray(wanted, func(n newNote) string { return n.table.bareName }),
			textArray(wanted, func(n newNote) string { return n.name }),
			bytesArray(wanted, func(n newNote) []byte { return n.data }),
		},
	})
	if err != nil {
		return nil, err
	}

	inserted, err := dbconn.Collect[noteKey](results[0], nil)
	for _, key := range inserted {
		refusals[indexes[key]] = nil
	}
	return refusals, err
}

// beforeWritingNotes readies conn's transaction for writing the notes of some tables of one schema.
// It returns the result of each table's checkID.
func beforeWritingNotes(ctx context.Context, conn *pgconn.PgConn, tables ...*sink) (refusals []error, _ error) {
	// A note stays locked until the transaction ends. If this process stalls, the server should end
	// the session before others who wait for the lock give up.
	idleMillis := min(max(1000, tables[0].lockTimeout.Milliseconds()/2), 60_000)
	limitIdling := statement{sql: fmt.Sprint("SET LOCAL idle_in_transaction_session_timeout = ", idleMillis)}

	var lookups []lookup
	for _, t := range tables {
		lookups = append(lookups, t.lookupOfID())
	}
	ids := joinLookups(lookups)
	results, err := send(ctx, conn, limitIdling, ids.statement)
	if err != nil {
		return nil, err
	}

	for i, found := range ids.split(results[1]) {
		refusals = append(refusals, tables[i].compareID(found))
	}
	return refusals, nil
}
