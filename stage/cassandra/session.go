package cassandra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

const requestTimeout = 30 * time.Second

// store implements upsert.Store.
type store struct {
	settings
	session            *gocql.Session
	keyspace, bareName string
	name, metadata     string // qualified and quoted
	unsynced           bool   // the only replica acknowledges writes before they are on disk
}

func connect(ctx context.Context, at stage.Place) (*store, error) {
	s := &store{settings: defaults}
	_, s.settings.Table = upsert.CutTable(at.To)
	e, direct, err := parseURL(cmp.Or(at.URL, at.To))
	if err == nil {
		s.keyspace, s.bareName, err = splitName(e.Database, s.settings.Table)
	}
	if err = errors.Join(err, options.Read(backendName, allOptions, options.Join(at.Reach, at.Shape), &s.settings)); err != nil {
		return nil, stage.Refuse(err)
	}
	s.name, s.metadata = quoteName(s.keyspace)+"."+quoteName(s.bareName), quoteName(s.keyspace)+"."+metadataTable
	cluster, err := configure(e, direct)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	if s.session, err = createSession(ctx, cluster); err != nil {
		return nil, err
	}
	// With an unknown datacenter, the driver would spread LOCAL_QUORUM requests over all of them.
	name := e.Params.Get("datacenter")
	if name != "" && !slices.ContainsFunc(s.session.GetHosts(), func(h *gocql.HostInfo) bool { return h.DataCenter() == name }) {
		return nil, errors.Join(stage.Refuse(fmt.Errorf("no node is in the datacenter %q; use a name from nodetool status", name)), s.Close())
	}
	return s, nil
}

func configure(e dbconn.Endpoint, direct bool) (*gocql.ClusterConfig, error) {
	c := gocql.NewCluster(e.Hosts...)
	c.ProtoVersion = 4
	c.NumConns = 1
	c.SerialConsistency = gocql.Serial
	c.Timeout = requestTimeout
	c.ConnectTimeout = requestTimeout
	c.ReconnectInterval = time.Second
	c.Metadata.CacheMode = gocql.KeyspaceOnly
	if e.User != "" {
		c.Authenticator = gocql.PasswordAuthenticator{Username: e.User, Password: e.Password}
	}
	policy := gocql.RoundRobinHostPolicy()
	if name := e.Params.Get("datacenter"); name != "" {
		c.Consistency, policy = gocql.LocalQuorum, gocql.DCAwareRoundRobinPolicy(name)
	}
	if direct {
		c.Dialer, c.DisableInitialHostLookup = fixedDialer(e.Hosts[0]), true
		c.Metadata.CacheMode = gocql.Disabled
	} else {
		c.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(policy, gocql.ShuffleReplicas())
	}
	secure, err := e.TLS()
	if secure != nil {
		c.SslOpts = &gocql.SslOptions{Config: secure}
		if direct {
			secure.ServerName, _, err = net.SplitHostPort(e.Hosts[0])
		}
	}
	return c, err
}

// fixedDialer ignores the addresses that the nodes advertise.
type fixedDialer string

func (d fixedDialer) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return (&net.Dialer{Timeout: requestTimeout}).DialContext(ctx, network, string(d))
}

