// This file compares the forecast of "skein status APP" with what runs after each machine has died.

package data

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
	"skein/manager/feature/survival"
	"skein/manager/store"
)

// layout is the stack "app" on machines that have 4 GiB each.
type layout struct {
	name               string
	machines, managers int // 0 means three. The first machines are the managers.
	services           []layoutService
	driverOn           string // the constraint of a CSI driver, if there is one
}

// layoutService is deployed as app_a, app_b and so on.
type layoutService struct {
	replicas   uint64 // 0 means one
	global     bool
	image      string
	mounts     []mount.Mount
	labels     map[string]string
	constraint string
	gib        int64
	hostPort   bool
	noRestart  bool
	unwritten  bool // it never writes to its mounts
	disposable bool // it may start without what it has written

	cause       health.RiskCause // of its first risk; empty if it survives
	mentions    string           // a part of that risk's text or fix
	colocated   bool
	startsEmpty string // the path
	staysDown   bool   // also after its machine is back
}

func standbyLabels(settings ...string) map[string]string {
	labels := map[string]string{volume.LabelStandby + ".solo.every": "10s"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		labels[volume.LabelStandby+".solo."+key] = value
	}
	return labels
}

func layouts() []layout {
	const onN0, onN1, offN2, anywhere = "node.hostname==n0", "node.hostname==n1", "node.hostname!=n2", "node.hostname!=none"
	var (
		named     = []mount.Mount{volumeAt(soloVolume, "/data")}
		other     = []mount.Mount{volumeAt("other", "/other")}
		anonymous = []mount.Mount{volumeAt("", "/data")}
		cache     = []mount.Mount{volumeAt("", "/var/cache/app")}
		bind      = []mount.Mount{bindAt("/mnt/media", "/media")}
		etc       = []mount.Mount{bindAt("/etc/pihole", "/etc/pihole")}
		lamp      = []mount.Mount{bindAt("/mnt/initdb", "/initdb"), bindAt("/mnt/mysql", "/var/lib/mysql")}
		disk      = []mount.Mount{{Type: mount.TypeCluster, Source: soloVolume, Target: "/data"}}

		automatic = standbyLabels("failover=30s")
		declared  = map[string]string{volume.LabelDeclared + ".solo.spec": `{"Driver": "d"}`}
		member    = map[string]string{memberset.Label: "set"}
		grouped   = map[string]string{store.LabelVolumeGroup: "group"}
	)
	urgent := maps.Clone(automatic)
	urgent[setting.Priority.Name] = "10"

	type services = []layoutService
	return []layout{
		{name: "one stateless replica", services: services{{}}},
		{name: "three stateless replicas", services: services{{replicas: 3}}},
		{name: "global", services: services{{global: true}}},
		{name: "global on one node", services: services{{global: true, constraint: onN1, cause: health.RiskNoOtherNode}}},
		{name: "constraint to one node", services: services{{replicas: 2, constraint: onN1, cause: health.RiskNoOtherNode, colocated: true}}},
		{name: "constraint to two nodes", services: services{{constraint: offN2}}},
		{name: "never restarted", services: services{{noRestart: true, staysDown: true, cause: health.RiskNotRestarted}}},
		{name: "members with a spare node", services: services{{labels: member}, {labels: member}}},
		{name: "a member on each node", services: slices.Repeat(services{{labels: member, cause: health.RiskNoOtherNode}}, 3)},

		{name: "free host port", services: services{{hostPort: true}}},
		{name: "taken host port", services: services{{replicas: 2, hostPort: true}, {hostPort: true, cause: health.RiskNoOtherNode}}},
		{name: "room elsewhere", services: services{{gib: 3}, {gib: 3}}},
		{name: "no room elsewhere", services: services{{replicas: 2, gib: 3}, {gib: 3, cause: health.RiskNoOtherNode}}},
		{name: "room by preemption", services: services{{replicas: 2, gib: 3}, {gib: 3, labels: map[string]string{setting.Priority.Name: "10"}}}},

		{name: "named volume", services: services{{mounts: named, cause: health.RiskNoStandby}, {}}},
		{name: "replicas share a volume", services: services{{replicas: 3, mounts: named, cause: health.RiskNoStandby, colocated: true}}},
		{name: "a copy on each node", services: services{{replicas: 3, mounts: named, labels: map[string]string{store.LabelVolumeHome: "on"}}}},
		{name: "volume without a home", services: services{{mounts: named, disposable: true, startsEmpty: "/data", labels: map[string]string{store.LabelVolumeHome: "off"}}}},
		{name: "volume group", services: services{{mounts: named, labels: grouped, cause: health.RiskNoStandby}, {labels: grouped, cause: health.RiskVolumeGroup}}},
		{name: "bind", services: services{{mounts: bind, cause: health.RiskNoStandby}}},
		{name: "replicas share a bind", services: services{{replicas: 3, mounts: bind, cause: health.RiskNoStandby, colocated: true}}},
		{name: "folder below /etc", services: services{{mounts: etc, cause: health.RiskNoStandby, mentions: "/etc/pihole"}}},
		{name: "written anonymous volume", services: services{{mounts: anonymous, cause: health.RiskNoStandby}}},
		{name: "unwritten anonymous volume", services: services{{mounts: anonymous, unwritten: true, disposable: true}}},
		{name: "redis", services: services{{image: "redis", mounts: anonymous, disposable: true, startsEmpty: "/data"}}},
		{name: "database beside its scripts", services: services{{image: "mariadb", mounts: lamp, cause: health.RiskNoStandby, mentions: "path /mnt/mysql is on"}}},
		{name: "cache", services: services{{mounts: cache, disposable: true}}},

		{name: "automatic standby", services: services{{mounts: named, labels: automatic}, {mounts: other, cause: health.RiskNoStandby}}},
		{name: "standby of a group", services: services{{mounts: named, labels: automatic}, {replicas: 2, mounts: named, colocated: true}}},
		{name: "manual standby", services: services{{mounts: named, labels: standbyLabels(), cause: health.RiskManualFailover}}},
		{name: "standby without a place", services: services{{mounts: named, labels: automatic, constraint: onN1, cause: health.RiskNoOtherNode}}},
		{name: "standby beyond max-loss", services: services{{mounts: named, labels: standbyLabels("failover=60s", "max-loss=30s"), cause: health.RiskStandbyNotReady}}},
		{name: "volume beside a bind", services: services{{mounts: slices.Concat(named, bind), cause: health.RiskNoStandby, mentions: "/mnt/media"}}},
		{name: "standby beside a bind", services: services{{mounts: slices.Concat(named, bind), labels: automatic, cause: health.RiskNoStandby}}},
		{name: "standby beside a folder below /etc", services: services{{mounts: slices.Concat(named, etc), labels: automatic, disposable: true}}},
		{name: "standby without room", services: services{{mounts: named, labels: automatic, gib: 3, staysDown: true, cause: health.RiskNoOtherNode}, {replicas: 2, gib: 3}}},
		{name: "standby with room by preemption", services: services{{mounts: named, labels: urgent, gib: 3}, {replicas: 2, gib: 3}}},
		{name: "cluster volume", driverOn: anywhere, services: services{{mounts: disk, labels: declared}}},
		{name: "cluster volume of one node", driverOn: onN1, services: services{{mounts: disk, labels: declared, cause: health.RiskClusterVolume}}},

		{name: "one machine", machines: 1, managers: 1, services: services{{replicas: 2, mounts: named, cause: health.RiskOnlyMachine}}},
		{name: "one manager", managers: 1, services: services{{replicas: 3}, {constraint: "node.role==worker"}, {constraint: onN0, cause: health.RiskNoOtherNode, mentions: "three managers"}}},
		{name: "two managers", managers: 2, services: services{{constraint: offN2, cause: health.RiskQuorum}}},
		{name: "standby on workers", managers: 1, services: services{{mounts: named, labels: automatic, constraint: "node.role==worker"}}},
		{name: "standby on two machines", machines: 2, managers: 1, services: services{{mounts: named, labels: automatic, cause: health.RiskQuorum}}},
		{name: "the witness carries the quorum", machines: 2, managers: 2, services: services{{mounts: named, labels: automatic, cause: health.RiskQuorum}}},
	}
}

