package runstate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
)

// pageSize is the unit in which a power loss keeps or loses data that was not synced.
const pageSize = 4096

// atomicSyncer is a vfs.File whose Sync stores all of the new data or none of it.
type atomicSyncer interface{ SyncsAtomically() }

// Append adds a record, durably, and applies it to the state. A record that breaks the protocol is refused and
// changes nothing. After a failed write or fsync, every record is refused. Concurrent calls share their writes.
func (j *Journal) Append(r Record) error { return j.AppendAll([]Record{r}) }

// AppendAll is Append for each of the records, with as few writes as possible. It returns the first error.
func (j *Journal) AppendAll(records []Record) error {
	var first error
	for _, e := range j.queue.add(records) {
		first = cmp.Or(first, j.await(e))
	}
	return first
}

// await returns the result of an entry. Until then, it writes whenever no other goroutine does.
func (j *Journal) await(e *entry) error {
	for len(e.result) == 0 {
		select {
		case err := <-e.result:
			return err
		case j.writing <- struct{}{}:
			j.writeWaiting()
			<-j.writing
		}
	}
	return <-e.result
}

// writeWaiting appends as many waiting records as one write can carry.
func (j *Journal) writeWaiting() {
	j.mu.Lock()
	defer j.mu.Unlock()
	g := group{sum: j.sum, subjects: map[any]bool{}}
	for j.canExtend(len(g.lines)) {
		e := j.queue.takeIf(g.admits)
		if e == nil {
			break
		}
		text, err := j.encode(&e.record)
		if err != nil {
			e.result <- err
			continue
		}
		g.add(e, text)
	}
	if len(g.entries) == 0 {
		return
	}
	err := j.write(&g)
	for _, e := range g.entries {
		e.result <- err
	}
}

// canExtend reports whether another line may follow n bytes in one write. On a disk, only the last line may
// leave the write's first page, so that a power loss cannot leave a whole line after a torn one.
func (j *Journal) canExtend(n int) bool {
	_, atomic := j.file.(atomicSyncer)
	return atomic || j.size%pageSize+int64(n) <= pageSize
}

// encode dates a record, and checks that it may follow those that are durable.
func (j *Journal) encode(r *Record) ([]byte, error) {
	if j.failed != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, j.failed)
	}
	r.At = j.now().UTC()
	if err := j.state.Check(*r); err != nil {
		return nil, fmt.Errorf("invalid journal record: %w", err)
	}
	return r.encode()
}

// write makes a group durable, and then applies its records.
func (j *Journal) write(g *group) error {
	_, err := j.file.Write(g.lines)
	if err == nil {
		err = j.file.Sync()
	}
	if err != nil {
		j.failed = err
		return fmt.Errorf("append to the journal: %w", err)
	}
	j.sum = g.sum
	for _, e := range g.entries {
		j.size += e.size
		if e.record.Prepared != nil || e.record.Dropped != nil {
			j.marked = j.size
		}
		j.state.apply(e.record)
		if j.told != nil {
			j.told(j.state, e.record)
		}
	}
	if err := j.growReserve(); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("reserve space for the journal: %w", err)
	}
	return nil
}

// entry is a record that waits to be written.
type entry struct {
	record   Record
	subjects []any
	size     int64 // of its line
	result   chan error
}

// subjectsOf returns the parts of the state that a record changes, or nil if it concerns the whole run.
// Records without a common subject do not affect each other's validity.
func subjectsOf(r Record) []any {
	type subtask int
	type split int
	switch {
	case r.Finished != nil:
		return []any{*r.Finished}
	case r.Prepared != nil:
		subjects := []any{subtask(r.Prepared.Subtask)}
		for _, covered := range r.Prepared.Ranges {
			subjects = append(subjects, split(covered.Split))
		}
		return subjects
	}
	return nil
}

// group is the records of one write. All are checked against the state before it, so they must be independent.
type group struct {
	entries  []*entry
	subjects map[any]bool
	lines    []byte
	sum      uint32 // of the last line
}

func (g *group) admits(e *entry) bool {
	if len(g.entries) == 0 {
		return true
	}
	if e.subjects == nil || len(g.subjects) == 0 {
		return false
	}
	return !slices.ContainsFunc(e.subjects, func(subject any) bool { return g.subjects[subject] })
}

func (g *group) add(e *entry, text []byte) {
	start := len(g.lines)
	g.lines, g.sum = appendLine(g.lines, g.sum, text)
	e.size = int64(len(g.lines) - start)
	g.entries = append(g.entries, e)
	for _, subject := range e.subjects {
		g.subjects[subject] = true
	}
}

// queue holds the entries that wait for a write, oldest first.
type queue struct {
	mu      sync.Mutex
	entries []*entry
}

func (q *queue) add(records []Record) []*entry {
	entries := make([]*entry, len(records))
	for i, r := range records {
		entries[i] = &entry{record: r, subjects: subjectsOf(r), result: make(chan error, 1)}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.entries = append(q.entries, entries...)
	return entries
}

// takeIf removes and returns the oldest entry. It returns nil if there is none, or accept refuses it.
func (q *queue) takeIf(accept func(*entry) bool) *entry {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.entries) == 0 || !accept(q.entries[0]) {
		return nil
	}
	e := q.entries[0]
	q.entries = q.entries[1:]
	return e
}
