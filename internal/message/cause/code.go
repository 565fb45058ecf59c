package cause

import "slices"

// Code is the stable name of a kind of message. Several causes can share one.
type Code string

// Other is the code of a cause that has none of its own, such as an error of the operating system.
const Other Code = "other"

// codes lists every cause. The manual has the same table, and a test compares them.
var codes = map[Code][]Cause{
	"abandoned":              {Abandoned},
	"aborted":                {Aborted},
	"altered_table":          {Redefined, AlteredAtStart},
	"authentication":         {Authentication, PasswordCommand, NoCredentials},
	"cascade":                {Cascade},
	"certificate":            {Untrusted},
	"changed_source":         {ChangedFiles, ChangedSource},
	"columns":                {Columns, FormatColumns, ChangelogColumns, DuplicateColumn},
	"command_failed":         {NoCommand, CommandFailed},
	"copied_destination":     {CopiedDestination},
	"cut_off":                {CutOff},
	"damaged_record":         {Damaged},
	"database_error":         {DatabaseError},
	"disk_space":             {SpoolFull, TemporaryFiles},
	"earlier_run":            {EarlierRun, UnreadSource, EarlierInDoubt},
	"empty_source":           {NoColumns, NoInput},
	"existing_rows":          {ExistingRows},
	"failed_check":           {FailedCheck},
	"file_exists":            {FileExists},
	"foreign_export":         {ForeignExport},
	"foreign_table":          {SharedTable, foreignMirror},
	"growing_file":           {GrowingFile},
	"guarantee":              {Guarantee},
	"http_error":             {httpStatus},
	"in_doubt":               {InDoubt},
	"invalid_data":           {InvalidData, UndeclaredKey, FieldTooLong, LostSpelling},
	"invalid_settings":       {Arguments, Unshared, UnsupportedMode, InvalidURL, InvalidPartitions, SourceSettings, ReadSettings, WriteSettings, StartSettings, ExclusiveSettings, SameDestination, InvalidPosition, InvalidScope, InvalidCheck, AmbiguousJob, UndecodableJob, TextDates},
	"irreplaceable":          {Irreplaceable},
	"job_locked":             {JobLocked, LoaderLocked},
	"lifecycle":              {UnreadableLifecycle, ShortLifecycle, ExpiringRecords},
	"locked_table":           {DestinationLocked, BusySource, StillLocked, KeptLocked},
	"lost_export":            {LostRows},
	"lost_files":             {LostFiles},
	"lost_mask":              {LostMask, UnusedMask},
	"masked_position":        {ExposedPosition},
	"lost_position":          {NoPosition, LostPosition, LostProgress},
	"lost_race":              {LostRace},
	"missing_bucket":         {MissingBucket},
	"missing_database":       {MissingDatabase},
	"missing_file":           {NoFile, NoDirectory, GoneFile, NoExports},
	"missing_table":          {MissingTable, StaleTable},
	"moved_path":             {MovedPath},
	"needs_copy":             {NeedsCopy},
	"no_connection":          {NoConnection},
	"no_position":            {LacksPosition},
	"no_worker":              {NoWorker, StoppedUnstarted},
	"no_workflow":            {NoWorkflow, NoResult},
	"not_applicable":         {WrongRunState, WrongJobKind},
	"not_resumable":          {Unresumable},
	"occupied":               {Occupied},
	"openpgp_key":            {OpenPGPKey},
	"other_settings":         {OtherCursor, OtherSettings},
	"other_source":           {OtherDatabase},
	"overtaken":              {Overtaken},
	"partial_export":         {Partial},
	"postponed_table":        {Postponed},
	"privilege":              {Privilege, NotOwner, Unpublished},
	"rejected_row":           {Rejected},
	"replica_identity":       {ReplicaIdentity},
	"retracted":              {Retracted, Undone},
	"returned_table":         {Returned},
	"early_key":              {EarlyKey},
	"replaced_destination":   {ReplacedFolder},
	"same_file_name":         {SameFileName},
	"skipped_files":          {SkippedFiles},
	"row_security":           {RowSecurity, newRowSecurity, OtherUser},
	"state":                  {State, Records, UnreliableLock, StateAccess, UnrecordedVerdict},
	"stopped":                {Stopped, StoppedWaiting},
	"storage_engine":         {StorageEngine},
	"timeout":                {Silent},
	"triggers":               {Triggers},
	"undeletable":            {Undeletable},
	"unexportable_table":     {Unexportable},
	"unknown_run":            {UnknownRun},
	"unmatched_pattern":      {UnmatchedPattern},
	"unpublishable":          {Unpublishable},
	"unreachable":            {Refused, UnknownHost, Unavailable},
	"unreadable_source":      {Unreadable},
	"unwritable_destination": {Unopened, Unstaged},
	"unwritable_source":      {Unwritable},
	"variable":               {Variable, ChangedVariable, unsetVariable},
	"web_page":               {WebPage},
	"yielded":                {Yielded},
	"zero_dates":             {ZeroDates},
}

// Code returns the cause's code, or Other.
func (c Cause) Code() Code {
	for code, causes := range codes {
		if slices.Contains(causes, c) {
			return code
		}
	}
	return Other
}
