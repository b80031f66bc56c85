// This file plays the script of a history that has drawn the shape of its service.

package data

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature"
	"skein/manager/store"
)

// shaped is the state of such a history. Its stack has only the service web, without a route or traffic.
type shaped struct {
	*rollouts
	writers

	brokenImages map[seat]string // the image that keeps crashing in a slot
	isMended     bool
	awaited      *attempt // the newest change, until its verdict is judged
	scaling      *scaleUp // likewise the newest command that has added replicas
	disturbedAt  map[*machine]time.Time
	seenState    swarm.UpdateState // after the last entry of the log
}

// attempt is one deploy or "service update".
type attempt struct {
	release
	deployID string
	query    url.Values // for the verdict of a "service update"
	began    time.Time
	before   release
	fromRest bool // the version before was good, and fully rolled out
	mayFail  bool
	wasOut   bool // an update has completed with its values

	leavesJob bool // it is a deploy that neither changes the job nor runs it again
}

// seat is a slot. That of a global service is its node.
type seat struct {
	slot uint64
	node string
}

func (p *process) seat() seat {
	if p.slot == 0 {
		return seat{node: p.machine.id}
	}
	return seat{slot: p.slot}
}

func newShaped(r *rollouts) *shaped {
	if r.variant == withVolume {
		r.scaled[web] = 1
	} else if r.isOnePerNode() {
		r.scaled[web] = min(r.script.replicas, r.script.nodes)
	}
	return &shaped{
		rollouts:     r,
		writers:      writers{edited: map[string]string{}, rejected: map[string]bool{}},
		brokenImages: map[seat]string{},
		disturbedAt:  map[*machine]time.Time{},
	}
}

func (h *shaped) run(*people, uint64) {
	if _, err := h.deploySpec(new(h.firstSpec())); err != nil {
		panic(err)
	}
	time.Sleep(9 * time.Second)
	h.nextTick = time.Now()
	h.locked(func() { h.counts[h.variant]++ })

	for _, next := range h.steps {
		h.wait(next.after)
		h.judge()
		h.locked(func() { h.note("STEP %v", next) })
		if err := h.perform(next); err != nil {
			h.said(err, "refused")
		} else {
			h.locked(func() { h.counts[next.verb]++ })
		}
		h.locked(h.noteDisturbances)
	}
	h.finish()
}

// finish gives the last change some time while the faults last. Then it ends them, and the service must come as far as its version can.
func (h *shaped) finish() {
	h.waitUpTo(25*time.Second, func(store.ReadTx) bool { return h.awaited == nil })
	h.endAllFaults()
	h.locked(h.mend)

	var isPaused bool
	var rule, lack string
	hasEnded := func(tx store.ReadTx) bool {
		svc := stackService(tx, web)
		isPaused = updateState(svc) == swarm.UpdateStatePaused && h.canWork(releaseOf(svc.Spec))
		rule, lack = h.lackAtEnd(tx)
		return lack == ""
	}

	const patience = 3 * time.Minute
	h.wait(monitorTime)
	h.waitUpTo(patience, func(tx store.ReadTx) bool { return hasEnded(tx) || isPaused })
	if isPaused {
		h.said(h.rollOut(step{verb: "update", value: noChange}), "retries")
		h.waitUpTo(patience, hasEnded)
	}

	if lack != "" {
		h.locked(func() { h.violate(rule, "%s; these serve: %v", lack, h.serving(web)) })
	}
	if h.isJob() {
		h.judgeJob()
	}
}

func (h *shaped) perform(s step) error {
	switch s.verb {
	case "file":
	case "deploy", "update":
		return h.rollOut(s)
	case "kill", "break":
		return h.kill(s)
	case "mend":
		h.locked(h.mend)
	case "join":
		h.lastFault = time.Now() // The spread is uneven from now on.
		h.addMachine(s.target)
	case "scale":
		if !h.isScalable() {
			return errNothing
		}
		return h.scale(s)
	case "service-rollback":
		return h.undoLastWrite()
	case "stack-rollback":
		return h.rollBackStack()
	case "env-set":
		return h.setVariable()
	case "service-restart":
		return h.forceUpdate(web) // All that was expected of the last change still is.
	default:
		return h.rollouts.perform(s)
	}
	return nil
}

// mend ends the causes of crashes that lie outside the image. The caller has the lock.
func (h *shaped) mend() {
	h.isMended = true
	clear(h.brokenImages)
}

// kill ends one of the serving processes. After "break", its successors crash too, until they have another image.
func (h *shaped) kill(s step) error {
	number, err := strconv.Atoi(s.value)

	h.locked(func() {
		serving := h.serving(web)
		if len(serving) == 0 {
			err = errNothing
			return
		}
		slices.SortStableFunc(serving, func(a, b *process) int {
			return cmp.Or(cmp.Compare(a.slot, b.slot), cmp.Compare(a.machine.host, b.machine.host))
		})

		p := serving[number%len(serving)]
		if s.verb == "break" {
			h.brokenImages[p.seat()] = p.image
			p.doomed = true
		}
		h.note("%v is killed", p)
		p.crashed = true
		p.end()
	})
	return err
}