func TestForecastOfMachineLoss(t *testing.T) {
	for _, l := range layouts() {
		t.Run(l.name, func(t *testing.T) {
			playLayout(t, l, func(r layoutRun) {
				r.checkCauses()
				for i := range r.machines {
					r.killAndCompare(i)
				}
			})
		})
	}
}

func TestPlanSaysThatFailoverEnds(t *testing.T) {
	named := []mount.Mount{volumeAt(soloVolume, "/data")}
	protected := layoutService{mounts: named, labels: standbyLabels("failover=30s")}
	for _, test := range []struct {
		name          string
		before, after layoutService
		warns         bool
	}{
		{name: "no change"},
		{name: "new volume", after: layoutService{mounts: named}, warns: true},
		{name: "new volume of replicas", before: layoutService{replicas: 3}, after: layoutService{replicas: 3, mounts: named}, warns: true},
		{name: "new volume with a standby", after: protected},
		{name: "standby removed", before: protected, after: layoutService{mounts: named}, warns: true},
		{name: "narrow constraint", after: layoutService{constraint: "node.hostname==n1"}, warns: true},
		{name: "constraint rules the standby out", before: protected, after: layoutService{mounts: named, labels: protected.labels, constraint: "node.hostname==n0"}, warns: true},
		{name: "wide constraint", after: layoutService{constraint: "node.hostname!=n1"}},
		{name: "tied already", before: layoutService{mounts: named}, after: layoutService{mounts: named, gib: 1}},
	} {
		t.Run(test.name, func(t *testing.T) {
			playLayout(t, layout{services: []layoutService{test.before}}, func(r layoutRun) {
				var plan project.Plan
				r.check(r.call("POST /skein/stacks/{id}/plan", "app", projectOfLayout([]layoutService{test.after}), &plan))

				warns := slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool {
					return strings.Contains(n.Text, "ends failover") && !n.Refuses && !n.Routine
				})
				if warns != test.warns {
					t.Errorf("warns: %v, want %v: %+v", warns, test.warns, plan.Notices)
				}
			})
		})
	}
}

