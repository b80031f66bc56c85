package answers

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/specdefault"
	"skein/manager/diagnose"
	"skein/manager/lineage"
	"skein/manager/store"
)

// This file says who is to blame, and tells the user what has failed and which setting would change the outcome.

const (
	maxNamedPaths = 3
	ifSlowToStart = "If it needs longer to start, give it a health check that passes only once it is ready, or a longer update_config.monitor"

	awaitingRecovery = "requests fail; waiting for the site to recover"
	awaitingCallers  = "requests fail; going on, since its callers change too"
	watchingCallers  = "its callers are updated; checking whether the errors have ended"
	comparingWithOld = "some requests fail; comparing with the old version"
)

// ifIntended names the way through for a release that is meant to return errors, or is the first half of a breaking change.
func (r *review) ifIntended() string {
	switch r.change.Command {
	case DockerStackDeploy:
		return `If these answers are intended, add skein.compare-answers: "off" to the service's deploy.labels and deploy the file`
	case ServiceUpdate:
		// Without --force, a label would leave a paused update paused.
		return `If these answers are intended, repeat the update with "--force --label-add skein.compare-answers=off". That label stays until you remove it`
	}
	return `If these answers are intended, set x-skein: {compare-answers: "off"} on the service and deploy the file`
}

func (r *review) faultOfOutage(seen outage) *Fault {
	what := r.describeOutage()
	suspects := r.suspects()
	switch backends := r.change.BackendsOf(r.tx, r.svc); {
	case r.wasDown():
		return r.excused(what, r.svc.Name+" was already down before this change")
	case seen.oldFails && len(backends) == 0:
		return r.excused(what, "the old version fails the same requests")
	case seen.oldFails:
		// The old task of a front server passes its requests on to the new version behind it, so it acquits only its own successor.
		suspects = backends
	case seen.oldServes:
		suspects = []string{r.svc.Name}
		what += ", while the old version answers"
	}
	what += r.clients.ExplainShedding()

	advice := r.ifIntended()
	if seen.mayBeStarting {
		advice = ifSlowToStart
		if seen.oldServes && specdefault.UpdateConfig(r.svc.Spec.UpdateConfig).Order == swarm.UpdateOrderStartFirst {
			advice += ". If it waits for a lock that the old task holds, set update_config to order: stop-first"
		}
		advice += ". " + r.ifIntended()
	}
	if !seen.oldServes {
		advice += r.adviseDirectRoute()
	}
	return r.blame(suspects, what, advice)
}

func (r *review) faultOfRegression(v Verdict) *Fault {
	what := v.String() + r.failedPaths() + r.clients.ExplainShedding()
	fault := r.blame([]string{r.svc.Name}, what, r.ifIntended())
	fault.Down = r.degraded(what)
	return fault
}

func (r *review) faultOfSlowness() *Fault {
	what := "the queue sheds requests because " + r.clients.overload.describeSlowness()
	fault := r.blame([]string{r.svc.Name}, what, r.ifIntended())
	fault.Down = r.degraded(what)
	return fault
}

func (r *review) faultOfBackends(backends []string, withoutNew, withNew Count, mayBeStarting bool) *Fault {
	what := fmt.Sprintf("%d of %d requests to %s failed with the new tasks in rotation%s, and %d of %d without them",
		withNew.Failed, withNew.Requests, r.svc.Name, r.failedPaths(), withoutNew.Failed, withoutNew.Requests)

	advice := r.ifIntended()
	if mayBeStarting {
		advice = ifSlowToStart + ". " + r.ifIntended()
	}
	advice += r.adviseDirectRoute()

	text := fmt.Sprintf("the site returns errors since the change of %s: %s. %s. %s", strings.Join(backends, ", "), what, seeLogs(backends), advice)
	return &Fault{Cause: r.cause(backends[0], text), Services: backends, Down: r.degraded(what)}
}

// adviseDirectRoute returns further sentences for a verdict that had to wait for a caller, and else nothing.
func (r *review) adviseDirectRoute() string {
	if len(r.callers.letThrough) == 0 {
		return ""
	}

	const text = ". The update went on despite the errors, because a caller changed too. " +
		"To stop a bad version at its first task, route its path, such as /api, straight to %s"
	return fmt.Sprintf(text, strings.Join(r.callers.letThrough, ", "))
}

func (r *review) faultOfLastingErrors(seen Count) *Fault {
	const excuse = "the errors could not be compared with the old version"

	suspects := r.suspects()
	what := fmt.Sprintf("%d of the last %d requests to %s failed%s", seen.Failed, seen.Requests, r.svc.Name, r.failedPaths())
	what += r.allClients.ExplainShedding()
	toUndo := r.change.Stack
	if r.change.Command == ServiceUpdate {
		toUndo = suspects[0]
	}

	text := fmt.Sprintf(`requests keep failing since the change of %s: %s. Nothing was rolled back, since %s. To go back, run "skein rollback %s". %s`,
		strings.Join(suspects, ", "), what, excuse, toUndo, seeLogs(suspects))
	return &Fault{Cause: r.cause(suspects[0], text), Services: suspects, Excuse: excuse, Uncompared: true, Down: r.degraded(what)}
}

// exemption is the finding about a routed service whose fault does not count.
func exemption(svc *store.Service) finding {
	const text = `warning: requests to %s fail. That is no verdict, since a changed service behind it has compare-answers: "off"`
	return finding{warnings: []string{fmt.Sprintf(text, svc.Name)}}
}

