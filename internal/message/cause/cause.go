// Package cause names the common reasons for a failure. Unlike a message, a Cause quotes neither a
// secret nor a row, so it can be stored.
//
// Journals, failure records and commit records store a cause as its text, among the places where it
// occurred. Of is the only function that reads such text, and Cause.Code gives scripts a stable name.
package cause

// Cause is found in an error with errors.As. Its text is stored, so it must not be reworded.
type Cause string

// The causes.
const (
	Authentication    Cause = "authentication failed"
	Privilege         Cause = "a privilege is missing"
	MissingDatabase   Cause = "the database or schema does not exist"
	MissingTable      Cause = "a table or topic does not exist"
	MissingBucket     Cause = "the bucket does not exist"
	Columns           Cause = "the columns have changed or do not match"
	Refused           Cause = "connection refused"
	NoPosition        Cause = "the job has no position, but its destinations have earlier exports"
	SharedTable       Cause = "a table at the destination belongs to another job"
	NoInput           Cause = "the source has no bytes"
	EarlyKey          Cause = "the key's date has not ended"
	SkippedFiles      Cause = "the source has data files that would be skipped"
	ReplacedFolder    Cause = "the destination directory is gone, or is another one"
	newRowSecurity    Cause = "a new row-level security policy would hide rows" // stored by earlier releases
	RowSecurity       Cause = "a row-level security policy may hide rows"
	Postponed         Cause = "some tables are postponed"
	ChangedFiles      Cause = "source files have changed since they were read"
	ChangedSource     Cause = "the source has changed since the key was exported"
	LostRows          Cause = "a destination has lost rows that were exported to it"
	LostPosition      Cause = "the records of the job's position are gone"
	LostFiles         Cause = "committed files cannot be published"
	InDoubt           Cause = "the receiver may or may not have the files"
	Partial           Cause = "the export is partial"
	NeedsCopy         Cause = "the changes in the source's log are not enough, so tables need a new copy"
	Overtaken         Cause = "a newer run has written to the same table"
	Rejected          Cause = "a table has rejected a row"
	Retracted         Cause = "its commit was retracted after an abandon, a correction, a rejected row or a lost spool"
	Occupied          Cause = "a destination has files that are in the way"
	Damaged           Cause = "a journal or commit record is damaged, outdated or too new"
	Returned          Cause = "a table is back in the source, and may have other rows"
	MovedPath         Cause = "the path of a destination has changed"
	Unwritable        Cause = "the job's publication makes the application's writes fail"
	Abandoned         Cause = "the export was stopped by clinkctl abandon"
	Redefined         Cause = "a table was altered, replaced or dropped during the export"
	NoConnection      Cause = "the command lacks the job's connection to its source"
	Stopped           Cause = "the command was stopped"
	Silent            Cause = "a server did not answer in time"
	State             Cause = "the state cannot be read or written"
	Records           Cause = "the job's journals or commit records cannot be read or written"
	JobLocked         Cause = "another process is working on the job"
	DestinationLocked Cause = "another transaction has locked the destination"
	EarlierRun        Cause = "an earlier run must be finished first"
	UnknownRun        Cause = "there is no such job or run"
	WrongRunState     Cause = "the command does not apply to a run in this state"
	Arguments         Cause = "an argument is missing or invalid"
	InvalidData       Cause = "invalid data"
	ExistingRows      Cause = "the destination already has rows, which the run could duplicate"
	FailedCheck       Cause = "a check has failed"
	Variable          Cause = "an environment variable that the job needs is missing or has changed"
	FileExists        Cause = "the output file already exists"
	LostRace          Cause = "another run has committed to the same destination first"
	Unexportable      Cause = "the table cannot be read or loaded as the job asks"
	NoWorkflow        Cause = "the workflow cannot be started on Temporal"
	Unreadable        Cause = "it cannot be read"
	Yielded           Cause = "the job had to give way to the source's application, or wait for a lock"
	Guarantee         Cause = "the required guarantee cannot be met"
	Unshared          Cause = "the job depends on something that workers cannot share"
	WrongJobKind      Cause = "the command does not apply to this kind of job"
	Undeletable       Cause = "files cannot be deleted"
	UnsupportedMode   Cause = "the source does not support the job's mode"
	UnmatchedPattern  Cause = "a pattern matches none of the job's tables"
	OtherDatabase     Cause = "the job now reads another database"
	OtherCursor       Cause = "the job's position belongs to another cursor or mode"
	LacksPosition     Cause = "the job has no position"
	ForeignExport     Cause = "the key or its output belongs to another export"
	Irreplaceable     Cause = "the earlier export's rows cannot be replaced"
	Unpublishable     Cause = "the destination cannot publish this export"
	Cascade           Cause = "the load would change rows of another table"
	InvalidURL        Cause = "a URL is missing or invalid"
	UnreliableLock    Cause = "the state directory cannot be locked reliably"
	CopiedDestination Cause = "the destination is a copy of another"
	Aborted           Cause = "the run was aborted before its commit"
	OtherSettings     Cause = "the export was started or committed with other settings"
	InvalidPartitions Cause = "partition_by is invalid for the source's columns"
	NoWorker          Cause = "no worker can use the state; check that it exists, and their credentials, endpoint and --allow"
)

