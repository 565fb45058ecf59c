package textinput

import "github.com/clinkctl/clinkctl/internal/message/advice"

// AdviseCutShort returns the advice for a bad record in which a file ends. ifComplete is the record's
// usual advice, and may be empty. It comes last, because following it would publish an incomplete file.
func AdviseCutShort(ifComplete advice.Text) advice.Text {
	const refetch = "the file ends in this record, so it may be cut short: fetch it again"
	if ifComplete.String() == "" {
		return advice.Plain(refetch)
	}
	return advice.Textf(refetch+". If it is complete: %s", ifComplete)
}