func layoutServiceName(i int) string { return "app_" + string(rune('a'+i)) }

func projectOfLayout(services []layoutService) (app project.Project) {
	for i, s := range services {
		app.Services = append(app.Services, project.Service{Spec: s.spec(layoutServiceName(i))})
	}
	return app
}

func (s layoutService) spec(name string) (spec swarm.ServiceSpec) {
	spec.Name = name
	spec.Labels = map[string]string{api.StackLabel: "app", project.LabelReader: project.ReaderCompose}
	maps.Copy(spec.Labels, s.labels)
	spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: cmp.Or(s.image, "v1"), Mounts: s.mounts}
	spec.TaskTemplate.Resources = &swarm.ResourceRequirements{Reservations: &swarm.Resources{MemoryBytes: s.gib << 30}}

	if s.global {
		spec.Mode.Global = &swarm.GlobalService{}
	} else {
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(max(s.replicas, 1))}
	}
	if s.constraint != "" {
		spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{s.constraint}}
	}
	if s.hostPort {
		spec.EndpointSpec = &swarm.EndpointSpec{Ports: []swarm.PortConfig{{TargetPort: 80, PublishedPort: 8080, PublishMode: swarm.PortConfigPublishModeHost}}}
	}
	if s.noRestart {
		spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: swarm.RestartPolicyConditionNone}
	}
	return spec
}

// layoutRun is a world in which a layout is deployed.
type layoutRun struct {
	*people
	t          *testing.T
	layout     layout
	forecaster *survival.Forecaster
}

func playLayout(t *testing.T, l layout, story func(layoutRun)) {
	l.machines = cmp.Or(l.machines, 3)
	l.managers = cmp.Or(l.managers, 3)
	broken, trace := play(t, 1, "", map[string]int{}, func(p *people, _ uint64) {
		r := layoutRun{people: p, t: t, layout: l, forecaster: &survival.Forecaster{}}
		r.setUpMachines()
		r.deployLayout()
		story(r)
	})
	if broken != nil {
		t.Errorf("%s\n%s", trace, broken[0])
	}
}

func (r layoutRun) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

func (r layoutRun) setUpMachines() {
	for _, m := range r.machines[r.layout.machines:] {
		m.stop(true)
		_, err := r.term.control.RemoveNode(r.ctx, &api.RemoveRequest{Ref: m.id, Force: true})
		r.check(err)
	}
	r.locked(func() {
		r.machines = r.machines[:r.layout.machines]
		r.survives = true
	})

	for i, n := range r.nodes() {
		n = proto.CloneOf(n)
		n.DescriptionJson = encode(swarm.NodeDescription{Resources: swarm.Resources{MemoryBytes: 4 << 30}})
		if i < r.layout.managers {
			n.Role = api.RoleManager
		}
		r.check(commit(r.ctx, r.state, &api.Change{Kind: &api.Change_PutNode{PutNode: n}}))
	}
}

