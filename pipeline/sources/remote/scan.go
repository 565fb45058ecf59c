package remote

import (
	"context"
	"encoding/json"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// MinTaskBytes is the amount of input that amortizes the cost of scheduling a task.
const MinTaskBytes = 64 << 20

// Scan is a step of planning that reads a group of files. Only their source interprets it.
type Scan struct {
	Step   string          `json:"step"`
	Files  json.RawMessage `json:"files"`
	Offset int             `json:"offset"` // the number of files in earlier groups
}

// Scannable is a source.Opener that does scans for other processes.
type Scannable interface {
	Scan(ctx context.Context, p plan.Plan, scan Scan) (json.RawMessage, error)
}

// A Scanner has another process do a scan, and limits how many run at once. If it returns nil, the
// caller does the scan itself, and so meets any error in the files.
type Scanner func(ctx context.Context, p plan.Plan, scan Scan) json.RawMessage

type scannerKey struct{}

// WithScanner returns a context that has s.
func WithScanner(ctx context.Context, s Scanner) context.Context {
	return context.WithValue(ctx, scannerKey{}, s)
}

// ScannerOf returns the context's Scanner, or nil.
func ScannerOf(ctx context.Context) Scanner {
	s, _ := ctx.Value(scannerKey{}).(Scanner)
	return s
}
