package outcome

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

// More people can read a journal, a progress file or an event log than the source, so these never
// quote a row. The error that the command prints does.

// InvalidData is stored in place of a reason that may quote a row.
const InvalidData = string(cause.InvalidData)

// serverRejection matches stage.ErrRejected and the server's message, which may quote a row. It reads
// text because that is all that a cluster's results, or a wrapper that formats its cause with %v, keep.
var serverRejection = regexp.MustCompile(`(` + regexp.QuoteMeta(stage.ErrRejected.Error()) + `): .*`)

// WithoutValues returns the text of err without the values of rows. It keeps the texts that
// StartsOverAfter looks for.
func WithoutValues(err error) string {
	if err == nil {
		return ""
	}
	text, found := err.Error(), dataErrors(err)
	isRead := errors.Is(err, ErrPartialRead) || errors.As(err, new(keyranges.ReadError))
	if len(found) == 0 && isRead && errors.Is(err, stage.ErrRefused) {
		return withCauses(strings.TrimSuffix("the database rejected the query: "+string(ReasonOf(err)), ": "), err) // as with a failed cast, which it quotes
	}
	for _, data := range found {
		if !strings.Contains(err.Error(), data.Error()) { // its location was added after it was wrapped
			return withCauses(summaryOf(data), err)
		}
		text = strings.ReplaceAll(text, data.Error(), summaryOf(data))
	}
	return continuation.ReplaceAllString(serverRejection.ReplaceAllString(text, "$1"), ": ")
}

// continuation matches the end of a line that only introduces the next, as in a driver's connection errors.
var continuation = regexp.MustCompile(`:\n[\t ]+`)

func withCauses(text string, err error) string {
	for _, cause := range []error{ErrPartialRead, publish.ErrSlotLost} {
		if errors.Is(err, cause) {
			text += "; " + cause.Error()
		}
	}
	return text
}

// dataErrors returns the data errors in an error's tree.
func dataErrors(err error) (found []*format.DataError) {
	switch err := err.(type) {
	case *format.DataError:
		return []*format.DataError{err}
	case *stage.RowError: // any sink may quote its server
		row := *err.Err
		row.Summary = cmp.Or(row.Summary, InvalidData)
		return []*format.DataError{&row}
	case interface{ Unwrap() error }:
		return dataErrors(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			found = append(found, dataErrors(inner)...)
		}
	}
	return found
}

// summaryOf returns the location of a data error. A reason can quote a row or a server's message too,
// so it is kept only if it concerns the whole export, and only as its summary, if it has one.
func summaryOf(e *format.DataError) string {
	summary := *e
	summary.Value = ""
	summary.Reason = advice.Plain(InvalidData)
	summary.Advice = advice.Text{}
	if e.File == "" && e.Column == "" && e.Value == "" && e.Offset == format.Unplaced {
		summary.Reason = advice.Plain(e.Summary).Or(e.Reason)
	}
	if start, _, isReply := strings.Cut(summary.Reason.String(), stage.ErrRejected.Error()); isReply {
		summary.Reason = advice.Plain(start + stage.ErrRejected.Error())
	}
	return summary.Error()
}

// TableReason is the Reason of an error of one table, without the table's name.
func TableReason(err error) string {
	reason := string(cmp.Or(ReasonOf(err), cause.Unexportable))
	if e, ok := errors.AsType[*tablename.Error](err); ok {
		reason = strings.Replace(reason, "table "+e.Table+": ", "", 1)
	}
	return reason
}

// WithoutValues returns r with an Error that quotes no row, for storing it.
func (r Result) WithoutValues() Result {
	switch {
	case r.err != nil:
		r.Error = WithoutValues(r.err)
	case r.Code == BadData: // a cluster's result has only the text
		r.Error = InvalidData
	default:
		r.Error = serverRejection.ReplaceAllString(r.Error, "$1")
	}
	return r
}
