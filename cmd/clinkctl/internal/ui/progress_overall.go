package ui

import (
	"fmt"
	"math"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// overallLine is the bar of a report that has Overall.
func overallLine(name string, p *Progress) barLine {
	o := p.Overall
	rows := FormatSI(o.RowsRead) + " rows read"
	if o.Phase != outcome.PhaseReading && o.RowsLoaded > 0 {
		rows = FormatSI(o.RowsLoaded) + " rows loaded"
	}
	return barLine{name, o.Percent, 100, []string{string(o.Phase), "", rows, p.Remaining(), ""}}
}

// overallAttributes returns what a logged line says about a report that has Overall.
func overallAttributes(p *Progress) []any {
	o := p.Overall
	return []any{
		"run", p.Run, "phase", string(o.Phase), "done", fmt.Sprintf("%d%%", o.Percent), "rest", p.Remaining(),
		"rows", o.RowsRead, "rows_loaded", o.RowsLoaded, "read", fmt.Sprintf("%d%%", int(100*o.Read)),
		"bytes", p.Bytes, "of", p.Total, "units", p.Units, "published", p.Published,
	}
}

// forecast estimates the time left from this command's own progress. It measures reading and loading
// separately, since they alternate and one can be many times slower.
type forecast struct {
	last             *outcome.Overall
	at               time.Time // of last
	reading, loading pace
}

// update takes the latest progress, which may be nil. It returns the seconds left, or 0 if unknown.
func (f *forecast) update(now time.Time, o *outcome.Overall) int64 {
	if o == nil {
		return 0
	}

	last, took := f.last, now.Sub(f.at)
	f.last = o
	f.at = now
	if last == nil {
		return 0
	}

	// Each step catches up and commits, so that time counts. What precedes the copy does not recur.
	switch last.Phase {
	case outcome.PhaseLoading, outcome.PhaseCommitting:
		f.loading.spend(took)
	case outcome.PhaseReading:
		f.reading.spend(took)
	default:
		if f.reading.done > 0 {
			f.reading.spend(took)
		}
	}
	f.reading.done += max(0, o.Read-last.Read)
	f.loading.done += max(0, o.Loaded-last.Loaded)

	// Until it is measured, loading is assumed to be as fast as reading.
	loading := f.loading
	if loading.done == 0 {
		loading = f.reading
	}
	seconds := f.reading.secondsFor(1-o.Read) + loading.secondsFor(1-o.Loaded)
	if seconds > maxForecast.Seconds() || o.Phase == outcome.PhaseDone {
		return 0
	}
	return int64(math.Ceil(seconds))
}

const (
	paceHalfLife = 2 * time.Minute      // the age at which a measurement counts half
	maxForecast  = 365 * 24 * time.Hour // a longer one only means that the work has stalled
)

// pace is the time that a fraction of some work has recently taken.
type pace struct{ seconds, done float64 }

func (p *pace) spend(d time.Duration) {
	weight := math.Exp2(-d.Seconds() / paceHalfLife.Seconds())
	p.seconds = weight*p.seconds + d.Seconds()
	p.done *= weight
}

// secondsFor returns 0 if nothing has been measured.
func (p *pace) secondsFor(fraction float64) float64 {
	if p.done == 0 {
		return 0
	}
	return max(0, fraction) * p.seconds / p.done
}
