package orchestrator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/specdefault"
	"skein/manager/feature"
	"skein/manager/feature/canary"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/routestate"
)

// site is the service web, with four replicas of the image v1, under load.
type site struct {
	*script
	controller *canary.Controller
	counters   map[uint64]route.Counters
	rate       int                      // requests a second
	failing    map[string]uint64        // by image: one request in so many fails
	latency    map[string]time.Duration // by image
	silent     bool                     // a proxy does not report
}

func newSite(t *testing.T, labels ...string) *site {
	s := &site{script: play(t, "node a", "node b", "service web replicas=4 delay=0s"), rate: 100, failing: map[string]uint64{}, latency: map[string]time.Duration{}}
	s.specs["web"].Labels = map[string]string{}
	for _, l := range labels {
		key, value, _ := strings.Cut(l, "=")
		s.specs["web"].Labels["skein."+key] = value
	}
	s.newLeader()
	s.play("service web", "agents")
	return s
}

func (s *site) newLeader() {
	s.newTerm()
	s.counters = map[uint64]route.Counters{}
	s.controller = canary.NewController(s.store, func(string) route.Traffic { return route.Traffic{Complete: !s.silent, Revisions: s.counters} })
}

// serve counts the requests of a second as proxies would.
func (s *site) serve(tx store.ReadTx) {
	split, sides := routestate.Splits.Get(tx, "web").Value, map[bool]*store.Task{}
	for _, t := range tx.TasksByService("web") {
		if running(t) {
			sides[slices.Contains(split.Revisions, t.Revision)] = t
		}
	}
	for i := range s.rate {
		if t := sides[i*100 < split.Percent*s.rate]; t != nil {
			c, image := s.counters[t.Revision], imageOf(tx.Service("web").Revs[t.Revision])
			if c.Requests++; s.failing[image] > 0 && c.Requests%s.failing[image] == 0 {
				c.Errors++
			}
			c.Latency.Observe(s.latency[image])
			s.counters[t.Revision] = c
		}
	}
}

// after plays the commands, lets seconds pass, and wants all parts of want, which | separates, in the description.
func (s *site) after(seconds int, want string, commands ...string) {
	s.t.Helper()
	s.play(commands...)
	for range seconds {
		s.play("agents")
		s.view(s.serve)
		s.now = s.now.Add(time.Second)
		if err := s.controller.Round(s.t.Context(), s.now); err != nil {
			s.t.Fatal(err)
		}
		s.settle()
	}
	for part := range strings.SplitSeq(want, "|") {
		if got := s.describe(); !strings.Contains(got, part) {
			s.t.Fatalf("want %q in: %s", part, got)
		}
	}
}

// describe gives the running tasks by image, the new version's share or "even", the update's status, and the decisions.
func (s *site) describe() (text string) {
	s.view(func(tx store.ReadTx) {
		svc, images, share := tx.Service("web"), map[string]int{}, "even"
		if split := routestate.Splits.Get(tx, "web"); split.Version != 0 || hasCanary(tx, "web") {
			share = fmt.Sprint(split.Value.Percent, "%")
		}
		if text = share; svc == nil {
			return
		}
		for _, t := range tx.TasksByService("web") {
			if running(t) {
				images[imageOf(svc.Revs[t.Revision])]++
			}
		}
		text = fmt.Sprintln(images, share, svc.UpdateStatus.GetState(), svc.UpdateStatus.GetMessage(), decision.List(tx))
	})
	return text
}

func (s *site) ask(verb string) error {
	_, err := canary.New(feature.Env{Store: s.store}, nil).Routes["POST /skein/canaries/{id}/"+verb](s.t.Context(), feature.Request{Ref: "web"})
	return err
}

