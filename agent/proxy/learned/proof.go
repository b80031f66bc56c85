package learned

import "time"

const (
	// enoughRises samples in a row must be slower than the one before. A stall or a cold start is one step up, and then falls.
	enoughRises = 4
	// A rise is at least the time that has passed, divided by this.
	riseDivisor = 10
	// pageWeight is how many arrivals a page makes up for. Requests pile up only if they come a fifth faster than pages.
	pageWeight = 1.2
	// shortestOutage is for how long visitors must go on giving up. Those who were caught in one stall leave together.
	shortestOutage = 5 * time.Second
)

// proof looks for either of two signs of a collapse, in the requests that had no place.
type proof struct {
	// A queue grows inside the app.
	sample      sample
	lastFastest time.Duration // of the sample before
	rises       int
	piledUp     float64 // arrivals beyond what the pages have kept up with, during those rises

	// Nobody is served any more.
	wasPrompt   bool // the last page was not late
	gaveUp      int  // visitors since that page
	firstGaveUp time.Time
}

func (p *proof) addArrival() { p.piledUp++ }

// add takes in an attempt that has ended, and reports whether the service has collapsed.
func (p *proof) add(now time.Time, a Attempt, arrived *arrivals) (hasCollapsed bool) {
	took := now.Sub(a.Began)

	switch a.Result {
	case Served:
		return p.addPage(now, took, arrived)
	case GaveUp:
		return !a.IsHeavy && p.addLeaver(now, took, arrived)
	}

	p.piledUp-- // It says nothing about the queue, but it is not in it either.
	return false
}

// addPage reports whether a spike makes a queue grow. Without the spike, an outside API that slows down evenly would look the same.
func (p *proof) addPage(now time.Time, took time.Duration, arrived *arrivals) bool {
	p.wasPrompt = took <= late
	p.gaveUp = 0
	p.piledUp -= pageWeight
	if !p.sample.add(now, took) {
		return false
	}

	if hasRisen := p.sample.fastest-p.lastFastest >= now.Sub(p.sample.began)/riseDivisor; hasRisen {
		p.rises++
	} else {
		p.rises = 0
		p.piledUp = 0
	}
	p.lastFastest = p.sample.fastest
	p.sample = sample{began: now}

	isGrowing := p.rises >= enoughRises && p.lastFastest > late
	return isGrowing && p.piledUp >= many && arrived.isSpike()
}

// addLeaver reports whether pages have become late, and then all visitors have given up. That needs no spike, so it also finds an app
// whose database has become slow.
func (p *proof) addLeaver(now time.Time, waited time.Duration, arrived *arrivals) bool {
	// One who leaves early has clicked on. And an app that goes from prompt pages to none at all has stalled, which no limit cures.
	if waited <= late || p.wasPrompt {
		return false
	}

	if p.gaveUp == 0 {
		p.firstGaveUp = now
	}
	p.gaveUp++

	areEnough := p.gaveUp >= 3*many || p.gaveUp >= many && arrived.isSpike()
	return areEnough && now.Sub(p.firstGaveUp) >= shortestOutage
}
