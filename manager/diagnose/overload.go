package diagnose

import (
	"fmt"
	"math"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/knowndb"
	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/demand"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
)

// This file explains a service that gets more requests than it can serve.

const (
	// manyOpen requests at one replica are more than most servers have workers.
	manyOpen = 10
	// unknownDemand stands in for a multiple that cannot be measured. With its headroom, it doubles the replicas.
	unknownDemand = 1.6
	// limitLabel sets max-concurrency for all routes of a service.
	limitLabel = route.Label + ".max-concurrency"
)

// explainOverload is for a service whose queue sheds requests.
func (s *service) explainOverload(r health.Reason) Finding {
	rates := s.health().Traffic.Rates

	var fix Fix
	switch {
	case rates.Unplaced > 0:
		fix = s.meetDemand()
	case rates.Arrivals > 0:
		fix = fix.WithNote("No request was shed in the last seconds.")
	}
	return s.withLoad(problem(string(health.Overloaded), fix, "%s", r.Text), s.openRequests())
}

// meetDemand is the fix for a service whose requests queue at the proxies.
func (s *service) meetDemand() Fix {
	multiple := s.health().Traffic.Rates.Demand
	switch {
	case multiple > 0:
		return s.addCapacity(multiple)
	case s.limit() == demand.Learned:
		return Fix{}.WithNote("Skein holds page loads back while the app works off its backlog. Ask again in half a minute for the number of replicas that it needs.")
	}
	return s.addCapacity(unknownDemand)
}

// checkPileUp finds overload that sheds no request, where the queue is inside the app. Long polls and WebSockets are open requests
// too, so their number only explains trouble that something else has shown.
func (s *service) checkPileUp(stalls bool) []Finding {
	judged := s.health()
	rates := judged.Traffic.Rates

	fallsBehind := rates.Arrivals > load.Tolerance*rates.Responses
	suffers := judged.Has(health.Slow, health.Hangs) || fallsBehind && (stalls || s.failsHealthChecks())
	if !suffers || rates.Arrivals == 0 || judged.Has(health.Overloaded) {
		return nil
	}

	// A learned limit sheds nothing while visitors are patient, so its queue is the only sign then.
	open := s.openRequests()
	queuesPageLoads := s.limit() == demand.Learned && open.Queued > 0
	if !queuesPageLoads && open.InFlight-open.LimitedInFlight-open.Held < manyOpen*s.servingReplicas() {
		return nil
	}

	f := advice(string(health.Overloaded), s.relievePileUp(), "it looks overloaded: requests pile up inside the app")
	if s.failsHealthChecks() {
		f.Cause += ", and health checks fail behind them"
	}
	if judged.Has(health.Slow, health.Hangs, health.Requests, health.Unhealthy) {
		f.Severity = checkup.Problem
	}

	if s.limit() == demand.Learned {
		return []Finding{s.withLoad(f, open)}
	}
	return []Finding{s.withLoad(f, open), s.adviseLimit()}
}

func (s *service) relievePileUp() Fix {
	if s.limit() == demand.Learned {
		return s.meetDemand()
	}

	// An app that works for clients who have left can do more than its responses show.
	seen := s.health().Traffic
	wasted := seen.Errors + seen.Statuses[route.ClientGone]
	if seen.Rates.Responses == 0 || 10*wasted >= seen.Requests {
		return s.addCapacity(unknownDemand)
	}
	return s.addCapacity(seen.Rates.Arrivals / seen.Rates.Responses)
}

// withEffects appends what counts and test requests show. Of an overload, slow and lost requests are details, and no further problems.
func (s *service) withEffects(found, effects []Finding) []Finding {
	at := slices.IndexFunc(found, func(f Finding) bool { return f.Check == string(health.Overloaded) && f.Severity == checkup.Problem })
	if at < 0 {
		return slices.Concat(found, effects, s.checkLongPolls())
	}

	for _, f := range effects {
		hasOwnFix := f.Fix.Command != "" || f.Fix.Note != ""
		if slices.Contains([]string{string(health.Slow), string(health.Hangs), "probe"}, f.Check) && !hasOwnFix {
			found[at] = found[at].With(f.Cause)
		} else {
			found = append(found, f)
		}
	}
	return found
}

func (s *service) limit() demand.Limit {
	return demand.LimitOf(s.Spec.Labels, s.health().Traffic.Rates.LimitedArrivals > 0)
}

// adviseLimit tells how to move the queue out of the app.
func (s *service) adviseLimit() Finding {
	const check, cause = "no-request-limit", "without max-concurrency, an overloaded app works for visitors who have left"

	workers := "the number of workers of one replica"
	if s.upstream != nil && !s.upstream.keepsData {
		workers = fmt.Sprintf("the number of all workers of %s, divided by the replicas of %s", s.upstream.Spec.Name, s.Spec.Name)
	}

	// The label would also limit the routes that were left out on purpose.
	if s.limit() == demand.Written {
		return advice(check, Fix{}.WithNote("Set it on the busy route too, to %s.", workers), cause)
	}

	fix := s.update("--detach --label-add {}={}", limitLabel, need("WORKERS"))
	return advice(check, fix.WithNote("WORKERS is %s. This limits all its routes: long polls need one without a limit.", workers), cause)
}

