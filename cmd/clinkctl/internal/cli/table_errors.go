package cli

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// tableErrors is the part of an error that lists the failures of many tables.
type tableErrors struct {
	list   error
	groups [][]error // its entries, by cause
}

// tableErrorsOf returns the zero value unless err, which may be nil, has more than a few tables.
func tableErrorsOf(err error) tableErrors {
	entries, list := tablename.SplitErrors(err)
	if len(entries) <= bycause.Few {
		return tableErrors{}
	}
	return tableErrors{list, bycause.Group(entries, keyOfError)}
}

// keyOfError classifies a table's error by its typed cause. The message counts only where that cause
// is too general to have a remedy.
func keyOfError(err error) (key bycause.Key) {
	for _, e := range tablename.Errors(err) {
		key.Table = e.Table
		switch remedy := remedyOfErrors(e); {
		case remedy.Cause != "":
			key.Kind += string(remedy.Cause)
		case errors.As(e, new(*format.DataError)):
			key.Kind += string(cause.InvalidData)
			key.Text += e.Error()
		default:
			reply, _ := errors.AsType[cause.Reply](e)
			marked, _ := errors.AsType[cause.Cause](e)
			key.Kind += reply.Code + string(marked.General())
			key.Text += e.Error()
		}
	}
	return key
}

func remedyOfErrors(errs ...error) bycause.Remedy {
	var texts []advice.Text
	for _, err := range errs {
		texts = append(texts, advice.Textf("%v", err))
	}
	return bycause.RemedyOf(texts...)
}

// rewrite replaces the list in a message that has the given style. The new list has a paragraph for
// each cause or, with detailed, for each table.
func (t tableErrors) rewrite(message string, style advice.Style, detailed bool) string {
	if t.list == nil {
		return message
	}
	before, after, found := strings.Cut(message, advice.Render(t.list, style))
	if !found {
		return message
	}

	var lines []string
	if before != "" {
		lines = append(lines, strings.TrimSpace(before))
	}
	for _, group := range t.groups {
		if detailed || len(group) == 1 {
			lines = append(lines, listErrors(group, style)...)
		} else {
			lines = append(lines, summarizeErrors(group, style)...)
		}
	}

	isShared := func(group []error) bool { return len(group) > 1 }
	if !detailed && slices.ContainsFunc(t.groups, isShared) {
		lines = append(lines, "--verbose lists each table. As a last resort, leave tables out with --exclude-tables")
	}
	return strings.Join(lines, "\n") + after
}

// listErrors returns each error of one cause, and then any script that fixes them.
func listErrors(group []error, style advice.Style) (lines []string) {
	for _, err := range group {
		lines = append(lines, errorWithCommand(err, style))
	}
	if script := remedyOfErrors(group...).Script(); script != "" {
		lines = append(lines, script)
	}
	return lines
}

// summarizeErrors returns the paragraph of one cause: the tables, the remedy for all, and an example.
func summarizeErrors(group []error, style advice.Style) []string {
	remedy := remedyOfErrors(group...)
	reply, _ := errors.AsType[cause.Reply](group[0])
	tables := bycause.Tables(group, func(err error) string { return tablename.Errors(err)[0].Table })
	lines := []string{strings.TrimSpace(tables + ": " + string(cmp.Or(remedy.Cause, reply.Cause)))}

	if fix := remedy.Advice(style); fix != "" {
		lines = append(lines, "  To fix them all, "+fix)
	} else if reply.Cause == cause.Privilege {
		lines = append(lines, "  To fix them all, grant the privileges that clinkctl doctor names")
	}
	return append(lines, "  For example, "+errorWithCommand(group[0], style))
}

// errorWithCommand returns an error's message, with its suggested command if it has one.
func errorWithCommand(err error, style advice.Style) string {
	text := advice.Render(err, style)
	if f, ok := errors.AsType[*outcome.Failure](err); ok && !strings.Contains(text, f.Next.String()) {
		text += ": `" + f.Next.String() + "`"
	}
	return text
}

// flags returns the flags that each remove a cause from several tables.
func (t tableErrors) flags(asFlags advice.Style) (flags []string) {
	for _, group := range t.groups {
		if s := remedyOfErrors(group[0]).Setting; s != nil && len(group) > 1 {
			flags = append(flags, cmp.Or(asFlags(*s), s.String()))
		}
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}