func (r layoutRun) deployLayout() {
	if r.layout.driverOn != "" {
		driver := layoutService{global: true, constraint: r.layout.driverOn}.spec("driver")
		driver.Labels = nil
		driver.TaskTemplate.ContainerSpec.Labels = map[string]string{volume.LabelDriver: "d"}
		r.must(driver)
	}
	if len(r.layout.services) == 0 {
		return
	}
	r.check(r.call("POST /skein/stacks/{id}/apply", "app", projectOfLayout(r.layout.services), nil))
	time.Sleep(30 * time.Second)

	for i, s := range r.layout.services {
		if s.unwritten {
			continue
		}
		r.forEachContainer(layoutServiceName(i), func(m *machine, data []*stored) {
			for _, d := range data {
				d.files.written = true
				d.files.pristine = false
				d.files.content = &content{}
			}
			m.daemon.syncer.Changed()
		})
	}
	time.Sleep(30 * time.Second)
}

// forEachContainer visits the running containers of a service with their local data. It asks the machines, not the managers.
func (r layoutRun) forEachContainer(service string, visit func(*machine, []*stored)) {
	r.locked(func() {
		for _, m := range r.machines {
			for _, c := range m.containers {
				if !c.running || c.service != service {
					continue
				}
				var data []*stored
				for _, name := range c.names {
					if !c.onDisk {
						data = append(data, m.disk[name])
					}
				}
				visit(m, data)
			}
		}
	})
}

// forecasts returns them by the name of the service.
func (r layoutRun) forecasts() map[string]*health.Survival {
	byName := map[string]*health.Survival{}
	for _, svc := range r.services() {
		byID, err := r.forecaster.Forecast(r.ctx, r.state, []string{svc.Id}, time.Now())
		r.check(err)
		byName[svc.Name] = byID[svc.Id]
	}
	return byName
}

func (r layoutRun) checkCauses() {
	forecasts := r.forecasts()
	for i, want := range r.layout.services {
		name := layoutServiceName(i)
		got := forecasts[name]
		if got == nil {
			r.t.Errorf("%s has no forecast", name)
			continue
		}

		r.t.Logf("%s: %+v", name, *got)
		if cmp.Or(got.Risks...).Cause != want.cause || got.Survives != (want.cause == "") || (got.Colocated != "") != want.colocated {
			r.t.Errorf("%s: want the cause %q, colocated: %v", name, want.cause, want.colocated)
		}
		if strings.Join(got.StartsEmpty, " ") != want.startsEmpty {
			r.t.Errorf("%s: want it to start empty in %q", name, want.startsEmpty)
		}
		if risk := cmp.Or(got.Risks...); !strings.Contains(risk.Text+risk.Fix, want.mentions) {
			r.t.Errorf("%s: the risk does not mention %q", name, want.mentions)
		}
	}
}

// killAndCompare reads the forecast, kills a machine, compares, and starts the machine again.
func (r layoutRun) killAndCompare(index int) {
	victim := r.machines[index]
	forecasts := r.forecasts()
	knownData := map[string]bool{} // by identity, which a failover keeps
	for name := range forecasts {
		r.forEachContainer(name, func(_ *machine, data []*stored) {
			for _, d := range data {
				knownData[d.id] = true
			}
		})
	}

	// This world has no Raft, so the test takes the leader away.
	losesQuorum := index < r.layout.managers && r.layout.managers < 3
	victim.stop(true)
	if losesQuorum {
		r.resign()
	}
	time.Sleep(4 * time.Minute)

	for i, s := range r.layout.services {
		name := layoutServiceName(i)
		runs := false
		r.forEachContainer(name, func(_ *machine, data []*stored) {
			startedEmpty := slices.ContainsFunc(data, func(d *stored) bool { return !knownData[d.id] })
			runs = runs || s.disposable || !startedEmpty
		})

		forecast := forecasts[name]
		if forecast == nil && s.staysDown {
			continue // It has died with an earlier machine.
		}
		isFatal := func(risk health.Risk) bool { return risk.Node == victim.host }
		if forecast == nil || runs == slices.ContainsFunc(forecast.Risks, isFatal) {
			r.t.Errorf("without %s, %s runs on its data: %v, but the forecast was %+v", victim.host, name, runs, forecast)
		}
	}

	victim.start()
	if losesQuorum {
		r.elect()
	}
	time.Sleep(2 * time.Minute)
}
