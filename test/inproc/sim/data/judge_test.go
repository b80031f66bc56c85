// This file judges the five rules of rollouts. From the store it reads what the cluster ordered, believed and announced. Whether that was
// right it decides from the script and from the processes, without the product's own predicates.

package data

import (
	"maps"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/adjusted"
)

const (
	keepsServing = "1 no stop without a replacement"
	lastGood     = "2 back to the last good version"
	ownFaults    = "3 judged for what it caused"
	hasEvidence  = "4 success needs evidence"
	keepsSpread  = "5 the spread gets no worse"
)

// clearSample is how many answers of each version leave no doubt that one fails all requests and the other does not.
const clearSample = 40

// inTransit is how long a decision may be on its way into the log. News that is younger may have overtaken it.
const inTransit = 30 * time.Millisecond

// images has the image of each service.
type images map[string]string

func imagesOf(tx store.ReadTx) images {
	return images{web: imageOf(stackService(tx, web)), worker: imageOf(stackService(tx, worker))}
}

// expectations is what the person of a history may count on.
type expectations struct {
	open      *change        // the newest change, until its outcome is judged
	previous  images         // what a rollback of the stack must bring back; nil if changes overlapped
	scaled    map[string]int // replicas by service
	rotating  string         // content of the secret that is being rolled out
	secret    string         // content that was rolled out, and must stay
	balance   map[string]balance
	lastFault time.Time
	errors    errorSpell // the newest
	verdict   lastVerdict
	stopping  bool // the person has asked for the stack to stop
}

// change is a new image for one service.
type change struct {
	service      string
	image        string
	deployID     string // empty for "service update"
	began        time.Time
	before       images
	fromRest     bool            // the images before were good, and fully rolled out
	starved      bool            // at some time the nodes left it no way to go on
	written      bool            // the service has had the image
	stoppedEarly map[uint64]bool // the slots whose old task was stopped before a new one was proven
	wasDown      bool            // no task of the service ran on a node that was up
	undoneAt     time.Time       // when the service lost it again
	metRotation  bool            // a secret of the service was rotated before the verdict
}

func (c *change) isByHand() bool { return c.deployID == "" }

// balance is the difference between the fullest and the emptiest node or zone, when a service was last at rest.
type balance struct {
	skew    int
	serving []*process
	at      time.Time
	// grewInUpdate: replicas were added since, beside an update that had moved others. They were placed for its success, and a rollback
	// moves no task that serves.
	grewInUpdate bool
}

// beginChange gives up what was expected of the last change, because a person now overrides it.
func (r *rollouts) beginChange() (before images, fromRest bool) {
	r.judge()
	var deploys []project.Deploy
	if err := r.call("GET /skein/deploys", "", nil, &deploys); err != nil {
		panic(err)
	}
	deploying := slices.ContainsFunc(deploys, func(d project.Deploy) bool { return !d.State.Done() })
	r.inspect(func(tx store.ReadTx) {
		before = imagesOf(tx)
		fromRest = !deploying && r.atRest(tx, web) && r.atRest(tx, worker)
		r.open = nil
		r.previous = nil
		if secretOf(tx, stackService(tx, web).Spec) != r.rotating {
			r.rotating = "" // It went back unfinished. If a deploy brings that content, it may go back with the deploy.
		}
	})
	return before, fromRest
}

func updateState(svc *store.Service) swarm.UpdateState {
	return swarm.UpdateState(svc.UpdateStatus.GetState())
}

func isUpdating(svc *store.Service) bool {
	return updateState(svc) == swarm.UpdateStateUpdating || updateState(svc) == swarm.UpdateStateRollbackStarted
}

// atRest reports whether exactly the replicas of a service serve, all with its image, which is a good one.
func (r *rollouts) atRest(tx store.ReadTx, service string) bool {
	svc := stackService(tx, service)
	serving := r.serving(service)
	for _, p := range serving {
		if p.image != imageOf(svc) || p.secret != serving[0].secret || !p.passedBy(time.Now()) {
			return false
		}
	}
	return behaviour(imageOf(svc)) == good && !isUpdating(svc) && len(serving) == adjusted.Replicas(tx, svc)
}

// hasEnded reports whether a service has come as far as it can without a person.
func (r *rollouts) hasEnded(tx store.ReadTx, service string) bool {
	svc := stackService(tx, service)
	if service == web && r.lacksRoom(tx) {
		return true
	}
	switch behaviour(imageOf(svc)) {
	case good:
		return r.atRest(tx, service)
	case crashes, crashesLate:
		return !isUpdating(svc)
	}
	return true
}

