package outcome

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// Warn adds warnings or notices to the result.
func (r *Result) Warn(messages ...message.Message) { r.Warnings = slices.Concat(r.Warnings, messages) }

// HasWarning reports whether the result has a warning, as opposed to only notices.
func (r Result) HasWarning() bool {
	return slices.ContainsFunc(r.Warnings, func(m message.Message) bool { return m.Level != message.Notice })
}

// Reports reports whether one of the result's warnings or notices has the given code.
func (r Result) Reports(code message.Code) bool {
	return slices.ContainsFunc(r.Warnings, func(m message.Message) bool { return m.Code == code })
}

// Cause returns the cause of the result's failure, or "" if it has none that is known.
func (r Result) Cause() cause.Cause { return cause.Of(r.Reason) }

// Messages returns the result's warnings and notices, and then any failure.
func (r Result) Messages() []message.Message {
	if r.Error == "" {
		return r.Warnings
	}
	return append(slices.Clip(r.Warnings), r.failure())
}

// FailureCode returns the message code of the result's failure.
func (r Result) FailureCode() message.Code {
	// The result in an alert has its reason in place of its error.
	code := cause.Of(cmp.Or(r.Reason, r.Error)).Code()

	// The reason of these failures can be a text of their own, such as a problem of the job file.
	switch {
	case code == cause.Other && r.Code == Usage:
		return cause.Arguments.Code()
	case code == cause.Other && r.Code == BadData:
		return cause.InvalidData.Code()
	}
	return code
}

// failure returns the result's error as a message.
func (r Result) failure() message.Message {
	m := message.Failf(r.FailureCode(), "%s", r.Error)
	m.Next = r.Next

	for _, e := range tablename.Errors(r.err) {
		if !slices.Contains(m.Tables, e.Table) {
			m.Tables = append(m.Tables, e.Table)
		}
	}
	return m
}
