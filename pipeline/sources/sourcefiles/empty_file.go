package sourcefiles

import (
	"slices"
	"strings"
)

// MaxEmptyBytes is the size above which a file is taken to have records, wherever finding out
// would cost another read.
const MaxEmptyBytes = 1 << 20

// Empty describes an intact file without records.
type Empty struct {
	HasText bool     // it has lines that are not blank, such as a header
	Names   []string // in that header
	// BlankLines means that such lines stand where records would. With a single column, they could be NULLs.
	BlankLines bool
}

// Ignorable reports whether the file is certain to hold no data, given the names of the job's columns.
// A line that has none of them could be a record of a file without a header.
func (e Empty) Ignorable(columns []string) bool {
	singleColumn := len(e.Names) <= 1 && len(columns) <= 1
	if e.BlankLines && singleColumn {
		return false
	}
	return !e.HasText || slices.ContainsFunc(columns, e.has)
}

// Lacks returns the columns that are missing from the file's header, if it has one.
func (e Empty) Lacks(columns []string) []string {
	if !e.HasText {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(columns), e.has)
}

func (e Empty) has(column string) bool {
	return slices.ContainsFunc(e.Names, func(name string) bool {
		return strings.EqualFold(strings.TrimSpace(name), strings.TrimSpace(column))
	})
}