func (s *site) must(verb string) {
	s.t.Helper()
	if err := s.ask(verb); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) runningIDs() (ids []string) {
	for _, t := range s.tasks() {
		if running(t) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

const (
	rolledBack = "[v1:4] even rollback_completed"
	updated    = "[v2:4] even completed"
)

func TestCanaryPromotesItself(t *testing.T) {
	s := newSite(t, "canary=on")
	s.after(0, "[v1:4] 0% updating", "service web image=v2")
	s.after(55, "[v1:4 v2:1] 10% updating")
	s.after(40, "[v1:4 v2:2] 50% updating")
	s.newLeader()
	s.after(55, "[v1:4 v2:2] 50%") // what the last leader saw is lost
	s.after(25, updated+"|promoted: 0 of 3000 requests failed at 50%")
	if s.ask("promote") == nil {
		t.Error("promoted without a canary")
	}
}

func TestCanaryAborts(t *testing.T) {
	for name, tc := range map[string]struct {
		trouble func(*site)
		seconds int
		cause   string
	}{
		"errors": {func(s *site) { s.failing["v2"] = 20 }, 20, "at 10%: 5 of 90 requests failed"},
		"late errors": {func(s *site) {
			s.after(2, "10%")
			s.after(300, "10%|unfreeze", "cluster skein.freeze=on")
			s.failing["v2"] = 20
		}, 20, "7 of 300"},
		"few errors":     {func(s *site) { s.rate, s.failing["v2"] = 1, 20; s.after(55, "10%") }, 10, "3 of 60"},
		"a new leader":   {func(s *site) { s.failing["v2"] = 20; s.after(8, "10%"); s.newLeader() }, 20, "requests failed"},
		"latency":        {func(s *site) { s.latency["v2"] = time.Second }, 10, "max-latency is 200ms"},
		"a crash":        {func(s *site) { s.play("agents", "status web.1 FAILED boom") }, 2, "early termination of task|boom"},
		"no node":        {func(s *site) { s.play("service web image=v3 constraint=node.labels.x==y") }, 40, "0 of 1 new tasks are ready: no suitable node"},
		"no requests":    {func(s *site) { s.rate = 0 }, 100, "it had 0 requests"},
		"a silent proxy": {func(s *site) { s.silent = true }, 100, "not all nodes report"},
		"by hand":        {func(s *site) { s.after(5, "10%"); s.must("abort") }, 2, "service abort"},
		"a rollback":     {func(s *site) { s.after(5, "10%"); s.play("rollback web") }, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "canary.max-latency=200ms", "canary.max-errors=2%", "canary.min-requests=10", "canary.timeout=30s")
			s.after(5, "") // a node that has just come up excuses failures
			before := s.runningIDs()
			s.play("service web image=v2")
			tc.trouble(s)
			s.after(tc.seconds, rolledBack+"|"+tc.cause)
			if !slices.Equal(s.runningIDs(), before) {
				t.Error("tasks of the old version were replaced")
			}
		})
	}
}

func TestCanaryNeedsClearEvidence(t *testing.T) {
	strayFailure := func(s *site) {
		s.after(4, "10%")
		s.failing["v2"] = 1
		s.after(1, "")
		s.failing["v2"] = 0
	}
	coldStart := func(s *site) {
		s.rate = 100
		s.failing["v2"] = 1
		s.after(2, "")
		s.failing["v2"] = 0
	}
	nodeFault := func(s *site) {
		strayFailure(s)
		s.play("node c", "node c down")
	}
	allFail := func(s *site) { s.failing["v2"] = 1 }
	someFail := func(s *site) {
		s.rate = 500
		s.failing["v2"] = 20
	}
	for name, tc := range map[string]struct {
		label   string
		trouble func(*site)
		want    string
	}{
		"a stray failure":                 {"canary=on", strayFailure, updated},
		"a stray failure with max-errors": {"canary.max-errors=0", strayFailure, rolledBack},
		"a node's fault with max-errors":  {"canary.max-errors=0", nodeFault, updated},
		"a cold start":                    {"canary=on", coldStart, updated},
		"one in twenty fails":             {"canary=on", someFail, rolledBack},
		"all fail":                        {"canary=on", allFail, rolledBack},
		"all fail in short steps":         {"canary.interval=1s", allFail, rolledBack},
		"turned off":                      {"compare-answers=off", allFail, updated},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "canary.interval=5s", tc.label)
			s.rate = 10
			s.after(10, "")
			s.play("service web image=v2")
			tc.trouble(s)
			s.after(60, tc.want)
		})
	}
}

func TestCanaryIsNotBlamedForAnOutage(t *testing.T) {
	s := newSite(t, "canary.max-latency=200ms")
	s.failing, s.latency = map[string]uint64{"v1": 2, "v2": 2}, map[string]time.Duration{"v1": time.Second, "v2": time.Second}
	s.after(150, updated, "service web image=v2")
}

func TestCanaryKeepsBothVersionsUp(t *testing.T) {
	for verb, want := range map[string]string{"promote": "[v2:2] even completed", "abort": "[v1:2] even rollback_completed"} {
		s := newSite(t, "canary.steps=25", "canary.interval=5s", "canary.promote=manual")
		s.after(10, "[v1:4 v2:1] 25%|skein service promote web", "service web image=v2")
		s.after(8, "[v1:4 v2:1] 25%", "node a drain")
		s.after(3, "[v1:4 v2:1] 25%", "node a active", "node b down")
		s.after(3, "[v1:8 v2:2] 25%", "service web replicas=8")
		s.after(3, "[v1:2 v2:2] 25%", "service web replicas=2")
		s.must(verb)
		s.after(15, want)
	}
}

