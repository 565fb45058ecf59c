package stagetest

import "regexp"

var lastingNote = regexp.MustCompile(`^(id|keys-indexed|(key|done|next|index|files)-[0-9a-z-]+(\.json)?)$`)

// IsLastingNote reports whether an entry of stage.Hidden is meant to remain after its run has ended.
func IsLastingNote(name string) bool { return lastingNote.MatchString(name) }
