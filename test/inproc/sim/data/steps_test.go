// This file plays the script of a rollout history.

package data

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/rotation"
	"skein/manager/store"
)

// The services of the stack shop. Only web has a route, a secret and a reservation.
const (
	web    = "web"
	worker = "worker"
)

var shopServices = []string{web, worker}

const taskMemory = 1 << 30

// rollouts is the state of one rollout history. Whatever judgeStops or a node reads is written under the world's lock.
type rollouts struct {
	*people
	script
	expectations
	fitnessJudge

	team      *team   // nil unless the script is a team's, which has a judge of its own
	shaped    *shaped // nil unless the variant is a shape
	policies  policies
	processes []*process
	serial    int // numbers images and secrets
	rate      int // requests a second
	requests  int
	answered  map[string]int // requests by image, as reported to this leader
	nextTick  time.Time
	bootAt    map[*machine]time.Time
	activeAt  map[*machine]time.Time // when its drain ends
	drainSeen map[*machine]time.Time // when it was last drained
}

func newRollouts(s script) *rollouts {
	return &rollouts{
		script:       s,
		expectations: expectations{scaled: map[string]int{web: s.replicas, worker: 1}, balance: map[string]balance{}},
		fitnessJudge: fitnessJudge{placed: map[string]bool{}, records: map[*machine]*store.Node{}, lastAway: map[*machine]time.Time{}},
		rate:         20,
		answered:     map[string]int{},
		bootAt:       map[*machine]time.Time{},
		activeAt:     map[*machine]time.Time{},
		drainSeen:    map[*machine]time.Time{},
	}
}

func stackService(tx store.ReadTx, name string) *store.Service {
	return tx.ServiceByName("shop_" + name)
}

func imageOf(svc *store.Service) string { return svc.Spec.TaskTemplate.ContainerSpec.Image }

// inspect calls f with the store and the model both at rest.
func (r *rollouts) inspect(f func(store.ReadTx)) {
	r.state.View(func(tx store.ReadTx) { r.locked(func() { f(tx) }) })
}

// room returns how many tasks of web fit on a node.
func (s script) room() int {
	if s.variant == "tight" {
		return (s.replicas + s.nodes - 1) / s.nodes
	}
	return 64
}

func zoneOf(host string) string { return fmt.Sprint("zone", host[1]%2) }

func (w *world) describe(host string) []byte {
	if w.rollouts == nil {
		return encode(describeZone(host))
	}
	if w.rollouts.shaped != nil {
		var m *machine
		w.locked(func() { m = w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.host == host })] })
		return encode(m.description())
	}
	return encode(swarm.NodeDescription{
		Resources: swarm.Resources{NanoCPUs: 4e9, MemoryBytes: int64(w.rollouts.room()) * taskMemory},
		Engine:    swarm.EngineDescription{Labels: map[string]string{"zone": zoneOf(host)}},
	})
}

func (r *rollouts) run(*people, uint64) {
	r.playSteps()
	r.finish()
}

// playSteps deploys the stack, and performs the steps of the script.
func (r *rollouts) playSteps() {
	secret := swarm.SecretSpec{Annotations: swarm.Annotations{Name: "key"}, Data: []byte("key0")}
	if _, err := r.term.control.CreateDependency(r.ctx, &api.DependencyRequest{Kind: store.KindSecret, SpecJson: encode(secret)}); err != nil {
		panic(err)
	}
	if _, err := r.apply(images{web: "good:0", worker: "good:0"}, false); err != nil {
		panic(err)
	}
	time.Sleep(3 * time.Second)
	r.nextTick = time.Now()
	r.wait(8 * time.Second)
	for _, next := range r.steps {
		r.wait(next.after)
		r.locked(func() { r.note("STEP %v", next) })
		if err := r.perform(next); err != nil {
			r.said(err, "refused")
		} else {
			r.locked(func() { r.counts[next.verb]++ })
		}
		r.verdict = lastVerdict{} // Any step may be a new cause.
	}
}

