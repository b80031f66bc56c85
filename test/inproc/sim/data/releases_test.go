// This file models the versions of a service of any shape: how people change them, where they fit, and what their processes do.

package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/rollout"
	"skein/runtime/reason"
)

// The changes of a script, beside the behaviours of images.
const (
	needsDatabase    = "needs-database" // an image that crashes until the step "mend"
	closedPort       = "closed-port"    // an image that misses its published port
	failsForGood     = "fails-for-good" // an image that crashes, and is not restarted
	otherPort        = "port"
	hostMode         = "host-mode"
	otherConstraint  = "constraint"
	unmetConstraint  = "unmet-constraint" // until a large node joins
	otherPlatform    = "platform"
	otherReservation = "reservation"
	otherMount       = "mount"
	badMount         = "bad-mount"
	onlyLabel        = "label"
	noChange         = "nothing"
	firstVersion     = "back" // the image, resources and ports of the first deploy
)

// What the file may say throughout a history.
const (
	rollsBackItself = "rollback"
	pausesByHand    = "pause" // It has the label that makes a failed update by hand pause. Deploys still roll back.
	hasDownGrace    = "down-grace"
)

// The kinds of nodes that join.
const (
	plainNode = "plain"
	largeNode = "large"
	armNode   = "arm"
)

const (
	firstKey    = "first"
	missingPath = "/etc/missing"
	hugeMemory  = 1000 * taskMemory
	jobTime     = time.Second
	portWait    = 30 * time.Second // after a passed health check

	onHost    = "node.hostname=="
	notOnHost = "node.hostname!="
	ofKind    = "engine.labels.kind=="
)

// release is what the judge knows of a version.
type release struct {
	program
	isForARM               bool
	host, exceptHost, kind string // its constraints
}

// program is the part of a release that a running process cannot take on.
type program struct {
	image, bind string
	variable    string
	memory      int64
	targetPort  uint32
	isHostMode  bool
}

func releaseOf(spec *swarm.ServiceSpec) (v release) {
	if spec == nil {
		return v
	}

	template := spec.TaskTemplate
	v.image = template.ContainerSpec.Image
	v.bind = template.ContainerSpec.Mounts[0].Source
	v.variable = template.ContainerSpec.Env[0]
	v.memory = template.Resources.Reservations.MemoryBytes
	v.isForARM = template.Placement.Platforms[0].Architecture == "arm64"
	if endpoint := spec.EndpointSpec; endpoint != nil && len(endpoint.Ports) > 0 {
		v.targetPort = endpoint.Ports[0].TargetPort
		v.isHostMode = endpoint.Ports[0].PublishMode == swarm.PortConfigPublishModeHost
	}

	for _, constraint := range template.Placement.Constraints {
		if host, ok := strings.CutPrefix(constraint, onHost); ok {
			v.host = host
		} else if host, ok := strings.CutPrefix(constraint, notOnHost); ok {
			v.exceptHost = host
		} else {
			v.kind = strings.TrimPrefix(constraint, ofKind)
		}
	}
	return v
}

func (v release) String() string {
	return fmt.Sprintf("%v (ARM %t, host %q but not %q, kind %q)", v.program, v.isForARM, v.host, v.exceptHost, v.kind)
}

func (v release) allows(m *machine) bool {
	return (v.host == "" || v.host == m.host) && v.exceptHost != m.host && (v.kind == "" || v.kind == m.kind)
}

func (v release) suits(m *machine) bool { return v.allows(m) && v.isForARM == (m.kind == armNode) }

func (v release) fits(m *machine) bool {
	return v.suits(m) && (v.memory < hugeMemory || m.kind == largeNode)
}

func (v release) isRunBy(p *process) bool {
	return p.release.program == v.program && v.allows(p.machine)
}

func (m *machine) description() swarm.NodeDescription {
	description := swarm.NodeDescription{
		Hostname:  m.host,
		Platform:  swarm.Platform{OS: "linux", Architecture: "x86_64"},
		Resources: swarm.Resources{NanoCPUs: 4e9, MemoryBytes: 64 * taskMemory},
		Engine:    swarm.EngineDescription{Labels: map[string]string{"kind": m.kind}},
	}

	switch m.kind {
	case armNode:
		description.Platform.Architecture = "aarch64"
	case largeNode:
		description.Resources.MemoryBytes = 64 * hugeMemory
	}
	return description
}

func (h *shaped) firstSpec() swarm.ServiceSpec {
	update := swarm.UpdateConfig{Parallelism: 1, Monitor: monitorTime, Order: swarm.UpdateOrderStartFirst}
	if h.order == "stop-first" {
		update.Order = swarm.UpdateOrderStopFirst
	}

	spec := swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "shop_web", Labels: map[string]string{api.StackLabel: "shop"}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{
				Image:  "good:0",
				Env:    []string{apiKey + "=" + firstKey},
				Mounts: []mount.Mount{{Type: mount.TypeBind, Source: "/etc/app", Target: "/conf", ReadOnly: true}},
			},
			Resources: &swarm.ResourceRequirements{Reservations: &swarm.Resources{}},
			Placement: &swarm.Placement{Platforms: []swarm.Platform{{OS: "linux", Architecture: "amd64"}}},
		},
		EndpointSpec:   &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: "tcp", PublishedPort: 8080, TargetPort: 80}}},
		UpdateConfig:   new(update),
		RollbackConfig: new(update),
	}
	if h.fileHas(rollsBackItself) {
		spec.UpdateConfig.FailureAction = swarm.UpdateFailureActionRollback
	}
	if h.fileHas(hasDownGrace) {
		spec.Labels["skein.node.down-grace"] = "20s"
	}

	// Many rules are about paused updates, which a rollback by default would make rare.
	if h.fileHas(pausesByHand) || h.order != "default" {
		spec.Labels[rollout.LabelPauses] = "true"
	}

	h.giveShape(&spec)
	return spec
}

