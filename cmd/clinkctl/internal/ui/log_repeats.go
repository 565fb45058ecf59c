package ui

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
)

const (
	// loggedTables is the number of tables for which one message is logged.
	loggedTables = 3

	// loggedPatterns is the number of different messages that one statement of the code logs, before the
	// rest count as one. A message that names a column differs for every table.
	loggedPatterns = 10
)

// Repeats keeps a log from repeating a message for every table. The first few records pass at once, and
// Flush sums up the others. The zero value is ready, and safe for concurrent use.
type Repeats struct {
	mu       sync.Mutex
	byCause  map[logCause]*repeated
	patterns map[uintptr]int // the number of entries in byCause for each statement
	withheld []*repeated     // those that have omitted a record, in order
}

// logCause identifies the records that say the same about different tables.
type logCause struct {
	statement uintptr // as in slog.Record.PC
	level     slog.Level
	pattern   string
}

// repeated is what has happened to the records of one cause.
type repeated struct {
	logged, omitted []string // their tables

	// logFirst logs the first omitted record, with a prefix for its message.
	logFirst func(prefix string)
}

// Handler returns h without the repeated records.
func (r *Repeats) Handler(h slog.Handler) slog.Handler { return repeatsHandler{Handler: h, repeats: r} }

// Flush logs one record for each cause that has omitted any, and starts counting anew.
func (r *Repeats) Flush() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, c := range r.withheld {
		if len(c.omitted) == 1 {
			c.logFirst("")
			continue
		}
		tables := bycause.TableNames(c.omitted)
		c.logFirst("likewise for " + tables + ", which --verbose logs singly; for example: ")
	}
	r.byCause, r.patterns, r.withheld = nil, nil, nil
}

// admit counts a record about a table, and reports whether to log it now. If not, Flush may call logLater.
func (r *Repeats) admit(record slog.Record, table string, logLater func(prefix string)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := r.entry(logCause{record.PC, record.Level, bycause.Pattern(table, record.Message)})
	if slices.Contains(c.logged, table) {
		return true
	}
	if len(c.logged) < loggedTables {
		c.logged = append(c.logged, table)
		return true
	}

	if c.omitted == nil {
		c.logFirst = logLater
		r.withheld = append(r.withheld, c)
	}
	c.omitted = append(c.omitted, table)
	return false
}

// entry returns the entry of a cause, which it creates if necessary. The caller holds mu.
func (r *Repeats) entry(key logCause) *repeated {
	if r.byCause == nil {
		r.byCause = map[logCause]*repeated{}
		r.patterns = map[uintptr]int{}
	}

	if r.byCause[key] == nil && r.patterns[key.statement] >= loggedPatterns {
		key.pattern = ""
	}
	if r.byCause[key] == nil {
		r.byCause[key] = &repeated{}
		r.patterns[key.statement]++
	}
	return r.byCause[key]
}

type repeatsHandler struct {
	slog.Handler
	repeats *Repeats
	attrs   []slog.Attr // from WithAttrs
}

// Handle implements slog.Handler. Errors always pass.
func (h repeatsHandler) Handle(ctx context.Context, r slog.Record) error {
	table := h.tableOf(ctx, r)
	if table == "" || r.Level >= slog.LevelError {
		return h.Handler.Handle(ctx, r)
	}

	r = r.Clone()
	logLater := func(prefix string) {
		r.Message = prefix + r.Message
		_ = h.Handler.Handle(ctx, r) // slog.Logger ignores this error too
	}
	if !h.repeats.admit(r, table, logLater) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// tableOf returns the name or address of the table that a record is about, or "".
func (h repeatsHandler) tableOf(ctx context.Context, r slog.Record) string {
	values := map[string]string{}
	for _, a := range slices.AppendSeq(slices.Clone(h.attrs), r.Attrs) {
		values[a.Key] = a.Value.String()
	}

	var named string
	if m, _ := message.Logged(ctx); len(m.Tables) == 1 {
		named = m.Tables[0]
	}
	return cmp.Or(values["table"], named, values["destination"], values["source"])
}

// WithAttrs implements slog.Handler.
func (h repeatsHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return repeatsHandler{h.Handler.WithAttrs(attrs), h.repeats, slices.Concat(h.attrs, attrs)}
}