func TestCanaryIsNotBlamedForOldTasksThatCrash(t *testing.T) {
	s := newSite(t, "canary=on")
	s.after(2, "10%", "service web image=v2")
	s.after(1, "[v1:4 v2:1]", "status web.1#1 FAILED")
	s.after(1, "[v1:4 v2:1]", "status web.1 FAILED")
	s.must("promote")
	s.after(20, updated)
}

func TestWhichTasksOutlastACanary(t *testing.T) {
	for _, test := range []struct {
		name, label, command string
		oldCrashes, isEarly  bool
		want                 string
	}{
		{name: "a third version", label: "canary=on", command: "service web image=v3", want: "[v1:4] "},
		{name: "a third version beside a crashed task", label: "canary=on", command: "service web image=v3", oldCrashes: true, want: "[v1:3 v2:1] "},
		{name: "the same before the first share", label: "canary=on", command: "service web image=v3", oldCrashes: true, isEarly: true, want: "[v1:3 v2:1] "},
		{name: "a rollback beside a crashed task", label: "canary=on", command: "rollback web", oldCrashes: true, want: "[v1:3] "},
		{name: "a version that nobody has seen", label: "blue-green.promote=manual", command: "service web image=v3", oldCrashes: true, want: "[v1:3] "},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newSite(t, test.label)
			s.after(0, "0% updating", "service web image=v2", "agents")
			if !test.isEarly {
				s.after(2, "updating")
			}
			if test.oldCrashes {
				s.play("status web.1#1 FAILED")
			}

			s.after(0, test.want, test.command)
		})
	}
}

func TestCanaryWhoseRollbackIsRefused(t *testing.T) {
	s := newSite(t)
	s.after(20, "[v1:4] even completed", "secret pw", "service web secret=pw")
	s.after(2, "10%", "service web image=v2 secret= option=skein.canary=on", "rmsecret pw")
	s.must("abort")
	s.after(5, "[v1:4] 0% paused|cannot roll back")
	s.after(2, "[v1:4 v3:1] 10%", "service web image=v3")
	s.after(1, "even", "remove web")
}

func TestBlueGreen(t *testing.T) {
	s := newSite(t, "blue-green.keep=30s", "blue-green.promote=manual")
	s.after(60, "[v1:4 v2:4] 0% updating|promote", "service web image=v2")
	s.must("promote")
	s.newLeader()
	s.after(25, "[v1:4 v2:4] 100%")
	s.after(0, "[v1:4] even rollback", "rollback web")

	s.after(2, "[v1:4 v2:4] 100%", "service web image=v2 option=skein.blue-green.keep=30s")
	s.after(2, "[v2:4 v3:4] 100%", "service web image=v3")
	s.failing["v3"] = 1
	s.after(3, "[v2:4] even rollback_completed|failed blue/green update at 100%")
	s.after(35, "[v4:4] even completed", "service web image=v4")
}

// Whatever happens on the way, the service ends with the tasks of its spec, and nothing of the canary is left.
func TestCanaryComesToAnEnd(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			s := newSite(t, []string{"canary.interval=3s", "blue-green.keep=5s"}[seed%2])
			s.rate, s.failing["v3"] = 10, 1
			s.play("service web u.action=continue r.action=continue", fmt.Sprint("history ", seed%3))
			events := []func(){
				func() { s.play(fmt.Sprint("service web image=v", 1+r.IntN(4))) },
				func() { s.play(fmt.Sprint("service web replicas=", r.IntN(7))) },
				func() { s.play("node b " + []string{"down", "drain", "ready active"}[r.IntN(3)]) },
				func() { _ = s.ask([]string{"promote", "abort"}[r.IntN(2)]) },
				s.newLeader,
				func() {
					if tasks := slices.DeleteFunc(s.tasks(), func(t *store.Task) bool { return !running(t) }); len(tasks) > 0 {
						s.report(tasks[r.IntN(len(tasks))], api.TaskFailed, "")
					}
				},
			}
			for range 30 {
				events[r.IntN(len(events))]()
				s.after(r.IntN(3), "")
			}
			s.after(45, "", "node b ready active")
			want := "[] even"
			s.view(func(tx store.ReadTx) {
				if spec := tx.Service("web").Spec; specdefault.Replicas(spec) > 0 {
					want = fmt.Sprintf("[%s:%d] even", imageOf(spec), specdefault.Replicas(spec))
				}
			})
			s.after(0, want)
			if state := s.state("web"); state != "" && !strings.HasSuffix(state, "completed") {
				t.Error(s.describe())
			}
		})
	}
}
