package mysql

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// truncations has the remedy for each warning with which the server returns less than was asked for.
var truncations = map[string]string{
	"1260": "raise the server's group_concat_max_len",
	"1301": "raise the server's max_allowed_packet",
	"1931": "raise the server's max_recursive_iterations, or remove LIMIT ROWS EXAMINED",
}

// mayTruncate matches the parts of a query whose results the server limits with only a warning.
var mayTruncate = regexp.MustCompile(`(?i)\b(group_concat|json_(array|object)agg|recursive|rows\s+examined)\b`)

// pending holds warnings until they are reported. It drops repetitions.
type pending struct {
	mu       sync.Mutex
	all      []message.Message
	reported int // how many of them have been reported
}

func (p *pending) add(warnings ...message.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range warnings {
		if !slices.ContainsFunc(p.all, w.Repeats) {
			p.all = append(p.all, w)
		}
	}
}

// Warnings implements sqldb.Warner. It returns the warnings that it has not returned before.
func (db *database) Warnings(context.Context) []message.Message {
	p := &db.pending
	p.mu.Lock()
	defer p.mu.Unlock()

	unreported := slices.Clone(p.all[p.reported:])
	p.reported = len(p.all)
	return unreported
}

// Review implements features.SourceReviewer. It warns if a job that exports all columns leaves out
// invisible ones.
func (db *database) Review() []stage.Check {
	if !db.wanted.All || len(db.omitted) == 0 {
		return nil
	}

	fix := "list the columns that you want with --columns"
	if db.wanted.Key {
		fix += "; a mirror gets all of them with --on-schema-change add"
	}
	detail := "the table's invisible columns are not exported: " + strings.Join(db.omitted, ", ")
	return []stage.Check{sqldb.Warning("invisible columns", detail, fix)}
}

// Query runs a query with a small result. Unlike Conn.Query, it fails if the server warns that the
// result is incomplete, since an incremental job could otherwise conclude that there are no new
// rows.
func (db *database) Query(ctx context.Context, query string, args ...string) (dbconn.Result, error) {
	rows, err := db.Conn.Query(ctx, query, args...)
	if err == nil {
		_, err = db.checkComplete(ctx)
	}
	return rows, err
}

// errIncomplete starts the error for a result that the server has truncated.
var errIncomplete = errors.New("the server returned an incomplete result")

// warning is a row of SHOW WARNINGS.
type warning struct{ Code, Message string }

// checkComplete fails if the result of the previous statement is incomplete, and returns its warnings.
func (db *database) checkComplete(ctx context.Context) ([]warning, error) {
	warnings, err := dbconn.CollectSubset[warning](db.Unprepared(ctx, "SHOW WARNINGS"))
	for _, w := range warnings {
		if remedy, truncated := truncations[w.Code]; truncated {
			return nil, sqldb.Refusef("%w: %s (warning %s); %s", errIncomplete, w.Message, w.Code, remedy)
		}
	}
	return warnings, err
}

// serverWarnings fails if the result of the previous statement is incomplete. Otherwise it
// describes the first warning of each kind.
func (db *database) serverWarnings(ctx context.Context, query string) (texts []message.Message, err error) {
	warnings, err := db.checkComplete(ctx)
	hadNone := len(warnings) == 0 && db.keepsWarnings
	if err != nil || hadNone {
		return nil, err
	}

	var codes []string
	for _, w := range warnings {
		if !slices.Contains(codes, w.Code) {
			codes = append(codes, w.Code)
			texts = append(texts, message.Warnf("query_warning",
				"the source's server reported warning %s: %s; check that the query returns what you expect", w.Code, w.Message))
		}
	}

	if !mayTruncate.MatchString(query) {
		return texts, nil
	}

	// The server keeps a limited number of warnings, so one about a truncation may be missing.
	count, err := db.Unprepared(ctx, "SHOW COUNT(*) WARNINGS")
	if err != nil || count.Empty() {
		return texts, err
	}
	if total, _ := strconv.Atoi(count.Value()); total > len(warnings) {
		return texts, sqldb.Refusef("the query caused %d warnings, and the server keeps only %d (max_error_count), so another may say that the result is incomplete; "+
			"change the query so that it does not cause them", total, len(warnings))
	}
	return texts, nil
}