// createSession makes the driver's handshake, which takes no context, interruptible.
func createSession(ctx context.Context, cluster *gocql.ClusterConfig) (*gocql.Session, error) {
	var session *gocql.Session
	done := make(chan error)
	go func() {
		var err error
		session, err = cluster.CreateSession()
		select {
		case done <- err:
		case <-ctx.Done():
			if err == nil {
				session.Close()
			}
		}
	}()
	select {
	case err := <-done:
		return session, connectionError(err)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// connectionError goes by the text, because the driver does not wrap a handshake's errors.
func connectionError(err error) error {
	switch text := fmt.Sprint(err); {
	case strings.Contains(text, "authentication required"), strings.Contains(strings.ToLower(text), "password"):
		return stage.Refuse(cause.Authentication.Mark(fmt.Errorf("authentication failed (%w); use cassandra://USER@HOST/KEYSPACE and set CASSANDRA_PASSWORD", err)))
	case strings.Contains(text, "x509:"):
		return stage.Refuse(fmt.Errorf("%w; check the ssl-ca and ssl-mode parameters", err))
	case errors.Is(err, gocql.ErrNoConnectionsStarted):
		return fmt.Errorf("%w; if the addresses that the nodes advertise are unreachable, add ?direct=true to the URL", err)
	}
	return err
}

func (s *store) Close() error {
	s.session.Close()
	return nil
}

func hasCode(err error, codes ...int) bool {
	e, ok := errors.AsType[gocql.RequestError](err)
	return ok && slices.Contains(codes, e.Code())
}

func transient(err error) bool {
	return !hasCode(err, gocql.ErrCodeSyntax, gocql.ErrCodeUnauthorized, gocql.ErrCodeInvalid, gocql.ErrCodeConfig, gocql.ErrCodeAlreadyExists)
}

// request retries an idempotent request, and marks an error that a retry cannot fix.
func request(ctx context.Context, send func() error) error {
	err := send()
	if err != nil && transient(err) {
		policy := retry.Policy{Backoff: retry.Exponential(50*time.Millisecond, time.Second), Timeout: requestTimeout, Retryable: transient}
		err = policy.Do(ctx, send)
	}
	if hasCode(err, gocql.ErrCodeUnauthorized) {
		err = cause.Privilege.Mark(err)
	}
	if err != nil && !transient(err) {
		return stage.Refuse(err)
	}
	return err
}

func (s *store) exec(ctx context.Context, statement string) error {
	return request(ctx, func() error { return s.session.Query(statement).ExecContext(ctx) })
}

// raw is a value in the encoding of the native protocol, or nil for NULL.
type raw []byte

func (r raw) MarshalCQL(gocql.TypeInfo) ([]byte, error) { return r, nil }

func (r *raw) UnmarshalCQL(_ gocql.TypeInfo, data []byte) error {
	*r = slices.Clone(data)
	return nil
}

// resultPage is one page of a query's rows.
type resultPage struct {
	columns []gocql.ColumnInfo
	rows    [][][]byte
	next    []byte // the position of the next page; empty at the end
}

// page returns the page at a position, which is nil for the first.
func page(ctx context.Context, q *gocql.Query, position []byte) (p resultPage, err error) {
	err = request(ctx, func() error {
		it := q.PageState(position).IterContext(ctx)
		p = resultPage{columns: it.Columns(), next: it.PageState()}
		for {
			row, targets := make([][]byte, len(it.Columns())), make([]any, len(it.Columns()))
			for i := range row {
				targets[i] = (*raw)(&row[i])
			}
			if !it.Scan(targets...) {
				return it.Close()
			}
			p.rows = append(p.rows, row)
		}
	})
	return p, err
}

// visitRows calls visit with each row of a query, in the encoding of raw.
func visitRows(ctx context.Context, q *gocql.Query, visit func(row [][]byte) error) error {
	var position []byte
	for {
		p, err := page(ctx, q, position)
		for i := 0; err == nil && i < len(p.rows); i++ {
			err = visit(p.rows[i])
		}
		if position = p.next; err != nil || len(position) == 0 {
			return err
		}
	}
}

func allRows(ctx context.Context, q *gocql.Query) (rows [][][]byte, err error) {
	err = visitRows(ctx, q, func(row [][]byte) error {
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// readResult returns a query's rows for dbconn.Collect. Only text columns are text: the others have
// the encoding of raw, so their fields must be strings.
func readResult(ctx context.Context, q *gocql.Query) (result dbconn.Result, _ error) {
	var position []byte
	for {
		p, err := page(ctx, q, position)
		if err != nil {
			return dbconn.Result{}, err
		}
		if result.Columns == nil {
			for _, column := range p.columns {
				result.Columns = append(result.Columns, column.Name)
			}
		}
		for _, row := range p.rows {
			values := make([]string, len(row))
			for i, value := range row {
				values[i] = string(value)
			}
			result.Rows = append(result.Rows, values)
		}
		if position = p.next; len(position) == 0 {
			return result, nil
		}
	}
}

// system queries a table that is local to each node.
func (s *store) system(ctx context.Context, statement string, args ...any) (dbconn.Result, error) {
	return readResult(ctx, s.session.Query(statement, args...).Consistency(gocql.One))
}