// wait lets time pass. Once a second, faults that are due end, requests arrive, and the judge looks.
func (r *rollouts) wait(d time.Duration) {
	end := time.Now().Add(d)
	for !r.nextTick.After(end) {
		time.Sleep(time.Until(r.nextTick))
		r.nextTick = time.Now().Add(time.Second)
		r.endFaults(time.Now())
		if r.shaped != nil {
			r.shaped.judge()
			continue
		}
		if r.team != nil {
			r.team.judgeAtRest()
		} else {
			r.judge()
			r.judgeHealth()
		}
		r.sendTraffic()
	}
	time.Sleep(time.Until(end))
}

// waitFor reports whether a condition comes true in time. A deploy may take ten minutes to give up, and slow stops come on top.
func (r *rollouts) waitFor(condition func(store.ReadTx) bool) bool {
	return r.waitUpTo(20*time.Minute, condition)
}

func (r *rollouts) waitUpTo(limit time.Duration, condition func(store.ReadTx) bool) (holds bool) {
	for end := time.Now().Add(limit); !holds && time.Now().Before(end); {
		r.wait(time.Second)
		r.inspect(func(tx store.ReadTx) { holds = condition(tx) })
	}
	return holds
}

// finish awaits the last verdict while the faults last. Then it ends them, and every good version must come to run.
func (r *rollouts) finish() {
	if !r.waitFor(func(store.ReadTx) bool { return !r.awaitsVerdict() }) {
		r.locked(func() { r.violate(ownFaults, "the change to %s gets no verdict", r.open.image) })
	}
	r.endAllFaults()
	for _, service := range shopServices {
		if !r.settles(service) {
			r.locked(func() { r.violate(comesBack, "%s does not settle: %v", service, r.serving(service)) })
		}
	}
	released := func(tx store.ReadTx) bool {
		return len(heldServices(tx)) == 0 || !r.atRest(tx, web) || !r.atRest(tx, worker)
	}
	if !r.waitFor(released) {
		r.locked(func() { r.violate(holdsEnd, "the stack is at rest, and a hold or fallback stays") })
	}
}

// awaitsVerdict reports whether the open change must come to an end. An update by hand has no timeout, so it may wait for room for ever.
func (r *rollouts) awaitsVerdict() bool {
	c := r.open
	if c == nil || c.starved {
		return false
	}
	return !c.isByHand() || behaviour(c.image) != tooLarge
}

func (r *rollouts) endAllFaults() {
	r.endFaults(time.Now().Add(time.Hour))
	r.locked(func() {
		r.note("all faults end")
		for _, m := range r.machines {
			m.cutFor(0)
			m.fault.until = time.Time{}
		}
	})
}

func (r *rollouts) endFaults(dueBy time.Time) {
	for _, m := range r.machines {
		if at, off := r.bootAt[m]; off && !at.After(dueBy) {
			delete(r.bootAt, m)
			r.said(nil, "%s starts", m.host)
			m.start()
		}

		if at, drained := r.activeAt[m]; !drained || at.After(dueBy) {
			continue
		}
		if r.makeAvailable(m, swarm.NodeAvailabilityActive) == nil {
			delete(r.activeAt, m)
		} else {
			r.activeAt[m] = time.Now() // The node's status has changed meanwhile, so the person tries again.
		}
	}
}

func (r *rollouts) makeAvailable(m *machine, to swarm.NodeAvailability) error {
	var node *store.Node
	r.inspect(func(tx store.ReadTx) {
		node = tx.Node(m.id)
		r.drainSeen[m] = time.Now()
	})
	return r.setAvailability(node, to)
}

func (r *rollouts) perform(s step) error {
	number, _ := strconv.Atoi(s.value) // 0 for the verbs that take none
	switch s.verb {
	case "file":
	case "deploy", "update":
		return r.rollOut(s)
	case "stack-rollback":
		return r.undoStack()
	case "service-rollback":
		return r.undoService(s.target)
	case "scale":
		return r.scaleTo(s.target, number)
	case "service-restart":
		return r.restartService(s.target)
	case "rotate":
		return r.rotate()
	case "drain", "reboot", "restart", "cut", "silence", "disk-full", "disk-hung", "disk-dead", "supervisor", "tunnel", "memory":
		return r.disturbNodes(s, time.Duration(number)*time.Second)
	case "stop":
		return r.stopAndStart(s.target, time.Duration(number)*time.Second)
	case "pause":
		return r.pauseMachine(s.target, time.Duration(number)*time.Second)
	case "slow", "hanging", "failing":
		return r.sicken(s.verb, time.Duration(number)*time.Second)
	case "policy":
		r.policies.file = s
	case "traffic":
		r.rate = number
	case "slow-stops":
		r.locked(func() {
			for _, p := range r.serving(web) {
				p.slow = behaviour(p.image) == good
			}
		})
	case "leader":
		r.resign()
		time.Sleep(time.Duration(number) * time.Second)
		clear(r.answered)
		r.lastFault = time.Now()
		r.elect()
	default:
		panic("the script has the unknown verb " + s.verb)
	}
	return nil
}

