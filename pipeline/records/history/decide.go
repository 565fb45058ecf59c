package history

import "github.com/clinkctl/clinkctl/pipeline/plan"

// State is what a destination still has of a committed run.
type State int

// The states. Without evidence of another, a run counts as Present.
const (
	// Present means that the destination has the run.
	Present State = iota
	// Consumed means that the run's manifest or files are gone, although the record of its commit is not.
	Consumed
	// Unrecorded means that no destination has the commit record, so only a journal knows the run.
	Unrecorded
	// UnrecordedWithRows means that the commit record is gone but the rows may remain: the
	// destination is an appended table that has a new ID and is not empty.
	UnrecordedWithRows
	// Restored means that the destination lacks a run that another destination shows as ended.
	Restored
	// Recreated means that the destination lacks a run that another destination shows as ended, and
	// that the run's commit record is gone too.
	Recreated
	// Replaced means that the destination of one of many tables no longer has its ID.
	Replaced
	// Displaced means that a later export has written to the file or table that a run without a key replaced.
	Displaced
	// Altered means that someone else has changed a table so that it lacks rows or values behind a position.
	Altered
	// Dropped means that the table was dropped or renamed. It may have been created again since.
	Dropped
	// RolledBack means that the table was reverted to a version without the run's rows.
	RolledBack
	// RolledBackInPart means that the table was rolled back, but some of the export's rows may
	// remain.
	RolledBackInPart
)

// String completes a sentence that starts with the destination.
func (s State) String() string {
	return [...]string{
		Present:            "has the run",
		Consumed:           "no longer has all files of the run",
		Displaced:          "has received a later export",
		Unrecorded:         "has lost its commit records",
		UnrecordedWithRows: "has lost its commit records but may still have the rows",
		Restored:           "was restored from an older backup",
		Recreated:          "was restored or recreated",
		Replaced:           "was deleted or replaced",
		Altered:            "was changed by someone else",
		Dropped:            "was dropped or renamed",
		RolledBack:         "was rolled back",
		RolledBackInPart:   "was rolled back",
	}[s]
}

// Kind classifies a destination by whether its rows can outlive its commit records.
type Kind int

// The kinds of destination.
const (
	Table     Kind = iota // a table or topic, whose rows are lost with the records
	Directory             // a consumer may have taken the files
	Receiver              // a partner collects the files and keeps them, as on SFTP
)

// Mode is how a request relies on an earlier commit.
type Mode int

// The modes.
const (
	Plain       Mode = iota // the commit may be the requested export
	Keyed                   // the commit has the requested key
	Incremental             // the request continues from the commit's position
	EarlierKey              // the commit has another key of the job
)

// Action is what a request does about an earlier commit.
type Action int

// The actions, in ascending severity. If destinations call for different actions, the most severe
// action applies.
const (
	Proceed Action = iota // the commit counts
	Warn                  // the commit counts, with a warning
	Reload                // the commit does not count, so its rows are exported again
	Refuse                // an operator must choose
)

// Decide returns what a request must do about an earlier commit, given what one of the commit's
// destinations still has. A loss for which there is no rule is refused.
func Decide(mode Mode, kind Kind, state State) Action {
	if mode == EarlierKey {
		return decideEarlierKey(kind, state)
	}

	switch state {
	case Present:
		return Proceed
	case Consumed:
		if mode == Incremental {
			return Proceed
		}
		return Warn
	case Unrecorded:
		return decideUnrecorded(mode, kind)
	case Displaced, Dropped:
		if mode == Plain {
			return Reload
		}
	case RolledBack: // an operator has removed the whole export on purpose
		if mode != Incremental {
			return Warn
		}
	case Replaced:
		if mode == Keyed && kind != Table {
			return Warn
		}
	}
	return Refuse
}

// decideEarlierKey returns the action for a commit with another key than the requested one. Such a
// commit never stops the new key, but losses that were not intended cause a warning.
func decideEarlierKey(kind Kind, state State) Action {
	switch state {
	case Unrecorded, Restored, Recreated, Dropped:
		if kind != Receiver {
			return Warn
		}
	}
	return Proceed
}

// decideUnrecorded returns the action for a commit that only a journal knows. Its rows are exported
// again, except to a receiver or under a key to a directory: someone may already have collected the
// files there, and would get them twice.
func decideUnrecorded(mode Mode, kind Kind) Action {
	switch {
	case kind == Receiver && mode == Incremental:
		return Refuse
	case kind == Receiver:
		return Warn
	case kind == Directory && mode == Keyed:
		return Warn
	}
	return Reload
}

// Loss is a destination at which a run is not simply Present.
type Loss struct {
	Sink  plan.Sink
	Kind  Kind
	State State
	// Detail says what has changed, for the state Altered.
	Detail string
}

// Action returns what a request in the given mode must do about the loss.
func (l Loss) Action(mode Mode) Action { return Decide(mode, l.Kind, l.State) }

// String returns a clause that says what has happened to the destination.
func (l Loss) String() string {
	text := "destination " + l.Sink.To + " " + l.State.String()
	if l.Detail != "" {
		text += " (" + l.Detail + ")"
	}
	return text
}

// Losses is what has become of one run at some destinations. It is empty if they all have the run.
type Losses []Loss

// Decide returns the most severe action that any loss calls for, and the first loss that calls for
// it.
func (all Losses) Decide(mode Mode) (action Action, cause Loss) {
	for _, loss := range all {
		if own := loss.Action(mode); own > action {
			action, cause = own, loss
		}
	}
	return action, cause
}