// lacksRoom reports whether the usable nodes are too small for the replicas of web, and for an extra one if its update needs that.
func (r *rollouts) lacksRoom(tx store.ReadTx) bool {
	needed := adjusted.Replicas(tx, stackService(tx, web))
	if r.order == "start-first" {
		needed++
	}
	return needed > r.usableNodes()*r.room()
}

// believedRunning reports whether a process has really become ready, and the leader has neither stopped it nor heard of its end.
func believedRunning(tx store.ReadTx, p *process) bool {
	t, exists := tx.TaskRef(p.taskID)
	if !exists || p.readyAt.IsZero() {
		return false
	}
	justHeard := t.State().Terminal() && time.Since(time.Unix(0, t.Task().Updated)) < inTransit
	return t.Desired() == api.TaskRunning && (t.State() == api.TaskRunning || justHeard)
}

// judgeStops runs after each entry of the log, and checks rule 1 for the good processes that it has ordered to stop.
func (r *rollouts) judgeStops(tx store.ReadTx) {
	for _, p := range r.newlyStopped(tx) {
		if r.stopping || behaviour(p.image) != good {
			continue
		}
		r.counts["stops judged"]++
		r.judgeEviction(tx, p)
		if fault := r.faultOfStop(tx, p); fault != "" {
			r.violate(keepsServing, "%v is stopped, but %s", p, fault)
		}
		r.judgeCapacity(tx, p)
	}
}

// newlyStopped notes the orders to stop. It returns those of their processes that served, on a node that is not drained.
func (r *rollouts) newlyStopped(tx store.ReadTx) (stopped []*process) {
	for _, p := range r.processes {
		if p.unwanted || p.ended {
			continue
		}
		t, exists := tx.TaskRef(p.taskID)
		if exists && t.Desired() <= api.TaskRunning {
			continue
		}
		// A task that came up while the order was on its way did not serve when that was given.
		served := p.serves() && exists && t.State() == api.TaskRunning && time.Since(time.Unix(0, t.Task().Started)) > inTransit
		p.unwanted = true
		r.note("%v is ordered to stop", p)
		drained := tx.Node(p.machine.id).Availability == "drain" || time.Since(r.drainSeen[p.machine]) < time.Second
		if served && !drained {
			stopped = append(stopped, p)
		}
	}
	return stopped
}

// isScaledAway reports whether the slot of a process is gone, and enough others are left.
func isScaledAway(tx store.ReadTx, p *process) bool {
	svc := stackService(tx, p.service)
	wantedSlots := map[uint64]bool{}
	for _, t := range tx.TasksByService(svc.Id) {
		if t.Desired < api.TaskRemove {
			wantedSlots[t.Slot] = true
		}
	}
	return !wantedSlots[p.slot] && len(wantedSlots) >= adjusted.Replicas(tx, svc)
}

// isLone reports whether no other replica than that of a process runs or starts on a node that is up.
func isLone(tx store.ReadTx, p *process) bool {
	for _, t := range tx.TasksByService(stackService(tx, p.service).Id) {
		if t.Slot != p.slot && t.Live() && t.Desired == api.TaskRunning && isKnownUp(tx.Node(t.NodeID)) {
			return false
		}
	}
	return true
}

// isKnownUp reports whether a node has been ready for so long that the last decision has seen it.
func isKnownUp(node *store.Node) bool {
	status := node.GetStatus()
	return status.GetState() == "ready" && time.Since(time.Unix(0, status.GetSince())) > inTransit
}

// reservationsLeaveNoRoom reports whether the leader knows of no node that could take another task of web.
func (r *rollouts) reservationsLeaveNoRoom(tx store.ReadTx) bool {
	reserving := map[string]int{} // by node
	for _, t := range tx.TasksByService(stackService(tx, web).Id) {
		if t.Live() {
			reserving[t.NodeID]++
		}
	}

	for _, node := range tx.Nodes() {
		if isKnownUp(node) && node.Availability == "active" && reserving[node.Id] < r.room() {
			return false
		}
	}
	return true
}