func (r *rollouts) disturbNodes(s step, length time.Duration) error {
	r.lastFault = time.Now()
	for _, m := range r.machines {
		if s.target != m.host && s.target != "all" {
			continue
		}
		switch s.verb {
		case "cut", "silence":
			r.locked(func() {
				m.cutFor(length)
				m.isHeld = s.verb == "silence"
			})
		case "drain":
			r.activeAt[m] = time.Now().Add(length)
			return r.makeAvailable(m, swarm.NodeAvailabilityDrain)
		case "reboot", "restart":
			m.stop(s.verb == "reboot")
			r.bootAt[m] = time.Now().Add(length)
		default:
			r.locked(func() { m.breakFor(s.verb, length) })
		}
	}
	return nil
}

func setImage(spec *swarm.ServiceSpec, image string) {
	var memory int64
	if behaviour(image) == tooLarge {
		memory = 1000 * taskMemory
	} else if spec.Name == "shop_web" {
		memory = taskMemory
	}
	spec.TaskTemplate.ContainerSpec.Image = image
	spec.TaskTemplate.Resources = &swarm.ResourceRequirements{Reservations: &swarm.Resources{MemoryBytes: memory}}
}

// fileSpec returns a service as the stack's file has it. The file follows scaling by hand, so no deploy changes the replicas.
func (r *rollouts) fileSpec(service, image string) swarm.ServiceSpec {
	update := &swarm.UpdateConfig{Parallelism: 1, Monitor: monitorTime, Order: swarm.UpdateOrderStartFirst, FailureAction: swarm.UpdateFailureActionRollback}
	if r.order == "stop-first" {
		update.Order = swarm.UpdateOrderStopFirst
	}
	if r.order == "default" {
		update.FailureAction = "" // Skein's choice is a rollback
	}
	spec := swarm.ServiceSpec{
		Annotations:    swarm.Annotations{Name: "shop_" + service, Labels: map[string]string{api.StackLabel: "shop"}},
		TaskTemplate:   swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{StopGracePeriod: new(slowStop)}},
		Mode:           swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: new(uint64(r.scaled[service]))}},
		UpdateConfig:   update,
		RollbackConfig: &swarm.UpdateConfig{Parallelism: 1, Monitor: monitorTime, Order: update.Order},
	}
	if r.fileHas(pausesByHand) {
		spec.Labels[rollout.LabelPauses] = "true"
	}

	setImage(&spec, image)
	r.addPolicies(&spec, service)
	if service != web {
		return spec
	}
	spec.Labels["skein.routes"] = "shop.example"
	spec.TaskTemplate.ContainerSpec.Secrets = []*swarm.SecretReference{{SecretName: "key", File: &swarm.SecretReferenceFileTarget{Name: "key", UID: "0", GID: "0"}}}
	switch r.variant {
	case "canary":
		maps.Copy(spec.Labels, map[string]string{"skein.canary.steps": "50", "skein.canary.interval": "8s"})
	case "autoscale":
		maps.Copy(spec.Labels, map[string]string{"skein.autoscale.min": "1", "skein.autoscale.max": "5", "skein.autoscale.requests": "18", "skein.autoscale.cooldown": "15s"})
	case "zones":
		spec.TaskTemplate.Placement = &swarm.Placement{Preferences: []swarm.PlacementPreference{{Spread: &swarm.SpreadOver{SpreadDescriptor: "engine.labels.zone"}}}}
	}
	return spec
}

