package outcome

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

func TestStoredErrorsQuoteNoRow(t *testing.T) {
	bad := &format.DataError{File: "a.csv", Line: 3, Column: "n", Value: "secret", Reason: advice.Plain("is not an int64 (in the row with secret)"), Advice: advice.Plain("skip secret")}
	late := &format.DataError{Offset: format.Unplaced, Value: "secret", Reason: advice.Plain("is not a date")}
	wrapped := fmt.Errorf("%w; %w", late, ErrPartialRead)
	late.File, late.Line = "b.csv", 7
	summarized := &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("rejected by PostgreSQL: key (secret) exists")}
	summarized.Summary = "rejected by PostgreSQL"
	const empty = "the source has no rows; set on_empty: write"
	for want, err := range map[string]error{
		"a.csv:3: column n: invalid data":                               bad,
		"stage: a.csv:3: column n: invalid data\nb.csv:7: invalid data": errors.Join(fmt.Errorf("stage: %w", bad), late),
		"b.csv:7: invalid data; " + ErrPartialRead.Error():              wrapped,
		"2 records were rejected, but max_rejects is 1":                 plan.Plan{MaxRejects: 1}.CheckRejects(2, bad),
		"DuckDB: invalid data":                                          &format.DataError{File: "DuckDB", Offset: format.Unplaced, Reason: advice.Plain("cannot cast secret")},
		"rejected by PostgreSQL":                                        summarized,
		"invalid data":                                                  &stage.RowError{Err: &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("rejected by PostgreSQL: key (secret) exists")}},
		"apply: the server rejected the data":                           fmt.Errorf("apply: %w: duplicate secret", stage.ErrRejected),
		"the database rejected the query; " + ErrPartialRead.Error():    fmt.Errorf("%w; %w", stage.Refuse(errors.New("invalid integer secret")), ErrPartialRead),
		"connection reset; " + ErrPartialRead.Error():                   fmt.Errorf("connection reset; %w", ErrPartialRead),
		publish.ErrSlotLost.Error():                                     publish.ErrSlotLost,
		empty:                                                           &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(empty)},
	} {
		got := FailedResult(err).WithoutValues().Error
		if got != want || strings.Contains(got, "secret") || StartsOverAfter(got) != StartsOverAfter(err.Error()) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