// faultOfStop says why a serving process should have gone on, or returns "".
func (r *rollouts) faultOfStop(tx store.ReadTx, stopped *process) string {
	if isScaledAway(tx, stopped) {
		return ""
	}
	svc := stackService(tx, stopped.service)
	var replaced, prepared, othersServe, oldRemains, newPassed bool
	for _, p := range r.processes {
		if p.service != stopped.service || p == stopped {
			continue
		}
		runs := believedRunning(tx, p)
		isWorse := r.isKnownUnreachable(tx, p) && stopped.machine.reaches() && !stopped.machine.isImpaired()
		replaced = replaced || runs && p.slot == stopped.slot && !isWorse
		prepared = prepared || !p.unwanted && p.readyAt.IsZero() && p.slot == stopped.slot
		othersServe = othersServe || runs
		oldRemains = oldRemains || runs && p.image == stopped.image
		newPassed = newPassed || p.image == imageOf(svc) && p.passedBy(time.Now())
	}

	// The manual's exception, if Skein has chosen the order: "stops first, even a single replica".
	isLoneWithoutRoom := stopped.service == web && isLone(tx, stopped) && r.reservationsLeaveNoRoom(tx)
	stopsFirst := r.order == "stop-first" || r.order == "default" && isLoneWithoutRoom
	givesWay := r.order == "default" && r.variant == "tight" && stopped.service == web && othersServe
	status := tx.Node(stopped.machine.id).Status
	down := status.GetState() == "down"
	knownDown := down && time.Since(time.Unix(0, status.GetSince())) > inTransit
	switch {
	case !stopsFirst && r.isFallback(svc, stopped) && !down && !oldRemains && !newPassed:
		return "it is the last of its version, and no new task has passed its monitor time"
	case replaced:
		return ""
	case !stopsFirst && !givesWay:
		return "its replacement is not ready"
	case behaviour(imageOf(svc)) == tooLarge && !prepared:
		return "its replacement fits nowhere"
	case knownDown && !prepared:
		return "it is only cut off, and no node has a replacement"
	}
	return ""
}

// isFallback reports whether a process is of the version to which the open change would return. An update by hand keeps none for a
// service without routes.
func (r *rollouts) isFallback(svc *store.Service, p *process) bool {
	c := r.open
	if c == nil || !c.fromRest || c.isByHand() && c.service != web {
		return false
	}
	return c.image == imageOf(svc) && p.image != c.image
}

// judge checks rules 2 to 5.
func (r *rollouts) judge() {
	var deploy project.Deploy
	if r.open != nil && !r.open.isByHand() {
		if err := r.call("GET /skein/deploys/{id}", r.open.deployID, nil, &deploy); err != nil {
			panic(err)
		}
	}
	r.inspect(func(tx store.ReadTx) {
		if r.usableNodes() < len(r.machines) {
			r.lastFault = time.Now()
		}
		r.followErrors(tx)
		if r.open != nil {
			r.followChange(tx, r.open, deploy)
		}
		for _, service := range shopServices {
			r.judgeReplicas(tx, service)
			if r.atRest(tx, service) {
				r.judgeSpread(tx, service)
			}
		}
		if r.atRest(tx, web) {
			r.judgeSecret()
		}
	})
}

func (r *rollouts) followChange(tx store.ReadTx, c *change, deploy project.Deploy) {
	svc := stackService(tx, c.service)
	c.wasDown = c.wasDown || !c.written && isOnDownNodes(tx, c.service)
	c.starved = c.starved || r.usableNodes() == 0 || r.mostAreImpaired() || r.lacksRoom(tx)
	if imageOf(svc) == c.image {
		c.written = true
	} else if c.written && c.undoneAt.IsZero() {
		c.undoneAt = time.Now()
	}
	r.judgeRollbackPace(c)
	if c.isByHand() {
		deploy.Ended = time.Now()
		deploy.Cause = &project.Cause{Message: svc.UpdateStatus.GetMessage()}
		deploy.State = map[swarm.UpdateState]project.State{
			swarm.UpdateStateCompleted:         project.Succeeded,
			swarm.UpdateStatePaused:            project.Failed,
			swarm.UpdateStateRollbackPaused:    project.Failed,
			swarm.UpdateStateRollbackCompleted: project.RolledBack,
		}[updateState(svc)]
		if deploy.State == project.Succeeded && !c.undoneAt.IsZero() {
			deploy.State = project.RolledBack // the status is that of a rotation which has followed the rollback
		}
	}
	if !deploy.State.Done() {
		return
	}
	r.open = nil
	r.verdict = lastVerdict{Deploy: deploy, well: r.isWell(tx), looks: healthLooks}
	r.note("the change to %s: %s %s", c.image, deploy.State, encode(deploy.Cause))
	r.counts[behaviour(c.image)+" "+string(deploy.State)]++
	if c.isByHand() {
		r.counts[behaviour(c.image)+" "+string(deploy.State)+" by hand"]++
	}

	if deploy.State == project.Succeeded {
		r.judgeSuccess(c, deploy.Ended)
	} else {
		r.judgeFailure(tx, c, deploy.Verdict)
	}
}

