package message

// Class says what a warning or notice is about. No class is for rows that are wrong, missing or doubled:
// code that finds those must refuse the run, or add a finding (see package health).
type Class struct {
	Name    string
	Meaning string
	Codes   []Code
}

// Classes returns the class of every code that a warning or notice may have. Scripts rely on the codes, so
// remove one only with its last message. The code of a finding is its kind.
func Classes() []Class {
	return []Class{
		{
			Name:    "Progress",
			Meaning: "What the command is doing, such as waiting, retrying, recovering or copying again",
			Codes: []Code{
				"aborted", "blocked_application", "copying_again", "earlier_run", "held_locks", "held_rows", "lease",
				"locked_table", "lost_position", "no_worker", "nothing_recovered", "part_gap", "partial_export", "recovered",
				"recovering", "renamed_table", "retracted", "retrying", "returned_table", "starting_over", "stopping",
				"waiting", "worker",
			},
		},
		{
			Name:    "Repetition",
			Meaning: "The export was committed earlier, and has been removed, taken or superseded since, or its source has",
			Codes:   []Code{"deleted_output", "not_loaded", "outdated_key", "source_gone", "taken_output", "unread_input"},
		},
		{
			Name:    "Requested",
			Meaning: "An effect of the job's own settings, or of a table's triggers and keys",
			Codes: []Code{
				"added_column", "altered_destination", "altered_source", "changed_columns", "doubtful_position", "extended_mask",
				"failed_file", "kept_rows", "moved_path", "no_guarantee", "nonfinite_as_null", "other_settings", "overtaken", "reinserted_keys",
				"row_kind_filter", "skipped_files", "taken_over", "trigger", "widened_column",
			},
		},
		{
			Name:    "Reading",
			Meaning: "Which files, tables and columns the source has, and in which dialect and types they are read",
			Codes: []Code{
				"dialect", "dump_nulls", "expression", "inferred_type", "missing_column", "mixed_values", "other_files",
				"query_warning", "rounded_column", "row_order", "source_columns", "table_selection", "text_notation", "work_table",
			},
		},
		{
			Name:    "Readers",
			Meaning: "How other programs will find the output, such as a type that one cannot read",
			Codes:   []Code{"mixed_files", "number_as_text", "table_definition", "unreadable_type"},
		},
		{
			Name:    "Settings",
			Meaning: "A setting or flag has no effect here, or may not be what was meant",
			Codes:   []Code{"how_to_redo", "no_effect", "no_previous_count", "nothing_found", "omitted_secret", "setting"},
		},
		{
			Name:    "Environment",
			Meaning: "A server, disk or credential is less durable or secure than it could be, or may make a later run fail",
			Codes: []Code{
				"capacity", "copied_destination", OfDestination, "disk_space", "ephemeral_state", "expiring_credentials",
				"exposed_value", "guarantee", "lifecycle", "log_near_limit", "log_retained", "lost_commit_record", "narrow_column",
				"openpgp_key", "privilege", OfSource, "unencrypted", "unrestricted_worker", "unwritable_source",
			},
		},
		{
			Name:    "Cost",
			Meaning: "The job is slower, or makes more files, than it could",
			Codes:   []Code{"missing_index", "no_checkpoints", "slow_copy", "slow_run", "slowed", "small_files"},
		},
		{
			Name:    "Upkeep",
			Meaning: "A cleanup, a routine check, an alert or a record for `status` was left out",
			Codes: []Code{
				"alert_failed", "check_skipped", "edited_manifest", "incomplete_maintenance", "key_order", "not_deleted",
				"not_recorded", "replaced_destination",
			},
		},
		{
			Name:    "Report",
			Meaning: "What a command that exports nothing, such as `plan` or `status`, predicts or could not see",
			Codes: []Code{
				"empty_source", "incomplete_view", "invalid_settings", "missing_table", "rejected_row", "unreadable_source", "would_fail",
			},
		},
		{
			Name:    "Detail",
			Meaning: "More about a failure or a finding that the job also reports",
			Codes:   []Code{"lost_export", "needs_copy"},
		},
	}
}
