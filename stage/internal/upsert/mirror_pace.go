package upsert

import (
	"slices"
	"time"
)

const (
	// trialBatches is how many batches are timed with a new number of writers.
	trialBatches = 4

	// restBatches is how many batches pass after a failed trial, which may have met a busy moment.
	restBatches = 100

	// trialFactor multiplies the writers for a trial. The gain from twice as many is lost in the noise.
	trialFactor = 4

	// minGain is the share of its ideal gain in speed that a larger number of writers must achieve.
	minGain = 0.4
)

// pace finds how many connections should load a slice at once. More of them help if each is limited by
// the network, or the server has idle cores. Otherwise they only compete for the same index pages.
//
// It starts with one writer, and raises their number for as long as that makes the load clearly faster.
type pace struct {
	writers int // how many may write now
	most    int

	costs []float64 // the seconds per byte of the batches that these writers have loaded
	need  int       // how many of them the next decision takes

	// During a trial, these are the previous number of writers and their speed in their best batch, since
	// the first batches are slowed by cold caches. Otherwise fewer is 0.
	fewer      int
	fewerSpeed float64
}

func newPace(most int) *pace { return &pace{writers: 1, most: most, need: trialBatches} }

// fixedPace always allows the same number of writers.
func fixedPace(writers int) *pace { return &pace{writers: writers, most: writers} }

// timing describes the load of one batch.
type timing struct {
	writers int // pace.writers at its start
	bytes   int
	took    time.Duration
}

// observe takes the timing of a batch, and may change p.writers.
func (p *pace) observe(t timing) {
	isSettled := p.writers == p.most && p.fewer == 0
	if isSettled || t.writers != p.writers {
		return
	}

	p.costs = append(p.costs, t.took.Seconds()/float64(t.bytes))
	if len(p.costs) < p.need {
		return
	}
	slices.Sort(p.costs)
	speed := float64(p.writers) / p.costs[len(p.costs)/2]
	bestSpeed := float64(p.writers) / p.costs[0]
	p.costs = p.costs[:0]

	switch {
	case p.fewer > 0 && !p.hasGained(speed):
		p.writers = p.fewer
		p.fewer = 0
		p.need = restBatches
	case p.writers == p.most:
		p.fewer = 0
	default:
		p.fewer = p.writers
		p.fewerSpeed = bestSpeed
		p.writers = min(trialFactor*p.writers, p.most)
		p.need = max(trialBatches, p.writers)
	}
}

// hasGained reports whether the speed of a trial justifies its additional writers.
func (p *pace) hasGained(speed float64) bool {
	ideal := float64(p.writers)/float64(p.fewer) - 1
	return speed/p.fewerSpeed-1 >= minGain*ideal
}