func (h *shaped) giveShape(spec *swarm.ServiceSpec) {
	replicas := new(uint64(h.scaled[web]))
	switch {
	case h.variant == globalJob:
		spec.Mode.GlobalJob = &swarm.GlobalJob{}
	case h.variant == replicatedJob:
		spec.Mode.ReplicatedJob = &swarm.ReplicatedJob{TotalCompletions: replicas, MaxConcurrent: replicas}
	case h.isGlobal():
		spec.Mode.Global = &swarm.GlobalService{}
	default:
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: replicas}
	}

	template := &spec.TaskTemplate
	switch h.variant {
	case replicatedJob, globalJob:
		spec.UpdateConfig, spec.RollbackConfig, spec.EndpointSpec = nil, nil, nil
	case hostPort, globalHostPort:
		spec.EndpointSpec.Ports[0].PublishMode = swarm.PortConfigPublishModeHost
	case onePerNode:
		template.Placement.MaxReplicas = 1
	case singleton:
		template.Placement.Constraints = []string{onHost + "n0"}
	case withVolume:
		template.Placement.Constraints = []string{onHost + "n0"}
		template.ContainerSpec.Mounts = append(template.ContainerSpec.Mounts, mount.Mount{Type: mount.TypeVolume, Source: "pg", Target: "/pg"})
	}
}

// edit makes one change. Earlier mistakes stay in the spec, unless the change is "good".
func (h *shaped) edit(spec *swarm.ServiceSpec, kind string) {
	h.serial++
	app, placement := spec.TaskTemplate.ContainerSpec, spec.TaskTemplate.Placement
	reserved := spec.TaskTemplate.Resources.Reservations

	switch kind {
	case good:
		app.Image = fmt.Sprint("good:", h.serial)
		app.Mounts[0].Source = "/etc/app"
		reserved.MemoryBytes = 0
		*placement = *h.firstSpec().TaskTemplate.Placement
		spec.TaskTemplate.RestartPolicy = nil
	case firstVersion:
		first := h.firstSpec()
		app.Image = first.TaskTemplate.ContainerSpec.Image
		reserved.MemoryBytes = 0
		spec.EndpointSpec = first.EndpointSpec
		spec.TaskTemplate.RestartPolicy = nil
	case crashes, crashesLate, needsDatabase, closedPort:
		app.Image = fmt.Sprint(kind, ":", h.serial)
	case failsForGood:
		app.Image = fmt.Sprint(crashes, ":", h.serial)
		spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
	case hostMode:
		spec.EndpointSpec.Ports[0].PublishMode = swarm.PortConfigPublishModeHost
	case otherPlatform:
		app.Image = fmt.Sprint("good:", h.serial)
		placement.Platforms[0].Architecture = "arm64"
	case otherPort:
		if !h.isJob() {
			spec.EndpointSpec.Ports[0].TargetPort = uint32(3000 + h.serial)
		}
	case otherConstraint:
		placement.Constraints = h.otherConstraints()
	case unmetConstraint:
		if !slices.Contains(placement.Constraints, ofKind+largeNode) {
			placement.Constraints = append(placement.Constraints, ofKind+largeNode)
		}
	case otherReservation:
		reserved.MemoryBytes = taskMemory + int64(h.serial)<<20
	case tooLarge:
		reserved.MemoryBytes = hugeMemory + int64(h.serial)<<20
	case otherMount:
		app.Mounts[0].Source = fmt.Sprint("/etc/app", h.serial)
	case badMount:
		app.Mounts[0].Source = missingPath
	case onlyLabel:
		spec.Labels[noteLabel] = fmt.Sprint(h.serial)
	case noChange:
	default:
		panic("the script has the unknown change " + kind)
	}
}

func (h *shaped) otherConstraints() []string {
	switch h.variant {
	case singleton:
		return []string{onHost + "n1"}
	case withVolume:
		return []string{onHost + "n0", notOnHost + "n1"}
	}
	return []string{notOnHost + "n0"}
}

// failsEverywhere reports whether each process of a version that starts now will fail.
func (h *shaped) failsEverywhere(v release) bool {
	lacksDatabase := behaviour(v.image) == needsDatabase && !h.isMended
	neverStarts := behaviour(v.image) == closedPort || v.bind == missingPath
	return crashAfter[behaviour(v.image)] > 0 || lacksDatabase || neverStarts
}

// awaitPort fails late, as a node does whose task misses its published port. The rule of which tasks fail so is not modelled: all do.
func (c appController) awaitPort(ctx context.Context) error {
	if behaviour(c.spec.TaskTemplate.ContainerSpec.Image) != closedPort {
		return nil
	}

	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(portWait):
	}

	c.withProcess(func(p *process) {
		p.doomed = true
		c.crash(p)
	})
	return reason.NotListening.Mark(errors.New("port 80 is published, but the task listens on port 8000"))
}

// checkMounts fails as a node does that lacks the source of a bind.
func (c appController) checkMounts() error {
	if slices.Contains(c.names, missingPath) {
		return task.Fatal{Err: errors.New("bind source path does not exist: " + missingPath)}
	}
	return nil
}

// decideFate is called when a process has become ready. The caller has the lock.
func (h *shaped) decideFate(p *process) {
	p.doomed = h.failsEverywhere(p.release) || h.brokenImages[p.seat()] == p.image
	if !h.isJob() || p.doomed {
		return
	}

	time.AfterFunc(jobTime, func() {
		h.locked(func() {
			p.completed = p.running
			p.end()
		})
	})
}