// The causes that one check reports.
const (
	SourceSettings      Cause = "the source cannot be read with the job's settings"
	ReadSettings        Cause = "it cannot be read with the job's settings"
	WriteSettings       Cause = "it cannot be written with the job's settings"
	StartSettings       Cause = "the job cannot be started with these settings"
	ExclusiveSettings   Cause = "the job combines settings that exclude each other"
	SameDestination     Cause = "two destinations are the same"
	InvalidPosition     Cause = "the requested position is invalid"
	InvalidScope        Cause = "replace_where is invalid for the source's columns"
	InvalidCheck        Cause = "a check is invalid for the exported columns"
	AmbiguousJob        Cause = "several jobs have this name"
	UndecodableJob      Cause = "the worker cannot decode the job"
	TextDates           Cause = "the filter compares dates that are read as text"
	FormatColumns       Cause = "the output format cannot hold the source's columns"
	ChangelogColumns    Cause = "the changelog's columns do not suit its destinations"
	DuplicateColumn     Cause = "a column is renamed to the name of another"
	NoColumns           Cause = "the source is empty, so its columns cannot be inferred"
	LostMask            Cause = "a masked column may have been renamed"
	ExposedPosition     Cause = "the records would reveal a masked column"
	UnusedMask          Cause = "no table has a masked column"
	Unopened            Cause = "it cannot be opened or written"
	Unstaged            Cause = "the run could not stage or publish its files"
	StateAccess         Cause = "it cannot be read or written"
	UnrecordedVerdict   Cause = "the verdict on a file cannot be recorded"
	SpoolFull           Cause = "the spool's disk is full"
	TemporaryFiles      Cause = "temporary files cannot be written"
	OpenPGPKey          Cause = "an OpenPGP key is missing, expired or unusable"
	PasswordCommand     Cause = "the password_command has failed"
	NoCredentials       Cause = "it lacks credentials"
	UnreadableLifecycle Cause = "the bucket's lifecycle rules cannot be read"
	ShortLifecycle      Cause = "the destination deletes staged files sooner than a run may need them"
	ExpiringRecords     Cause = "a lifecycle rule would delete the job's commit records"
	Undone              Cause = "a destination has taken back the run's commit"
	Unresumable         Cause = "the run was interrupted, and its source cannot be resumed"
	UnreadSource        Cause = "an interrupted run was finished instead of reading the source"
	EarlierInDoubt      Cause = "it is unknown whether the receiver has an earlier run's files"
	BusySource          Cause = "another transaction is using a table of the source"
	StillLocked         Cause = "a table has stayed locked"
	KeptLocked          Cause = "another transaction has kept the table locked"
	StaleTable          Cause = "a table is postponed or missing"
	AlteredAtStart      Cause = "a table was altered while the run started"
	OtherUser           Cause = "an earlier run used a database user who may see other rows"
	ChangedVariable     Cause = "a value of getenv has changed"
	WebPage             Cause = "the file is an HTML or XML page"
	SameFileName        Cause = "two source files have the same name"
	GrowingFile         Cause = "a source file is still being written"
	NoFile              Cause = "file does not exist"
	NoDirectory         Cause = "the source directory does not exist"
	GoneFile            Cause = "a source file that must be exported again is gone"
	NoCommand           Cause = "cannot start the command"
	CommandFailed       Cause = "the command failed"
	NoExports           Cause = "nothing has been exported to the destination"
	LostProgress        Cause = "the records of the loader's progress are gone"
	LoaderLocked        Cause = "another process is running the loader"
	DatabaseError       Cause = "the database reported an error"
	CutOff              Cause = "the connection or file ended too early"
	UnknownHost         Cause = "a host name cannot be resolved"
	Unavailable         Cause = "a server is unavailable"
	Untrusted           Cause = "a server's TLS certificate is not trusted"
	NoResult            Cause = "the workflow ended without a result, or Temporal is unreachable"
	StoppedUnstarted    Cause = "the command was stopped or timed out before any worker began the export"
	StoppedWaiting      Cause = "the command was stopped or timed out; the export continues on Temporal"
)

// The causes that tend to affect many tables of a database at once.
const (
	ReplicaIdentity Cause = "the replica identity lacks columns that the job needs"
	NotOwner        Cause = "only the owner can set the replica identity"
	Unpublished     Cause = "an administrator must add to the publication"
	StorageEngine   Cause = "the storage engine is not InnoDB"
	ZeroDates       Cause = "a column has the date 0000-00-00"
	Triggers        Cause = "the mirror has triggers"
)

func (c Cause) Error() string { return string(c) }

// Mark returns err with the cause added and its text unchanged.
func (c Cause) Mark(err error) error { return marked{err, c} }

type marked struct {
	error
	cause Cause
}

func (m marked) Unwrap() error { return m.error }

func (m marked) As(target any) bool {
	found, ok := target.(*Cause)
	if ok {
		*found = m.cause
	}
	return ok
}

// Reply is an error that a database server has sent. Connectors wrap their drivers' errors in it, so
// that no other code imports a driver.
type Reply struct {
	Err   error
	Cause Cause  // "" if the code has no common cause
	Code  string // such as "SQLSTATE 42501"
}

func (r Reply) Error() string { return r.Err.Error() }
func (r Reply) Unwrap() error { return r.Err }
