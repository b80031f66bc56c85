package learned

import (
	"math"
	"math/rand/v2"
	"net/netip"
)

// This file has the clients of the simulation.

// Each case has a calm minute, then its trouble, and another calm minute.
const (
	troubleBegins = 60.0
	troubleEnds   = 240.0
	caseEnds      = 300.0
)

// curve is a value that may change with the time, such as a rate.
type curve = func(now float64) float64

func steady(value float64) curve { return func(float64) float64 { return value } }

func between(from, to, usual, then float64) curve {
	return func(now float64) float64 {
		if now >= from && now < to {
			return then
		}
		return usual
	}
}

func inTrouble(usual, then float64) curve { return between(troubleBegins, troubleEnds, usual, then) }

func burst(length, usual, then float64) curve {
	return between(troubleBegins, troubleBegins+length, usual, then)
}

// slowsEvenly takes so many seconds from 0.2 to the top.
func slowsEvenly(top, within float64) curve {
	return func(now float64) float64 {
		return inTrouble(0.2, min(top, 0.2+top*(now-troubleBegins)/within))(now)
	}
}

type visitor struct {
	*rand.Rand
	node *node
	addr netip.Addr
}

func (w *world) newVisitor(random *rand.Rand) visitor {
	n := random.Uint32()
	addr := netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
	return visitor{Rand: rand.New(rand.NewPCG(random.Uint64(), 1)), node: w.nodes[random.IntN(len(w.nodes))], addr: addr}
}

// around draws from a log-normal distribution with that mean.
func (v visitor) around(mean, sigma float64) float64 {
	return mean * math.Exp(sigma*v.NormFloat64()-sigma*sigma/2)
}

func (v visitor) ask(r request, patience float64, done func(ok bool)) {
	if !r.client.IsValid() {
		r.client = v.addr
	}
	r.done = done

	v.node.arrive(&r)
	v.node.after(patience, r.leave)
}

// askAll sends copies of a request at once, and goes on only if all arrive in time.
func (v visitor) askAll(count int, c cost, patience float64, then func()) {
	if count == 0 {
		then()
		return
	}

	missing := count
	deadline := v.node.now + patience
	done := func(bool) {
		missing--
		if missing == 0 && v.node.now <= deadline {
			then()
		}
	}
	for range count {
		v.node.arrive(&request{cost: c, done: done})
	}
}

// arrivals lets visitors come at random.
func (w *world) arrivals(rate curve, visit func(visitor)) {
	const step = 0.25 // after which the rate is read again
	random := w.newRandom()

	var awaitNext func(gap float64)
	awaitNext = func(gap float64) {
		switch perSecond := rate(w.now); {
		case w.now >= caseEnds:
		case gap > perSecond*step:
			w.after(step, func() { awaitNext(gap - perSecond*step) })
		default:
			w.after(gap/perSecond, func() {
				visit(w.newVisitor(random))
				awaitNext(random.ExpFloat64())
			})
		}
	}
	awaitNext(random.ExpFloat64())
}

// page is HTML, then its scripts at once, then its API calls at once. It is served only if all of them arrive.
type page struct {
	html                 func(visitor) cost
	scripts, calls       int
	scriptWork, callWork float64
	patience             func(visitor) float64 // for the HTML; nil: 10 s
}

func works(mean, sigma float64) func(visitor) cost {
	return func(v visitor) cost { return cost{work: v.around(mean, sigma)} }
}

var (
	// mixedPage takes 1 s of a worker in all. One HTML in ten takes 3 s.
	mixedPage = page{scripts: 12, scriptWork: 0.005, calls: 2, callWork: 0.17, html: func(v visitor) cost {
		if v.IntN(10) == 0 {
			return cost{work: v.around(3, 0.3)}
		}
		return cost{work: v.around(1.0/3, 0.5)}
	}}
	// quickPage takes 0.25 s.
	quickPage = page{html: works(0.15, 0.5), scripts: 8, scriptWork: 0.0025, calls: 2, callWork: 0.04}
	// benchmarkPage is that of docs/performance.md, and takes 2 s.
	benchmarkPage = page{html: works(1, 0), scripts: 20, calls: 3, callWork: 1.0 / 3}
	// databasePage is of an asynchronous app, whose workers are its connections to the database. It takes 0.5 s of those.
	databasePage = page{html: works(0.3, 0.5), scripts: 4, calls: 2, callWork: 0.1}
	// lightPage needs no worker.
	lightPage = waitingPage(steady(0.2), 0.5)
)

// waitingPage is of an asynchronous app that waits for an outside API.
func waitingPage(delay curve, sigma float64) page {
	return page{html: func(v visitor) cost { return cost{delay: v.around(delay(v.node.now), sigma)} }}
}

func (p page) withVariedPatience() page {
	p.patience = func(v visitor) float64 { return min(v.around(15, 0.7), routeTimeout-1) }
	return p
}

func (p page) withLongPatience() page {
	p.patience = func(visitor) float64 { return 45 }
	return p
}

// browse sends visitors of the class "pages".
func (w *world) browse(p page, rate curve) {
	const patienceForRest = 20

	w.arrivals(rate, func(v visitor) {
		began := w.now
		patience := 10.0
		if p.patience != nil {
			patience = p.patience(v)
		}

		succeed := func() { w.served["pages"] = append(w.served["pages"], began) }
		callAPI := func() { v.askAll(p.calls, cost{work: p.callWork}, patienceForRest, succeed) }
		loadScripts := func() { v.askAll(p.scripts, cost{work: p.scriptWork}, patienceForRest, callAPI) }

		v.ask(request{cost: p.html(v), isPageLoad: true}, patience, func(ok bool) {
			if ok {
				w.after(0.05, loadScripts)
			}
		})
	})
}

// uncounted is the class of clients whose losses do not matter.
const uncounted = ""

// send has clients that make a single request.
func (w *world) send(class string, r request, patience float64, rate curve) {
	w.arrivals(rate, func(v visitor) {
		began := w.now
		v.ask(r, patience, func(ok bool) {
			if ok && class != uncounted {
				w.served[class] = append(w.served[class], began)
			}
		})
	})
}

// poll has clients that keep a request open until a message comes, on average after a minute. They cancel it after 25 s, and ask again.
func (w *world) poll(clients int) {
	random := w.newRandom()
	for range clients {
		v := w.newVisitor(random)

		var next func()
		next = func() {
			began := w.now
			v.ask(request{cost: cost{delay: min(v.ExpFloat64()*60, 50)}}, 25, func(ok bool) {
				if ok {
					w.served["polls"] = append(w.served["polls"], began)
				}
				w.after(0.05, next)
			})
		}
		w.after(10*random.Float64(), next)
	}
}
