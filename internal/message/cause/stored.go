package cause

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// These reasons of a format.DataError show that its Value is not simply one of its Column.
const (
	UndeclaredKey Cause = "is an undeclared key"       // it is the name of a JSON key
	FieldTooLong  Cause = "starts a field longer than" // it may be the rest of a line; the limit follows
)

// LostSpelling is the cause of a format.DataError about a value that an inferred type would change.
const LostSpelling Cause = "a value would lose its spelling"

// These causes are completed by a name or a number.
const (
	foreignMirror Cause = "its mirror belongs to job"
	httpStatus    Cause = "the server answered with HTTP status"
	unsetVariable Cause = "the environment variable"
)

// ForeignMirror returns the cause for a table that another job mirrors.
func ForeignMirror(job string) Cause { return foreignMirror + Cause(" "+job) }

// HTTPStatus returns the cause for a server's reply.
func HTTPStatus(status int) Cause { return httpStatus + Cause(" "+strconv.Itoa(status)) }

// With returns the cause followed by a detail, which must quote neither a secret nor a row.
func (c Cause) With(detail string) Cause { return c + Cause(": "+detail) }

// DetailIn returns what With has added to the cause in a stored reason that has no places. It returns ""
// if the reason has another cause.
func (c Cause) DetailIn(reason string) string {
	if detail, ok := strings.CutPrefix(reason, string(c.With(""))); ok {
		return detail
	}
	return ""
}

// beginnings recognizes the causes whose text goes on. Releases before 0.6.0 stored a changed source as
// the whole error.
var beginnings = []struct{ text, cause Cause }{
	{foreignMirror, foreignMirror},
	{httpStatus, httpStatus},
	{unsetVariable, unsetVariable},
	{FieldTooLong, FieldTooLong},
	{"the source has changed", ChangedSource},
}

// replyCode matches the code of a database's reply, which follows its cause.
var replyCode = regexp.MustCompile(` \([^()]*\)$`)

// Of returns the cause in a stored reason, or "" if it has none that this version knows. A reason has
// the form "place: place: cause (code): detail", in which all but the cause is optional.
func Of(reason string) Cause {
	// The places come first and may have any text, as a table's name can.
	for _, part := range slices.Backward(strings.Split(reason, ": ")) {
		if c := Cause(replyCode.ReplaceAllString(part, "")); c.Code() != Other {
			return c
		}
		for _, b := range beginnings {
			if strings.HasPrefix(part, string(b.text)+" ") {
				return b.cause
			}
		}
	}
	return ""
}

// WithoutPlace returns the last part of a stored reason, to be shown for several places at once.
func (c Cause) WithoutPlace() Cause {
	parts := strings.Split(string(c), ": ")
	return Cause(parts[len(parts)-1])
}

// RerunAdvice ends the reason that a journal has for a run whose source cannot be resumed.
const RerunAdvice = rerunAdviceStart + ", so the run was aborted and nothing was published; run the export again"

const rerunAdviceStart = "this source cannot be resumed"

// WithoutRerunAdvice returns a journal's reason for an abort without any RerunAdvice.
func WithoutRerunAdvice(reason string) string {
	before, _, _ := strings.Cut(reason, rerunAdviceStart)
	return strings.TrimRight(before, ";: \n")
}
