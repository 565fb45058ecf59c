package ui

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// KeysBar is the progress bar of a backfill.
type KeysBar struct {
	terminal *Terminal
	job      string
	keys     int
	now      func() time.Time
	began    time.Time
	current  atomic.Pointer[outcome.Progress]
}

// NewKeysBar returns a bar for that many keys, or nil if kind does not draw one on t.
func NewKeysBar(t *Terminal, kind ProgressKind, job string, keys int, now func() time.Time) *KeysBar {
	if kind.resolve(t) != ProgressBar {
		return nil
	}
	return &KeysBar{terminal: t, job: job, keys: keys, now: now, began: now()}
}

// Show draws the bar for a key that follows done others, until clear is called.
func (b *KeysBar) Show(key string, done, failed int) (clear func()) {
	b.current.Store(&outcome.Progress{})
	draw := func() {
		s, _ := b.terminal.Screen()
		b.terminal.Draw(b.lines(s, key, done, failed))
	}
	draw()
	stop := OnRefresh(draw)
	return func() {
		stop()
		b.terminal.Draw(nil)
	}
}

// Follow adds the progress of the current key to the bar. b may be nil.
func (b *KeysBar) Follow(p *outcome.Progress) {
	if b != nil {
		b.current.Store(p)
	}
}

func (b *KeysBar) lines(s Screen, key string, done, failed int) []string {
	const perKey = 100
	p := b.current.Load().Snapshot()
	line := barLine{name: s.Sanitize(b.job + " " + key), done: int64(done) * perKey, total: int64(b.keys) * perKey}
	if p.Overall != nil {
		line.done += p.Overall.Percent
	} else if p.Total > 0 {
		line.done += min(p.Bytes, p.Total) * perKey / p.Total
	}
	rows, failures := "", ""
	if p.Rows > 0 {
		rows = FormatSI(p.Rows) + " rows"
	}
	if failed > 0 {
		failures = fmt.Sprintf("%d failed", failed)
	}
	line.cells = []string{fmt.Sprintf("key %d of %d", done+1, b.keys), "", rows, failures, FormatAge(b.now().Sub(b.began))}
	return s.barLines([]barLine{line})
}