// beginAttempt notes how the service stands before a change.
func (h *shaped) beginAttempt() *attempt {
	next := &attempt{began: time.Now()}
	h.inspect(func(tx store.ReadTx) {
		next.before = releaseOf(stackService(tx, web).Spec)
		next.fromRest = h.awaited == nil && h.isAtRest(tx)
	})
	return next
}

func (h *shaped) rollOut(s step) (err error) {
	var svc *store.Service
	next := h.beginAttempt()
	h.inspect(func(tx store.ReadTx) {
		svc = stackService(tx, web)
		h.counts[s.value]++
	})

	var spec swarm.ServiceSpec
	if err := json.Unmarshal(svc.SpecJson, &spec); err != nil {
		return err
	}
	h.edit(&spec, s.value)

	if s.verb == "deploy" {
		next.deployID, err = h.deploySpec(&spec)
	} else {
		next.query = verdictQuery(svc)
		err = h.changeService(svc, func(sent *swarm.ServiceSpec, _ *api.UpdateRequest) { *sent = spec })
	}
	if err != nil {
		return err
	}

	if s.verb == "deploy" {
		h.noteDeploy()
	} else {
		h.noteEdit(svc.Spec, &spec)
	}
	next.release = releaseOf(&spec)

	isUnchanged := s.value == noChange || s.value == firstVersion && next.release == next.before
	next.mayFail = isUnchanged && updateState(svc) == swarm.UpdateStateRollbackPaused // That needs --force.
	delete(h.rejected, next.image)
	h.await(next)
	return nil
}

// deploySpec first gives the spec what a deploy takes from the file and from the app's record.
func (h *shaped) deploySpec(spec *swarm.ServiceSpec) (deployID string, _ error) {
	spec.UpdateConfig = h.firstSpec().UpdateConfig // The stored one spells out "pause", which would forbid a rollback.
	source := h.readSource()
	spec.TaskTemplate.ContainerSpec.Env = []string{apiKey + "=" + source.Values[apiKey]}

	service := project.Service{Spec: *spec}
	service.DefaultOrder = h.order == "default" && !h.isJob()
	shop := project.Project{Services: []project.Service{service}, Source: source}
	shop.Supersede = true
	shop.Timeout = h.timeoutFor(releaseOf(spec))

	var started project.Deploy
	err := h.call("POST /skein/stacks/{id}/apply", "shop", shop, &started)
	return started.ID, err
}

// readSource returns the files of a deploy, which have one variable. A value that was set wins over that of the folder.
func (h *shaped) readSource() *project.Source {
	response, err := h.term.routes["GET /skein/stacks/{id}/record"](h.ctx, feature.Request{Ref: "shop", Query: url.Values{redact.Query: nil}})
	if err != nil {
		panic(err)
	}
	record := response.(project.Record)

	source := &project.Source{
		Files:  []project.SourceFile{{Name: "compose.yaml"}},
		Values: map[string]string{apiKey: firstKey},
		Uses:   []project.Use{{Kind: project.UseEnv, Object: "shop_web", Key: apiKey, Text: []string{"${" + apiKey + "}"}}},
		Basis:  record.Version,
	}
	for _, v := range record.Variables {
		if v.Origin != project.OriginFolder {
			source.Values[v.Name] = v.Value
		}
	}
	return source
}

// timeoutFor returns the --timeout of a deploy. Without it, one that fits nowhere would take ten minutes.
func (h *shaped) timeoutFor(v release) time.Duration {
	if slices.ContainsFunc(h.machines, v.fits) {
		return 0
	}
	return 20 * time.Second
}

func verdictQuery(before *store.Service) url.Values {
	query := url.Values{"change": {"update"}, "since": {time.Unix(0, before.Meta.Updated).Format(time.RFC3339Nano)}}
	if mode := before.Spec.Mode.Replicated; mode != nil {
		query.Set("replicas", fmt.Sprint(*mode.Replicas))
	}
	return query
}

// verdictOf asks what the command line would, and says when the verdict was given.
func (h *shaped) verdictOf(a *attempt) (project.Verdict, time.Time) {
	if a.deployID == "" {
		return h.serviceVerdict(a.query).Verdict, time.Now()
	}

	response, err := h.term.routes["GET /skein/deploys/{id}"](h.term.ctx, feature.Request{Ref: a.deployID})
	if err != nil {
		panic(err)
	}
	deploy := response.(project.Deploy)
	isWritten := func(s project.Progress) bool { return s.Name == "shop_web" && s.Action != "" }
	a.leavesJob = h.isJob() && a.release == a.before && !slices.ContainsFunc(deploy.Services, isWritten)
	return deploy.Verdict, deploy.Ended
}

// serviceVerdict asks how a service command stands.
func (h *shaped) serviceVerdict(query url.Values) project.ServiceVerdict {
	response, err := h.term.routes["GET /skein/updates/{id}"](h.term.ctx, feature.Request{Ref: "shop_web", Query: query})
	if err != nil {
		panic(err)
	}
	return response.(project.ServiceVerdict)
}

func (p *people) addMachine(kind string) {
	m := &machine{
		w: p.world, host: fmt.Sprint("n", len(p.machines)), kind: kind,
		disk: map[string]*stored{}, unmounted: map[string]*stored{},
		containers: map[string]*container{}, reports: map[string]*api.TaskReport{}, told: map[string]*api.Assignment{},
	}
	p.locked(func() { p.machines = append(p.machines, m) })
	p.join(m)
}
