package data

import (
	"context"
	"flag"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/control"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/test/lib/known"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

var (
	seedCount = flag.Uint64("seeds", 60, "how many histories")
	from      = flag.Uint64("from", 1, "the first seed")
)

func TestMain(m *testing.M) {
	// The live heap is a few megabytes, so at the default pace the collector would hardly ever rest.
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// acts is the length of a history.
const acts = 30

// play runs one history, adds what took place to counts, and returns the violations and the trace.
func play(t *testing.T, seed uint64, planted defect, counts map[string]int, story func(p *people, seed uint64)) (broken []string, trace string) {
	return playWorld(t, seed, planted, counts, nil, story)
}

// playWorld is play for both kinds of history. For one of volumes, r is nil.
func playWorld(t *testing.T, seed uint64, planted defect, counts map[string]int, r *rollouts, story func(*people, uint64)) (broken []string, trace string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := &world{ctx: ctx, defect: planted, began: time.Now(), users: rand.New(rand.NewPCG(seed, 1)), luck: rand.New(rand.NewPCG(seed, 2)), counts: map[string]int{},
			hidden: map[string]bool{}, truth: truth{real: map[string]*files{}, own: map[uint64]*files{}, startedOn: map[string]*files{}, given: map[string]bool{}}}
		w.slowestCommit = slowestCommitOf(seed)
		w.state = w.newStore()
		if err := commit(ctx, w.state, &api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
			Id: "c", SpecJson: []byte(`{"Labels":{"skein.node.down-grace":"0s"}}`), // a history that wants a grace sets one
			OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", UlaPrefix: "fd00:1::/48", OverlayBits: 20, FeatureLevel: api.FeatureLevel,
		}}}); err != nil {
			t.Fatal(err)
		}
		p := &people{world: w, database: "db"}
		nodes := 3 + w.users.IntN(2)
		if r != nil {
			r.people = p
			w.rollouts = r
			nodes = r.script.nodes
		}
		for range nodes {
			p.addMachine("")
		}
		w.elect()
		if _, err := w.term.control.CreateNetwork(ctx, &api.CreateRequest{SpecJson: []byte(`{"Name":"ingress","Ingress":true}`)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		story(p, seed)
		cancel()
		w.resign()
		for _, m := range w.machines {
			m.stop(false)
		}
		time.Sleep(time.Minute) // past what decides without regard to its caller
		if broken = w.broken; broken != nil {
			trace = w.report()
		}
		for name, n := range w.counts {
			counts[name] += n
		}
	})
	return broken, trace
}

// operate is what people do with all kinds of local data.
func operate(p *people, _ uint64) {
	p.said(p.deploy(), "deploy")
	p.said(p.create(), "service create")
	for range acts {
		time.Sleep(pick(p, p.upTo(time.Second), p.upTo(8*time.Second)))
		p.act()
	}
	p.heal()
}

// firstUnexpected returns the first violation that is no known failure of this test, or "".
func firstUnexpected(t *testing.T, broken []string) string {
	t.Helper()
	var rules []string
	for _, violation := range broken {
		rules = append(rules, ruleOf(violation))
	}
	unexpected := known.Unexpected(t, rules...)
	if len(unexpected) == 0 {
		return ""
	}
	return broken[slices.Index(rules, unexpected[0])]
}

func ruleOf(violation string) string {
	rule, _, _ := strings.Cut(violation, ":")
	return rule
}

// judgeStories returns the test of one seed of a story.
func judgeStories(story func(*people, uint64), counts map[string]int) func(*testing.T, uint64) {
	tracesLeft := 3 // Each has thousands of lines.
	return func(t *testing.T, seed uint64) {
		broken, trace := play(t, seed, "", counts, story)
		violation := firstUnexpected(t, broken)
		if violation == "" {
			return
		}
		if tracesLeft > 0 {
			tracesLeft--
			t.Log(trace)
		}
		t.Errorf("%s\nagain: go test ./test/inproc/sim/data -run '%s$' -seeds 4 -from %d -count 20", violation, t.Name(), seed)
	}
}

