package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/errdefs"

	"skein/manager/api/checkup"
	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/runtime/shellquote"
)

// health is the leader's judgement; zero if it is too old to have one.
func (s *service) health() health.Service { return s.judged()[s.ID] }

func byService(apps []health.App) map[string]health.Service {
	byID := map[string]health.Service{}
	for _, app := range apps {
		for _, s := range app.Services {
			byID[s.ID] = s
		}
	}
	return byID
}

// checkHealth has the reasons that the states of tasks do not show, beyond those that are known.
func (s *service) checkHealth(known []Finding) (found []Finding) {
	add := func(check string, fix Fix, r health.Reason, same ...string) {
		if !hasCheck(known, same...) {
			found = append(found, problem(check, fix, "%s", r.Text))
		}
	}
	for _, r := range s.health().Reasons {
		switch r.Code {
		case health.Requests, health.Slow, health.Hangs, health.Refuses:
			add(string(r.Code), Fix{}, r)
		case health.Overloaded:
			found = append(found, s.explainOverload(r))
		case health.Memory:
			if !hasCheck(known, "out-of-memory") {
				found = append(found, s.recentMemoryKill(r))
			}
		case health.JobFailed:
			if cronjob.Is(&s.Spec) { // of another job, checkSlots explains the task
				add("cron", Fix{}, r, "cron")
			}
		case health.JobHangs:
			add("cron-hangs", s.update("--detach --label-add {}={}", cronjob.Label+".deadline", need("DURATION")).WithNote("A run that takes longer is ended."), r)
		case health.SpreadLost:
			fix := run("skein rebalance --apply").WithNote("Only an admin can run it. Without --apply, it shows which tasks would move.")
			found = append(found, advice(string(r.Code), fix, "%s", r.Text))
		case health.AwaitsStop:
			if r.Fix != "" {
				const effect = "That starts the waiting tasks now, and restarts none. Run it only if old and new tasks may run side by side."
				found = append(found, advice(string(r.Code), s.update("--detach --update-order start-first").WithNote(effect), "%s", r.Text))
			}
		}
	}

	if !hasCheck(slices.Concat(known, found), "out-of-memory", "memory-kill") {
		found = append(found, s.pastShortage()...)
	}
	return found
}

// withSharedCause puts first that replicas fail their health check together, if they do. A replacement that fails the check as well
// then needs no finding of its own, which would advise a more lenient check.
func (s *service) withSharedCause(found []Finding) []Finding {
	for _, r := range s.health().Reasons {
		if r.Code == health.Unhealthy {
			fix := Fix{}.WithNote("Look at what the check depends on, such as a database or a cache. At most one replica is replaced until a new one is healthy. To replace all: skein restart %s", shellquote.Word(s.Spec.Name))
			others := where(found, func(f Finding) bool { return f.Check != "unhealthy" })
			return append([]Finding{problem("replicas-unhealthy", fix, "%s", r.Text)}, others...)
		}
	}
	return found
}

func (c *cluster) whyStack(name string) (checkup.Answer, error) {
	i := slices.IndexFunc(c.apps(), func(a health.App) bool { return a.Stack == name })
	if i < 0 {
		return checkup.Answer{}, errdefs.ErrNotFound
	}
	app := c.apps()[i]
	a := checkup.Answer{Name: name}
	var mu sync.Mutex
	a.Findings = each(app.Services, func(h health.Service) []Finding {
		one, err := c.whyService(h.ID)
		if err != nil {
			return about("service "+h.Name, problem("unchecked", Fix{}, "it was not checked: %v", err))
		}
		mu.Lock()
		defer mu.Unlock()
		a.Checked = append(a.Checked, h.Name+": "+strings.Join(one.Checked, "; "))
		return one.Findings
	})
	slices.Sort(a.Checked)
	a.Findings = withConditions(a.Findings, where(app.Conditions, func(c health.Condition) bool {
		// The others have come with their services.
		if c.ObjectType == "service" {
			return c.Code == health.FailedDeploy
		}
		return c.IsAdvice() || !slices.ContainsFunc(app.Conditions, func(o health.Condition) bool { return o.Cause == c.Subject() })
	}))
	c.traceVolumesToNodes(a.Findings)
	a.State = stateOfApp(app, a.Findings)
	return a, nil
}

// stateOfApp begins with the leader's word, which "skein status" shows. Problems that are no matter of health only add to it.
func stateOfApp(app health.App, found []Finding) string {
	state := string(app.State)
	switch {
	case app.Stopped != nil && app.State == health.Healthy:
		return "stopped"
	case app.State != health.Healthy || !checkup.HasProblem(found):
		return state
	case slices.ContainsFunc(app.Conditions, func(c health.Condition) bool { return c.Code == health.FailedDeploy }):
		return state + ", but its last deploy has failed"
	}
	return state + " as far as its tasks and its clients' requests show, but further checks have found a problem"
}

// checkStarting explains a service that is down although nothing is wrong with it.
func (s *service) checkStarting() []Finding {
	if !s.health().Has(health.Starting) {
		return nil
	}
	return about("service "+s.Spec.Name, advice(string(health.Starting), Fix{}, "it is down until one of its tasks has started"))
}

// whyRoute explains the service that gets the requests for HOST[/PATH] or a URL.
func (c *cluster) whyRoute(address string) (checkup.Answer, error) {
	r, ok := route.Lookup(c.routes(), address)
	if !ok {
		return checkup.Answer{}, errdefs.ErrNotFound
	}

	c.asked = r.Name
	a, err := c.whyService(r.ServiceID)
	a.Name = r.Name
	a.State = fmt.Sprintf("routed to service %s: %s", r.Service, a.State)
	return a, err
}

// names are what a misspelt one may mean.
func (c *cluster) names() (names []string) {
	for _, s := range c.allServices() {
		names = append(names, s.Spec.Name, s.Spec.Labels[stackLabel])
	}
	for _, r := range c.routes() {
		names = append(names, r.Name)
	}
	for _, n := range c.nodes {
		names = append(names, hostname(n))
	}
	return names
}
