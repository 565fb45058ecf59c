//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/runstate"
)

// replaceReceipt is the value of a replace's receipt. Other receipts are one word.
type replaceReceipt struct {
	Removed *int64 `json:"removed"` // rows
	Scope   string `json:"replace_where,omitempty"`
	// Permanent keeps gc from removing the receipt of a scoped replace without rows, which may have no
	// snapshot to show a replayed older run that it is superseded.
	Permanent bool `json:"permanent,omitempty"`
}

// superseded is the receipt of a replace that changed nothing, because a newer one covers it.
const superseded = "superseded"

func (r replaceReceipt) String() string {
	text, _ := json.Marshal(r) // cannot fail
	return string(text)
}

func parseReceipt(value string) (r replaceReceipt) {
	if value == superseded {
		r.Removed = new(int64(0))
	} else if json.Unmarshal([]byte(value), &r) != nil {
		return replaceReceipt{}
	}
	return r
}

// Removed implements stage.Replacer.
func (s *sink) Removed(ctx context.Context, run runstate.Token) (rows int64, known bool, _ error) {
	t, err := s.reload(ctx)
	if err != nil {
		return 0, false, err
	}
	if r := parseReceipt(t.Properties()[receiptPrefix+string(run)]); r.Removed != nil {
		return *r.Removed, true, nil
	}
	return 0, false, nil
}

// rows counts the removed rows from metadata, which does not say how many an equality delete matches.
func (r replacement) rows() (n int64) {
	removed := map[string]bool{}
	for _, f := range r.data {
		n += f.Count()
		removed[f.FilePath()] = true
	}

	for _, f := range r.deletes {
		target := deleteTarget(f)
		applies := target == "" || removed[target] // a compaction can leave deletes whose data file is gone
		if f.ContentType() == iceberg.EntryContentPosDeletes && applies {
			n -= f.Count()
		}
	}
	return max(n, 0)
}
