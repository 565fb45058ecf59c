// Package health defines a command's verdict, which every channel reports: the summary, JSON, alerts,
// metrics, status and verify.
//
// Code that finds data missing or stale adds a [Finding] to its result, and logs nothing. From there:
//
//  1. export/findings.go collects the findings, with those that the latest commit has recorded.
//  2. attempts/keep_findings.go stores them in the state, deletes those that are repaired, and
//     remembers those that are accepted. The commands status and verify read the same records.
//  3. cli/verdict.go makes the command's one [Verdict] from its failures and the job's open findings.
//     Each channel only formats it.
//
// A new kind of finding needs a scenario in e2e/verdicts, which generates the table in
// docs/operations/monitoring.md.
package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
)

// Kind classifies a Finding. The values are stored, and appear in JSON and metrics.
type Kind string

// The kinds of findings. The first two mean that the command has failed.
const (
	Error          Kind = "error"
	Difference     Kind = "difference"
	PostponedTable Kind = "postponed_table"
	UnfinishedCopy Kind = "unfinished_copy"
	MissedRows     Kind = "missed_rows"
	LostExport     Kind = "lost_export"
	MissingFile    Kind = "missing_file"
	FailedFile     Kind = "failed_file"
	UnmovedFile    Kind = "unmoved_file"
	MissingTable   Kind = "missing_table"
	MissingKey     Kind = "missing_key"
	ChangedSource  Kind = "changed_source"
	KeptRows       Kind = "kept_rows"
	StaleRows      Kind = "stale_rows"
	LeftoverColumn Kind = "leftover_column"
	HeldRows       Kind = "held_rows"
	Unverified     Kind = "unverified"
)

// Kinds lists every Kind, the most urgent first.
func Kinds() []Kind {
	return []Kind{Error, Difference, PostponedTable, MissedRows, LostExport, MissingFile, FailedFile, MissingTable, MissingKey,
		ChangedSource, KeptRows, StaleRows, LeftoverColumn, HeldRows, UnmovedFile, UnfinishedCopy, Unverified}
}

// IsFailure reports whether a finding of this kind makes the verdict Failed.
func (k Kind) IsFailure() bool { return k == Error || k == Difference }

// IsPrintedAsError reports whether the command that makes such a finding also has an error, with the details.
func (k Kind) IsPrintedAsError() bool { return k.IsFailure() || k == PostponedTable }

// Finding is something that a command knows to have failed, or to be missing or stale.
type Finding struct {
	Kind  Kind     `json:"kind"`
	Job   string   `json:"job,omitempty"`
	Table string   `json:"table,omitempty"`
	Keys  []string `json:"keys,omitempty"`
	File  string   `json:"file,omitempty"`
	// Variables has the values of the job's own variables, as in a manifest.
	Variables map[string]string `json:"variables,omitempty"`
	Count     int64             `json:"count"` // of rows if they were counted, and otherwise of the tables, keys or files
	// Cause quotes no value of a row, so third parties may see it.
	Cause string `json:"cause"`
	// Remedy has the details, and says how to repair or accept the finding. It may quote a cursor's value.
	Remedy string `json:"remedy,omitempty"`
	// RemedyForAll replaces Remedy where the tables with this cause are reported together. It may be "".
	RemedyForAll string `json:"-"`

	// Evidence identifies what was found. Accepting a finding does not cover one with other evidence.
	Evidence string `json:"-"`
}

// Failure returns the finding for an error. next is the command to suggest, or "".
func Failure(job, cause, next string) Finding {
	f := Finding{Kind: Error, Job: job, Count: 1, Cause: cause}
	if next != "" {
		f.Remedy = "Run `" + next + "`"
	}
	return f
}

// shownKeys limits the keys that Subject names.
const shownKeys = 10

// Subject names the finding's table, keys or file, or returns "".
func (f Finding) Subject() string {
	switch n := len(f.Keys); {
	case f.Table != "":
		return "table " + f.Table
	case f.File != "":
		return "file " + f.File
	case n > shownKeys:
		return fmt.Sprintf("keys %s and %d more", strings.Join(f.Keys[:shownKeys], ", "), n-shownKeys)
	case n > 1:
		return "keys " + strings.Join(f.Keys, ", ")
	case n == 1:
		return "key " + f.Keys[0]
	}
	return ""
}

// Brief returns the subject, any variable values, and the cause.
func (f Finding) Brief() string {
	about := f.Subject()
	for _, name := range slices.Sorted(maps.Keys(f.Variables)) {
		about += " [" + name + "=" + f.Variables[name] + "]"
	}
	return strings.TrimPrefix(strings.TrimSpace(about)+": "+f.Cause, ": ")
}

// KeyList stands in a remedy for the finding's keys, of which some may be repaired before the others.
const KeyList = "{keys}"

// String returns the subject, the cause and the remedy.
func (f Finding) String() string { return strings.TrimSuffix(f.Brief()+". "+f.Remedy, ". ") }

// Message returns the finding as a warning, whose code is its kind.
func (f Finding) Message() message.Message {
	return message.Warnf(message.Code(f.Kind), "%s", f.String()).AboutTables(f.Table)
}

// Repeats reports whether two findings say the same about the same subject.
func (f Finding) Repeats(o Finding) bool {
	return f.Kind == o.Kind && f.Job == o.Job && f.Table == o.Table && f.Subject() == o.Subject() && f.Cause == o.Cause
}