func (r *rollouts) apply(file images, supersede bool) (deployID string, _ error) {
	shop := project.Project{Options: project.Options{Supersede: supersede}}
	for _, name := range shopServices {
		service := project.Service{Spec: r.fileSpec(name, file[name]), Batches: r.order == "default"}
		service.DefaultOrder = r.order == "default"
		shop.Services = append(shop.Services, service)
		if behaviour(file[name]) == tooLarge {
			shop.Timeout = 20 * time.Second
		}
	}
	r.beginDeployOfPolicies()
	started, err := r.applyAllowing("shop", shop, backupTarget)
	r.inspect(r.endDeployOfPolicies)
	if err == nil && started.State == project.Running {
		r.inspect(r.judgeDeployOfPolicies)
	}
	return started.ID, err
}

func (r *rollouts) updateService(service string, edit func(*swarm.ServiceSpec, *api.UpdateRequest)) error {
	var svc *store.Service
	r.inspect(func(tx store.ReadTx) { svc = stackService(tx, service) })
	return r.changeService(svc, edit)
}

// rollOut gives one service a new image, by a deploy or by "service update".
func (r *rollouts) rollOut(s step) (err error) {
	r.serial++
	c := &change{service: s.target, image: fmt.Sprint(s.value, ":", r.serial), began: time.Now()}
	c.before, c.fromRest = r.beginChange()
	if s.verb == "deploy" {
		file := maps.Clone(c.before)
		file[c.service] = c.image
		c.deployID, err = r.apply(file, !c.fromRest)
	} else {
		r.inspect(func(tx store.ReadTx) { c.wasDown = isOnDownNodes(tx, c.service) })
		c.written = true
		err = r.updateService(c.service, func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) { setImage(spec, c.image) })
	}
	if err == nil {
		r.locked(func() { r.open = c })
	}
	return err
}

func (r *rollouts) undoStack() error {
	r.judge()
	want := r.previous
	r.beginChange()
	err := r.call("POST /skein/stacks/{id}/rollback", "shop", project.Rollback{To: r.defect.rollbackTarget(), Options: project.Options{Supersede: true}}, nil)
	time.Sleep(500 * time.Millisecond) // the deploy writes the services
	r.inspect(func(tx store.ReadTx) {
		if got := imagesOf(tx); want != nil && !maps.Equal(got, want) {
			r.violate(lastGood, "the stack is rolled back to %v, not to %v (error: %v)", got, want, err)
		}
	})
	return err
}

// undoService is Docker's rollback. It undoes the last change of any kind, so also a scale or a rotation.
func (r *rollouts) undoService(service string) error {
	r.beginChange()
	err := r.updateService(service, func(spec *swarm.ServiceSpec, request *api.UpdateRequest) { r.rollBackService(service, spec, request) })
	r.inspect(func(tx store.ReadTx) {
		r.scaled[service] = int(*stackService(tx, service).Spec.Mode.Replicated.Replicas)
		if service == web {
			r.secret = ""
			r.rotating = ""
		}
	})
	return err
}

// restartService is "skein restart" during a change. All that was expected of the change still is.
func (r *rollouts) restartService(service string) error {
	r.judge()
	if r.open == nil {
		return errNothing
	}
	return r.forceUpdate(service)
}

func (r *rollouts) scaleTo(service string, replicas int) error {
	err := r.updateService(service, func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) {
		spec.Mode.Replicated.Replicas = new(uint64(replicas))
	})
	if err != nil {
		return err
	}
	r.inspect(func(tx store.ReadTx) {
		if replicas > r.scaled[service] && isUpdating(stackService(tx, service)) {
			last := r.balance[service]
			last.grewInUpdate = true
			r.balance[service] = last
		}
	})
	r.scaled[service] = replicas
	return nil
}

func (r *rollouts) rotate() error {
	r.serial++
	r.secret = ""
	r.rotating = fmt.Sprint("key", r.serial)
	r.locked(func() {
		if r.open != nil && r.open.service == web {
			r.open.metRotation = true
		}
	})

	return r.call("POST /skein/secrets/{id}/update", "key", rotation.Update{Data: []byte(r.rotating)}, nil)
}

// usableNodes counts the nodes that can take a task. The caller has the lock.
func (r *rollouts) usableNodes() int {
	return len(slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return !m.reaches() || m.isImpaired() || !r.activeAt[m].IsZero() }))
}
