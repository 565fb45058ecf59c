package ui

import (
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// ShareRate is a share of the source with its read rate.
type ShareRate struct {
	outcome.Share
	Rate int64 `json:"bytes_per_second"` // moving average
}

// remaining estimates the remaining time. Rate must not be 0.
func (p ShareRate) remaining() time.Duration {
	return time.Duration(float64(max(0, p.Total-p.Bytes)) / float64(p.Rate) * float64(time.Second))
}

// rateMeter computes read rates from recent snapshots.
type rateMeter struct{ samples []rateSample }

type rateSample struct {
	at time.Time
	outcome.Snapshot
}

// rateWindow is the averaging period, which smooths bursty reads.
const rateWindow = 15 * time.Second

// update adds a snapshot, which must be the latest, and returns the rates in bytes per second.
func (p *rateMeter) update(at time.Time, now outcome.Snapshot) (whole int64, subtasks []ShareRate) {
	p.samples = append(p.samples, rateSample{at, now})
	for len(p.samples) > 2 && at.Sub(p.samples[1].at) >= rateWindow {
		p.samples = p.samples[1:]
	}
	first := p.samples[0]
	rate := func(now, then int64) int64 {
		if took := at.Sub(first.at); took > 0 {
			return int64(float64(now-then) / took.Seconds())
		}
		return 0
	}
	for i, s := range now.Subtasks {
		then := int64(0)
		if i < len(first.Subtasks) {
			then = first.Subtasks[i].Bytes
		}
		subtasks = append(subtasks, ShareRate{s, rate(s.Bytes, then)})
	}
	return rate(now.Bytes, first.Bytes), subtasks
}
