package plan

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/runstate"
)

// A source column is masked if the select list leaves it out, or uses it only to compute other values.
// Logs have other readers than the source, so no message quotes its values.

// Mask removes the value from the data error in err, unless the plan publishes that value. It changes
// the data error, so that of a rejected record, which stays unmasked, must be copied first.
func (p Plan) Mask(err error) error {
	bad, ok := errors.AsType[*format.DataError](err)
	if !ok || bad.Value == "" || bad.Cause == cause.UndeclaredKey || !p.masks(bad) {
		return err
	}
	unmasked := bad.Error()
	bad.Value, bad.Reason = "", advice.Textf("a masked value %s", bad.Reason)
	if text := err.Error(); strings.Contains(text, unmasked) { // a wrapper has formatted it already
		return maskedError{err, strings.ReplaceAll(text, unmasked, bad.Error())}
	}
	return err
}

// MaskedCopy returns the error of a rejected record as a message may show it.
func (p Plan) MaskedCopy(rejected *format.DataError) *format.DataError {
	shown := *rejected
	_ = p.Mask(&shown) // it returns its argument
	return &shown
}

type maskedError struct {
	error
	text string
}

func (e maskedError) Error() string { return e.text }
func (e maskedError) Unwrap() error { return e.error }

// MayMask reports whether the source may have any column whose values a message must not quote.
func (p Plan) MayMask() bool {
	declared := !p.Infer && len(p.Columns) > 0 // they may have absorbed a select list
	return declared || len(p.Selected) > 0 || !lineage.Parse("", p.Select).PublishesAll()
}

// masks reports whether the value of a data error may be masked. Its column is a source column, a field
// of one, an output column, or unknown.
func (p Plan) masks(bad *format.DataError) bool {
	x := lineage.Parse("", p.Select)
	masksSome := !x.PublishesAll() || len(p.Selected) > 0

	if bad.Unterminated || bad.Cause == cause.FieldTooLong { // the value may run on into other columns
		return p.MayMask()
	}
	if bad.Column == "" {
		return masksSome
	}
	if p.masksConverted(bad.Column) {
		return true
	}
	columns := slices.Concat(p.Columns, p.Selected) // there are none while they are inferred
	holders := slices.DeleteFunc(slices.Clone(columns), func(c runstate.Column) bool {
		return !within(bad.Column, c.Name) && !within(bad.Column, cmp.Or(c.From, c.Name))
	})
	if len(holders) > 0 {
		return slices.ContainsFunc(holders, func(c runstate.Column) bool { return !x.Publishes(c.Name) })
	}
	unread := len(columns) > 0
	mayBeMasked := unread || !x.Publishes(p.Source.ConvertName(bad.Column))
	return mayBeMasked && !x.Names(bad.Column)
}

// within reports whether a path names a column or one of its fields or elements.
func within(path, column string) bool {
	return path == column || strings.HasPrefix(path, column+".") || strings.HasPrefix(path, column+"[")
}

// RecordsExpose reports whether a value of a source column in a commit record would show the readers of
// the job's files what EXCLUDE or REPLACE hides from them.
func (p Plan) RecordsExpose(column string) bool {
	masks := lineage.Masks(p.Select)
	isMasked := sqlparse.Lookup(masks, column) >= 0 || sqlparse.Lookup(masks, p.Source.ConvertName(column)) >= 0
	return isMasked && !p.publishes(column) && p.HasRecordsBesideFiles()
}

// HasRecordsBesideFiles reports whether the job writes files to a destination that also has its commit records.
func (p Plan) HasRecordsBesideFiles() bool {
	return slices.ContainsFunc(p.RowSinks(), func(s Sink) bool { return s.Records == nil && s.holdsRecords() })
}

// publishes reports whether the output has the values of a source column.
func (p Plan) publishes(column string) bool {
	declared := p
	declared.Select = ""
	if p.Infer {
		declared.Columns = nil
	}

	name := declared.ExportedName(column)
	return name != "" && lineage.Parse("", p.Select).Publishes(name)
}

// holdsRecords reports whether the commit records are beside the rows. Some backends have their own metadata_to.
func (s Sink) holdsRecords() bool {
	const own = "metadata_to"
	return splitsink.Base(s.Reach).To == "" && s.Reach[own] == nil && s.Shape[own] == nil
}
