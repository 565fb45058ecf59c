package mysql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const (
	backendName  = "mysql"
	atomicOption = upsert.AtomicOption // appends a commit's rows in one transaction, for exactly_once
)

// settings are the decoded options of a destination.
type settings struct {
	upsert.Settings
	lockTimeout time.Duration
	timeZone    string
}

// common returns the settings that all connectors built on package upsert share.
func common(s *settings) *upsert.Settings { return &s.Settings }

var (
	defaults   = settings{Settings: upsert.Settings{Mode: "append", BatchRows: 16384, AtomicAppend: true}, lockTimeout: 30 * time.Second}
	ownOptions = []options.Option[settings]{
		{Name: "lock_timeout", Help: "maximum time to wait for a lock that another transaction holds",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.lockTimeout })},
		{Name: "time_zone", Shape: true, Help: "time zone of the session, for times without an offset and for defaults such as CURRENT_TIMESTAMP; default: UTC",
			Read: options.Text(func(s *settings) *string { return &s.timeZone }, checkZone)},
		{Name: atomicOption, Help: "append all rows of a commit in one transaction, which is exactly_once; false appends in batches, at least once; other modes ignore it",
			Read: options.Truth(func(s *settings) *bool { return &s.AtomicAppend })},
		upsert.BatchOption(common),
	}
	allOptions = append(upsert.SQLOptions(common, sqlsink.Modes()...), ownOptions...)

	// placeOptions adds the option that only sqlsink.TableSets sets, never a job.
	placeOptions = append(slices.Clip(allOptions), upsert.NotNullOption(notNullOption, common))
)

// Backend returns the backend for mysql:// and mariadb:// URLs.
func Backend(random io.Reader) stage.Backend {
	random = stage.Locked(random)
	shared := &pools{open: map[poolKey]*pool{}}

	return stage.Backend{
		Name: backendName, Scheme: backendName, Aliases: []string{"mariadb"},
		NoSets:       "a table has no directories",
		Keeps:        "use mode: replace for a table",
		Options:      options.Known(ownOptions, defaults),
		Expand:       expand,
		Columns:      shared.sourceColumns,
		Tables:       tables{shared},
		TableSets:    newTableSets(),
		Namespaces:   stage.NamespaceIsDatabase,
		ParseURL:     upsert.URLParser(dbconn.MySQLServer),
		Diagnose:     shared.diagnose,
		Capabilities: sqlsink.Capabilities,
		Open: func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			return open(ctx, shared, at, create, random)
		},
	}
}

// identifier matches the name of a database or table, bare or in backticks.
const identifier = "([^.`\\x00]+|`(?:[^`\\x00]|``)+`)"

var tableName = regexp.MustCompile(`^(?:` + identifier + `\.)?` + identifier + `$`)

// splitName parses TABLE or DATABASE.TABLE, and returns the names without their backticks.
func splitName(name string) (database, table string, err error) {
	m := tableName.FindStringSubmatch(name)
	if m == nil {
		return "", "", fmt.Errorf("invalid table name %q; write TABLE or DATABASE.TABLE, with backticks around a name that contains a dot", name)
	}

	for i := 1; i < len(m); i++ {
		if strings.HasPrefix(m[i], "`") {
			m[i] = strings.ReplaceAll(m[i][1:len(m[i])-1], "``", "`")
		}
	}

	database, table = m[1], m[2]
	if strings.EqualFold(table, metadataTable) {
		return "", "", fmt.Errorf("the table name %s is reserved; choose another", name)
	}
	return database, table, nil
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// expand implements stage.Backend.Expand. It validates a destination's URL and options without
// connecting. The place that it returns has a redacted URL, whose scheme is mysql:// for MariaDB
// too.
func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	s := defaults
	connection, _ := upsert.CutTable(to)
	redacted, err := dbconn.RedactMySQL(connection)
	if err = errors.Join(err, options.Read(backendName, allOptions, given, &s)); err != nil {
		return stage.Place{}, err
	}

	_, address, _ := strings.Cut(redacted, "://")
	at, err := upsert.Place(to, "mysql://"+address, &s.Settings, allOptions, given)
	if err != nil {
		return at, err
	}

	at.Reach[atomicOption] = s.AtomicAppend
	_, _, err = splitName(s.Table)
	return at, err
}

// open connects to a destination, and returns the kind of sink that its role and mode need. With
// create, it first creates the metadata table and the sink's identity if they are missing.
func open(ctx context.Context, shared *pools, at stage.Place, create bool, random io.Reader) (stage.Sink, error) {
	s, err := connect(ctx, shared, at)
	if err != nil {
		return nil, err
	}

	if create {
		if err := s.setUp(ctx); err != nil {
			return nil, errors.Join(dbconn.Refuse(err), s.Close())
		}
	}

	cfg := upsert.Config{Place: at, Backend: backendName, Prefix: identityPrefix, Random: random}
	opened, err := sqlsink.Open(ctx, cfg, s, create)
	if table, ok := opened.(sqlsink.Table); ok && s.Changes {
		return mirrorSink{upsert.NewMirror(table.Sink, s), table.Status, s}, nil
	}
	return opened, dbconn.Refuse(err)
}

const notDurable = "innodb_flush_log_at_trx_commit is not 1, so a server crash can undo a completed export"

// Warnings returns the warnings about the server, and those that Layout has found for the table.
func (s *store) Warnings() (all []message.Message) {
	if !s.durable && s.role != sqlsink.SetMember { // a table set's root warns once for all tables
		all = append(all, message.Warnf(message.OfDestination, notDurable))
	}
	if s.lostScales != "" {
		all = append(all, message.Warnf("table_definition", "%s", s.lostScales))
	}
	return all
}