// failsHealthChecks takes any failure, since a command such as curl may give up before the timeout of its check.
func (s *service) failsHealthChecks() bool {
	return slices.ContainsFunc(slices.Concat(s.slots...), func(t api.Task) bool {
		why := t.Reason
		if runs(t) {
			return why.Check != reason.CheckPassing
		}
		return (why.Code == reason.ProbeTimeout || why.Code == reason.Unhealthy) && s.now.Sub(t.Status.Timestamp) < lately
	})
}

// servingReplicas is at least 1, since a health check may just have ended the last task.
func (s *service) servingReplicas() int { return max(1, len(s.running)) }

// openRequests has the sums of all nodes.
func (s *service) openRequests() route.Traffic {
	routes := list[route.Status](s.cluster, "/skein/routes?name="+s.ID)
	if len(routes) == 0 {
		return route.Traffic{}
	}
	return orZero(routes[0].Traffic)
}

// withLoad adds the figures, and the advice that holds for any overload.
func (s *service) withLoad(f Finding, open route.Traffic) Finding {
	rates := s.health().Traffic.Rates
	replicas := float64(s.servingReplicas())
	atTasks := max(0, open.InFlight-open.Held-open.Queued)

	openPerReplica := math.RoundToEven(float64(atTasks) / replicas)
	noun := "requests"
	if openPerReplica == 1 {
		noun = "request"
	}

	const text = "for each replica, through all nodes: %.1f arrivals/s, %.1f responses/s, %.0f open %s"
	figures := fmt.Sprintf(text, rates.Arrivals/replicas, rates.Responses/replicas, openPerReplica, noun)
	if open.Queued > 0 {
		figures += fmt.Sprintf(", %.0f in the queue", float64(open.Queued)/replicas)
	}

	if s.upstream != nil {
		f.Cause += "; it waits for service " + s.upstream.Spec.Name
	}
	if node := s.emptyNode(); node != "" {
		f.Fix = f.Fix.WithNote("Node %s runs none of its replicas. To move some there: skein rebalance --apply %s.", node, shellquote.Word(s.Spec.Name))
	}

	f.Fix = f.Fix.WithNote("More replicas do not help a slow database. To see what takes the time: skein requests %s --by path", shellquote.Word(s.Spec.Name))
	return f.With(figures)
}

// emptyNode names a node that has no task of the service, and would get one by a rebalance.
func (s *service) emptyNode() string {
	var moves []endpoint.TaskMove
	if s.get(endpoint.PlanRebalance.Path+"?service="+s.ID, &moves) != nil {
		return "" // The caller may not rebalance.
	}

	for _, move := range moves {
		hasTask := slices.ContainsFunc(s.running, func(t api.Task) bool { return t.NodeID == move.ToNode })
		if !hasTask && !move.Moving {
			return move.ToHostname
		}
	}
	return ""
}

// ceiling returns the number beyond which the autoscaler has found replicas useless, or 0.
func (s *service) ceiling() int {
	var status load.Status
	if !load.Autoscaled(&s.Spec) || s.get("/skein/load/"+s.ID, &status) != nil {
		return 0
	}
	return orZero(status.Scaling).Ceiling
}

// scaleBy is the fix for a load that is a multiple of what the running replicas complete.
func (s *service) scaleBy(multiple float64) Fix {
	if known, isDatabase := knowndb.OfImage(orZero(s.Spec.TaskTemplate.ContainerSpec).Image); isDatabase {
		return Fix{}.WithNote("It runs %s, whose replicas would not share their data. Give it more CPU or memory.", known.Name)
	}
	if ceiling := s.ceiling(); ceiling > 0 {
		return Fix{}.WithNote("The autoscaler has tried more replicas of %s than %d, and they did not help. Look at what they share: a service behind them, or the node's CPUs.", s.Spec.Name, ceiling)
	}
	if s.Spec.Mode.Replicated == nil {
		return Fix{}.WithNote("A global service gets more replicas only with more nodes.")
	}

	needed := demand.Replicas(s.servingReplicas(), multiple)
	if wanted := int(orZero(s.Spec.Mode.Replicated.Replicas)); wanted >= needed {
		return Fix{}.WithNote("Only %d of the %d replicas of %s run yet.", len(s.running), wanted, s.Spec.Name)
	}
	if !load.Autoscaled(&s.Spec) {
		return run("skein scale {}={}", s.Spec.Name, needed)
	}

	if _, most := load.Bounds(&s.Spec); most < needed {
		return s.update("--detach --label-add {}={}", setting.AutoscaleMax.Name, needed)
	}
	if len(route.Of(s.Spec.Labels)) == 0 { // It can have no concurrency target.
		return Fix{}.WithNote(`%s needs about %d replicas, which its max allows. If "skein autoscale ls" shows no growth, raise its min.`, s.Spec.Name, needed)
	}
	return Fix{}.WithNote(`It needs about %d replicas, which its max allows. If "skein autoscale ls" shows no growth, set a concurrency target below the workers of one replica.`, needed)
}

// checkTargets finds autoscaling that would not react to overload.
func (s *service) checkTargets() (found []Finding) {
	var sizes []swarm.Resources
	for _, n := range s.nodes {
		sizes = append(sizes, n.Description.Resources)
	}

	for _, text := range load.UnreachableTargets(&s.Spec, sizes) {
		found = append(found, advice("autoscale-target", Fix{}, "%s", text))
	}
	return about("service "+s.Spec.Name, found...)
}
