package kafka

import (
	"bytes"
	"context"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// With the option tombstones, the spooled value of a delete is empty, and that of an update_before
// is beforeValue. Any other is a JSON object.
const beforeValue = "B"

// recordReader reads the records of a spool file as they are sent.
type recordReader struct {
	sink  *sink
	file  *spool.Reader
	later []runstate.Handle // the run's next files

	before []byte // a copy of the last update_before
	ahead  []byte // the record after it, if that has been read
}

func (s *sink) readRecords(ctx context.Context, handles []runstate.Handle) (*recordReader, error) {
	file, err := s.spool.Open(ctx, handles[0])
	return &recordReader{sink: s, file: file, later: handles[1:]}, err
}

// next returns the record of the next row, or nil for an update_before whose key the row after it
// writes again: consumers must not see that key deleted.
func (r *recordReader) next(ctx context.Context) (record []byte, err error) {
	record, r.ahead = r.ahead, nil
	if record == nil {
		record, err = r.file.Next()
	}
	if err != nil || !r.sink.tombstones {
		return record, err
	}
	if _, value := r.sink.keyAndValue(record); string(value) != beforeValue {
		return record, nil
	}
	r.before = append(r.before[:0], record[:len(record)-len(beforeValue)]...)
	following, err := r.peek(ctx)
	if following != nil {
		ours, _ := cutField(r.before)
		if key, value := r.sink.keyAndValue(following); bytes.Equal(key, ours) && len(value) > len(beforeValue) {
			return nil, nil
		}
	}
	return r.before, err
}

// peek returns the run's next record, or nil.
func (r *recordReader) peek(ctx context.Context) ([]byte, error) {
	record, err := r.file.Next()
	if err != io.EOF {
		r.ahead = record
		return record, err
	}
	i := slices.IndexFunc(r.later, func(h runstate.Handle) bool { return h.Rows > 0 })
	if i < 0 {
		return nil, nil
	}
	file, err := r.sink.spool.Open(ctx, r.later[i])
	if err != nil {
		return nil, err
	}
	defer file.Close()
	record, err = file.Next()
	return bytes.Clone(record), err
}

func (s settings) keyAndValue(spooled []byte) (key, value []byte) {
	key, value = cutField(spooled)
	for range s.headers {
		_, value = cutField(value)
	}
	return key, value
}

// spooledValue returns the value that stands for a change.
func spooledValue(change stage.Change, value []byte) []byte {
	switch change {
	case stage.Delete:
		return nil
	case stage.UpdateBefore:
		return []byte(beforeValue)
	}
	return value
}

// InPair implements stage.Pairer.
func (w *writer) InPair() bool { return w.inPair }