func TestHistories(t *testing.T) {
	histories := tier.Sample(t, *seedCount)
	counts := map[string]int{}
	seeds.Volumes.PlaySample(t, *from, *seedCount, judgeStories(operate, counts))
	t.Log(counts)
	for _, name := range []string{"deploy", "rename", "stack rm", "service rollback", "canary verdict", "cron run", "drain", "brief partition", "rejoin", "node rm", "restore", "move", "way out"} {
		if histories >= 60 && counts[name] == 0 {
			t.Errorf("no history has a %s", name)
		}
	}
}

// defect is what is planted; none is the product.
type defect string

const (
	forgets    defect = "the leader knows only where slots have run"
	hasty      defect = "nodes do not wait for tasks that stop"
	spreads    defect = "volume groups are not kept together"
	careless   defect = "prune is not told what services use"
	forgetsAll defect = "node rm knows no volumes"
)

func TestPlantedDefects(t *testing.T) {
	tier.InCI(t)

	for planted, rule := range map[defect]string{forgets: neverEmpty, hasty: oneWriter, spreads: shared, careless: onlyPerson, forgetsAll: onlyPerson} {
		t.Run(string(planted), func(t *testing.T) {
			const most = 1000
			for seed := range uint64(most) {
				if broken, _ := play(t, seed, planted, map[string]int{}, operate); slices.ContainsFunc(broken, func(s string) bool { return strings.HasPrefix(s, rule) }) {
					t.Logf("found by seed %d", seed)
					return
				}
			}
			t.Errorf("%d histories show no violation of rule %s", most, rule)
		})
	}
}

func (d defect) stopping(real func(string) (bool, bool)) func(string) (bool, bool) {
	if d == hasty || d == eager {
		return func(string) (bool, bool) { return false, true }
	}
	return real
}

func (d defect) answer(a *volumepb.Answer) *volumepb.Answer {
	switch {
	case a == nil:
	case d == forgets, d == spreads, d == trustsRefusals:
		a.Wait = ""
	case d == careless:
		a.InUse = nil
	case d == eager:
		for _, order := range a.Switches {
			order.TooEarly = false
		}
	}
	return a
}

func (d defect) controller(c loop.Controller) loop.Controller {
	if c.Name() == "orchestrator" && (d == givesUp || d == evicts) {
		return givingUpController{c, d}
	}
	if c.Name() == "orchestrator" && d.misleadsOrchestrator() {
		return misledController{c, d}
	}
	if c.Name() == "orchestrator" && d == ignoresNodes {
		return nodeBlindController{c}
	}
	if c.Name() == "orchestrator" && d == dropsHeld || c.Name() == "placement" && d == countsMoving {
		return zoneBlindController{c, d}
	}
	if c.Name() == "placement" && d == heedless {
		return heedlessController{c}
	}
	if c.Name() == "placement" && d == crowds {
		return crowdingController{c}
	}
	if c.Name() == "placement" && (d == forgets || d == spreads) {
		return blindController{c, d}
	}
	return c
}

func (d defect) store(s *store.Store) control.Store {
	if d == forgetsAll {
		return blindStore{s}
	}
	return s
}

// blind is a view without the records of volumes, or without volume groups.
type blind struct {
	store.ReadTx
	defect defect
}

func (b blind) EachDocument(prefix string, f func(*api.Document) bool) {
	if !strings.HasPrefix(prefix, "volumes/") || b.defect == spreads {
		b.ReadTx.EachDocument(prefix, f)
	}
}

func (b blind) Service(id string) *store.Service {
	svc := b.ReadTx.Service(id)
	if svc == nil || b.defect != spreads {
		return svc
	}
	alone, spec := *svc, *svc.Spec
	spec.Labels, alone.Spec = nil, &spec
	return &alone
}

type blindController struct {
	loop.Controller
	defect defect
}

func (c blindController) Step(view store.ReadTx, dirty loop.Keys, now time.Time) (loop.Changes, time.Time) {
	return c.Controller.Step(blind{view, c.defect}, dirty, now)
}

type blindStore struct{ *store.Store }

func (s blindStore) View(f func(store.ReadTx)) error {
	return s.Store.View(func(tx store.ReadTx) { f(blind{tx, forgetsAll}) })
}