// seeLogs names grep, because unlike "skein logs" it also finds the tasks and services that a rollback removes.
func seeLogs(services []string) string {
	return fmt.Sprintf(`Look for the cause in the logs: "skein grep '' %s"`, strings.Join(services, " "))
}

func (r *review) blame(suspects []string, what, advice string) *Fault {
	details := fmt.Sprintf("%s. %s. %s", what, seeLogs(suspects), advice)
	text := fmt.Sprintf("the new version of service %s returns errors or does not respond: %s", r.svc.Name, details)
	if !slices.Equal(suspects, []string{r.svc.Name}) {
		text = fmt.Sprintf("the site is down since the change of %s: %s", strings.Join(suspects, ", "), details)
	}
	return &Fault{Cause: r.cause(suspects[0], text), Services: suspects}
}

func (r *review) excused(what, excuse string) *Fault {
	text := fmt.Sprintf(`the site is down: %s. Nothing was rolled back, since %s. See "skein why %s"`, what, excuse, r.svc.Name)
	suspects := r.suspects()
	return &Fault{Cause: r.cause(suspects[0], text), Services: suspects, Excuse: excuse}
}

// cause names the oldest new task of a service, whose log is the likeliest to explain the failure.
func (r *review) cause(service, message string) project.Cause {
	cause := project.Cause{Service: service, Message: message}
	if svc := r.tx.ServiceByName(service); svc != nil {
		if t := VersionOf(r.tx, svc.Id, lineage.UpToDate(r.tx, svc)).oldest; t != nil {
			cause.Task = t.ID
			cause.Node = r.tx.Node(t.NodeID).GetHostname()
		}
	}
	return cause
}

func (r *review) describeOutage() string {
	var failures []string
	var hasTimedOut bool
	for _, name := range r.failingRoutes() {
		answer := r.routes[name].next.answer
		failures = append(failures, describeTest(name, answer))
		hasTimedOut = hasTimedOut || answer.Status == 0
	}

	// A test request may only have waited behind the clients' requests for a slow page.
	if paths := r.failedPaths(); hasTimedOut && paths != "" {
		failures = append(failures, "and requests of clients fail too"+paths)
	}
	if len(failures) > 0 {
		return strings.Join(failures, ", ")
	}

	recent := r.recent()
	if refused := Refused(recent); 2*refused > recent.Requests {
		return fmt.Sprintf("%d of the last %d requests to %s were refused, most with %s",
			refused, recent.Requests, r.svc.Name, describeStatus(CommonestRefusal(recent)))
	}
	return fmt.Sprintf("%d of the last %d requests to %s failed%s", CountOf(recent).Failed, max(recent.Requests, CountOf(recent).Failed), r.svc.Name, r.failedPaths())
}

func describeTest(routeName string, a diagnose.TestAnswer) string {
	if !strings.Contains(routeName, "/") {
		routeName += "/"
	}
	if a.Loops {
		return "GET " + routeName + " is redirected in a loop"
	}
	return "GET " + routeName + " gets " + describeResponse(a.Status, a.BrokeOff)
}

func describeResponse(status int, brokeOff bool) string {
	if brokeOff {
		return "a response that breaks off"
	}
	return describeStatus(status)
}

func describeStatus(status int) string {
	if status == 0 || status == route.ClientGone {
		return "no answer in time"
	}
	return strings.TrimSpace(fmt.Sprint(status, " ", http.StatusText(status)))
}

// failedPaths returns, in brackets, the requests that the new version has failed most often. It is empty if no proxy has named any.
func (r *review) failedPaths() string {
	counts := map[string]int{}
	for _, f := range failuresSince(r.earlierFailures, r.traffic.Failures) {
		if slices.Contains(r.next.Revisions, f.Revision) {
			counts[f.Path+" gets "+describeResponse(f.Status, f.BrokeOff)]++
		}
	}
	if len(counts) == 0 {
		return ""
	}
	paths := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b)) })
	return " (" + strings.Join(paths[:min(len(paths), maxNamedPaths)], ", ") + ")"
}

// failuresSince returns the end of a list that was added after an earlier reading. The list drops its oldest entries as it grows. If it
// looks unchanged, it may have filled up with the same failure again, and is returned whole.
func failuresSince(earlier, current []route.Failure) []route.Failure {
	for kept := min(len(earlier), len(current)); kept > 0; kept-- {
		if !slices.Equal(earlier[len(earlier)-kept:], current[:kept]) {
			continue
		}
		if kept < len(current) {
			return current[kept:]
		}
		break
	}
	return current
}

func (r *review) describeDoubt(recall *route.Split) string {
	seen := r.outage()
	switch {
	case recall == nil, seen.oldFails, seen.oldOverloaded:
		return awaitingRecovery
	case recall.Percent == 0:
		return "the new version fails its requests; the old one serves meanwhile"
	}
	return comparingWithOld
}

// notes returns what the user of a change that succeeds should know about the service.
func (r *review) notes() []string {
	total := CountOf(r.clients.Samples.sum().New)
	replaced := len(r.before.Old) > 0 && !slices.Contains(r.before.Old, r.next.Revisions[0])
	isTested := r.passesSomeTest() || r.newRoutes != nil // The tests of new routes report their own result.
	switch {
	case r.hadErrors:
		const text = "%d of %d requests to %s failed during this change%s. Check it with: skein logs %[3]s"
		return []string{fmt.Sprintf(text, total.Failed, total.Requests, r.svc.Name, r.failedPaths()+r.clients.ExplainShedding())}
	case replaced && total.Requests == 0 && !isTested:
		return []string{"Did not compare the error rate of " + r.svc.Name + ": no request has reached the new version"}
	}
	return nil
}
