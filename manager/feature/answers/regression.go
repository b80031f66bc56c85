package answers

import "skein/runtime/instant"

// regression applies without anybody having asked for it, so it takes only gross differences.
var regression = Rule{Margin: 0.1, Failures: Fewest, Chance: 1e-4}

// checkRegression is the check for a service that fails some requests.
func (r *review) checkRegression() finding {
	d := r.doubt
	if d.sharingSince.IsZero() {
		return finding{kind: doubted}
	}

	shared := r.samples().after(d.sharingSince.Add(reportLag))
	compared := Compare(regression, shared, d.settled.Add(warmUp), r.heard())
	lastFailure := shared.lastTime(hasFailures)
	latest := shared.latest(enoughToAcquit).sum()
	old, next := CountOf(latest.Old), CountOf(latest.New)

	const likely = 0.2
	switch {
	case compared.Finding == Worse && lastFailure.After(d.settled.Add(patience)):
		return faultFound(r.faultOfRegression(compared))
	case old.Failed >= Fewest && next.Requests >= Fewest && chanceOf(old, next) > likely,
		r.now.After(d.settled.Add(warmUp + maxWait)):
		r.sharedErrors = next
		return finding{}
	case next.Requests >= enoughToAcquit && next.rate() < old.rate()+regression.Margin/2,
		r.now.After(instant.Latest(lastFailure, d.sharingSince).Add(patience)):
		return finding{}
	}
	return finding{kind: doubted}
}