func (r *rollouts) judgeRollbackPace(c *change) {
	unhindered := c.fromRest && r.order != "stop-first" && r.variant != "tight" && r.lastFault.Before(c.began)
	if !unhindered || c.undoneAt.IsZero() || time.Since(c.undoneAt) < slowStop/2 {
		return
	}
	serving := r.serving(c.service)
	if len(serving) == 0 || slices.ContainsFunc(serving, func(p *process) bool { return p.image == c.image }) {
		r.violate(lastGood, "the start-first rollback of %s is not through after %v", c.image, slowStop/2)
	}
}

func (r *rollouts) judgeSuccess(c *change, at time.Time) {
	if slices.ContainsFunc(r.machines, (*machine).isDetected) {
		r.counts["succeeded beside an unfit node"]++
	}
	if !slices.ContainsFunc(r.processes, func(p *process) bool { return p.image == c.image && p.passedBy(at) }) {
		r.violate(hasEvidence, "%s succeeded, and none of its tasks had outlived the monitor time", c.image)
	}
	if c.fromRest && behaviour(c.image) == answersErrors && min(r.answered[c.image], r.answered[c.before[web]]) >= clearSample {
		r.violate(hasEvidence, "%s succeeded, and had failed all of its %d requests", c.image, r.answered[c.image])
	}
	if c.fromRest && behaviour(c.image) == good {
		r.previous = c.before
	}
}

func (r *rollouts) judgeFailure(tx store.ReadTx, c *change, verdict project.Verdict) {
	file := maps.Clone(c.before)
	file[c.service] = c.image
	isBlameless := behaviour(file[web]) == good && behaviour(file[worker]) == good && !c.starved

	// Nobody can tell errors that merely coincide with a change from its own. They may fail it, but are no reason to roll it back.
	if isBlameless && r.errors.makesSiteWorse(c.began, time.Now()) {
		if got := imagesOf(tx); verdict.State != project.Failed || !maps.Equal(got, file) {
			r.violate(ownFaults, "%s has caused no errors, and is %s with %v: %s", c.image, verdict.State, got, encode(verdict.Cause))
		}
		return
	}

	if isBlameless {
		r.violate(ownFaults, "%s is %s: %s", c.image, verdict.State, encode(verdict.Cause))
	}

	// Where the file names no failure action, an update by hand pauses on request, and rather than bring a replaced secret back.
	pauses := c.isByHand() && r.order == "default" && (r.fileHas(pausesByHand) || c.metRotation)
	staysDown := c.wasDown && behaviour(c.image) == answersErrors
	if got := imagesOf(tx); c.fromRest && !pauses && !staysDown && !maps.Equal(got, c.before) {
		r.violate(lastGood, "%s is %s, and the stack has %v instead of %v", c.image, verdict.State, got, c.before)
	}
}

func (r *rollouts) judgeReplicas(tx store.ReadTx, service string) {
	svc := stackService(tx, service)
	if service == web && r.variant == "autoscale" {
		if len(r.serving(web)) > r.scaled[web] && r.atRest(tx, web) {
			r.counts["autoscaled"] = 1
		}
		return
	}
	if got := int(*svc.Spec.Mode.Replicated.Replicas); got != r.scaled[service] {
		r.violate(lastGood, "%s was scaled to %d by hand, and now has %d replicas", service, r.scaled[service], got)
		r.scaled[service] = got
	}
}

func (r *rollouts) judgeSecret() {
	got := r.serving(web)[0].secret
	if got == r.rotating {
		r.secret = got
		r.counts["rotated"] = 1
	}
	if r.secret != "" && got != r.secret {
		r.violate(lastGood, "the secret was rotated to %s, and web runs with %s again", r.secret, got)
		r.secret = ""
	}
}

func (r *rollouts) judgeSpread(tx store.ReadTx, service string) {
	serving := r.serving(service)
	tasks := r.countByDomain(service, serving)
	now := balance{skew: skewOf(tasks), serving: serving, at: time.Now()}
	before := r.balance[service]
	r.balance[service] = now

	// A better choice is only certain if every node had room, and was known to be up, all the time.
	hadChoice := r.variant != "tight" && before.at.After(r.lastFault.Add(silence))
	outdatedByRollback := before.grewInUpdate && updateState(stackService(tx, service)) == swarm.UpdateStateRollbackCompleted
	if hadChoice && !outdatedByRollback && now.skew > max(before.skew, r.bestSkewOfHealthy(service, before, now), 1) {
		r.violate(keepsSpread, "%s runs as %v, and the difference was %d before", service, tasks, before.skew)
	}
}
