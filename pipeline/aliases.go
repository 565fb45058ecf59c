package pipeline

import (
	"cmp"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/command/doctor"
	"github.com/clinkctl/clinkctl/pipeline/command/gc"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
	"github.com/clinkctl/clinkctl/pipeline/command/repair"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/runstate"
)

// The types of Engine's arguments and results. Each is documented where it is defined.
type (
	Catalog = process.Catalog
	Process = process.Identity

	Code        = outcome.Code
	Failure     = outcome.Failure
	Result      = outcome.Result
	SinkChanges = outcome.SinkChanges
	SinkRemoved = outcome.SinkRemoved
	StaleTable  = outcome.StaleTable
	Progress    = outcome.Progress
	Share       = outcome.Share
	Snapshot    = outcome.Snapshot

	Entry      = runstore.Entry
	Aside      = runstore.Aside
	AsideNames = runstore.AsideNames

	ResumeOptions   = run.ResumeOptions
	FoundRun        = repair.FoundRun
	LostRun         = repair.LostRun
	PositionReport  = position.Report
	PositionSummary = position.Summary
	Carried         = export.Carried
	Standing        = export.Standing
	InterruptedRun  = export.InterruptedRun
	LookupError     = export.LookupError

	Attempt      = attempts.Attempt
	AttemptQuery = attempts.Query
	Unplanned    = attempts.Unplanned

	Submission   = cluster.Submission
	Coordination = cluster.Coordination
	TaskRef      = cluster.TaskRef

	WaitingSubmission = cluster.Waiting
	WorkerAnswer      = cluster.Answer

	Scope          = history.Scope
	Activity       = history.Activity
	PastExport     = history.Export
	Retention      = retention.Retention
	Export         = retention.Export
	VerifyOptions  = verify.VerifyOptions
	Verification   = verify.Verification
	VerifiedExport = verify.VerifiedExport
	ReplacedExport = verify.ReplacedExport
	ComparedTable  = verify.ComparedTable
	Finding        = verify.Finding
	GCOptions      = gc.GCOptions
	Leftover       = gc.Leftover
	Examined       = doctor.Examined
	Timing         = doctor.Timing

	LoadOptions  = load.Options
	LoadReport   = load.Report
	LoaderStatus = load.Status
	Handover     = load.Handover
)

// The exit codes. Their values are a stable interface.
const (
	Done              = outcome.Done
	Unavailable       = outcome.Unavailable
	Incomplete        = outcome.Incomplete
	NeedsIntervention = outcome.NeedsIntervention
	Locked            = outcome.Locked
	Usage             = outcome.Usage
	BadData           = outcome.BadData
)

// The delivery guarantees of runs with and without an idempotency key.
const (
	LabelKeyed   = sinks.LabelKeyed
	LabelUnkeyed = sinks.LabelUnkeyed
)

// TakeBackRun is the action for an InterruptedRun that is taken back unless it has changed a table.
const TakeBackRun = export.TakeBack

// ErrInterrupted means that a coordinator was stopped or superseded and should be executed again.
var ErrInterrupted = cluster.ErrInterrupted

// ErrDeclined means that a worker lacks something, so another should take the submission or task.
var ErrDeclined = cluster.ErrDeclined

// Worst returns the more severe of two codes.
func Worst(a, b Code) Code { return outcome.Worst(a, b) }

// WorstOf returns the most severe code among results.
func WorstOf(results []Result) Code { return outcome.WorstOf(results) }

// CodeOf returns an error's exit code, which defaults to Unavailable.
func CodeOf(err error) Code { return outcome.CodeOf(err) }

// JobArguments stands for the job's file and flags in a suggested command.
const JobArguments = outcome.JobArguments

// The types for jobs of many tables.
type (
	Inspection     = export.Inspection
	InspectedTable = export.InspectedTable
	GuessedTable   = export.GuessedTable
	ListedTable    = export.ListedTable
	TablePreview   = export.TablePreview
	TablePosition  = position.TablePosition
	TableResult    = outcome.TableResult
	TableProgress  = outcome.TableProgress
)

// The progress of a load or a copy; see Snapshot.
type (
	Overall = outcome.Overall
	Phase   = outcome.Phase
)

// The values of Overall.Phase.
const (
	PhaseCatchingUp = outcome.PhaseCatchingUp
	PhaseComparing  = outcome.PhaseComparing
	PhaseReading    = outcome.PhaseReading
	PhaseLoading    = outcome.PhaseLoading
	PhaseCommitting = outcome.PhaseCommitting
	PhaseDone       = outcome.PhaseDone
)

// TablePositions describes the positions that a commit of many tables has recorded.
func TablePositions(b *runstate.Begun) []TablePosition {
	return position.TablePositions(cmp.Or(plan.HistoryOf(b), &plan.History{}).Tables, "")
}

// The results of ResolveSchema.
type (
	SchemaResolution = schema.Resolution
	SchemaChange     = schema.Change
	SchemaDiff       = schema.Diff
	SchemaDifference = schema.Difference
)
