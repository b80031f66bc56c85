package volumes_test

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// blog is a cluster with the nodes a and b, and the services of a Compose file.
type blog struct{ *cluster }

func newBlog(t *testing.T) blog {
	b := blog{emptyCluster(t)}
	b.play("has a; has b")
	return b
}

func blogService(name string, mounts ...mount.Mount) *swarm.ServiceSpec {
	s := spec(name, 1, mount.Mount{})
	s.Labels = map[string]string{project.LabelReader: project.ReaderCompose, api.StackLabel: "blog"}
	s.TaskTemplate.ContainerSpec.Mounts = mounts
	return s
}

var confFolder = mount.Mount{Type: mount.TypeBind, Source: "/blog/conf", Target: "/conf"}

func anonymousAt(target string) *volumepb.Found {
	return &volumepb.Found{Name: volume.UnnamedName("db", 1, target), Kind: string(volume.Unnamed), Id: "x", Generation: 1}
}

func confFound(id string, unwritten bool) *volumepb.Found {
	return &volumepb.Found{Name: confFolder.Source, Kind: string(volume.Bind), Id: id, Generation: 1, Unwritten: unwritten}
}

func (b blog) read(f func(store.ReadTx, *volumes.Catalog)) {
	b.Helper()
	if err := b.store.View(func(tx store.ReadTx) { f(tx, volumes.Open(tx, nil)) }); err != nil {
		b.Fatal(err)
	}
}

func (b blog) put(s *swarm.ServiceSpec) {
	b.play("later")
	text, _ := json.Marshal(s) // It has no odd types.
	b.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: s.Name, Name: s.Name, SpecJson: text}}})
}

func (b blog) beginDeploy(specs ...*swarm.ServiceSpec) {
	var change *api.Change
	b.read(func(_ store.ReadTx, k *volumes.Catalog) { change = k.RecordFile("blog", specs) })
	b.commit(change)
}

func (b blog) assign(service, node string) (task string) { return b.assignSlot(service, 1, node) }

func (b blog) assignSlot(service string, slot uint64, node string) (task string) {
	b.tasks++
	task = api.TaskID(service, slot, "", b.tasks)
	create := &api.TaskCreate{ServiceId: service, Items: []*api.TaskCreate_Item{{Slot: slot, Generation: b.tasks}}}
	b.read(func(tx store.ReadTx, _ *volumes.Catalog) { create.Revision = tx.Service(service).Revision })
	b.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: create}})
	b.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{node}}}})
	return task
}

func (b blog) task(id string) (t *store.Task) {
	b.read(func(tx store.ReadTx, _ *volumes.Catalog) { t = tx.Task(id) })
	return t
}

func (b blog) claim(task string, data ...*volumepb.Found) (answer *volumepb.Answer) {
	request := &volumepb.ClaimRequest{NodeId: b.task(task).NodeID, TaskId: task, Start: true, Found: data}
	b.change(func(k *volumes.Catalog) error {
		answer = k.Claim(request)
		return nil
	})
	return answer
}

func (b blog) reach(task string, state api.TaskState) {
	b.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: b.task(task).NodeID, State: uint32(state)}}})
}

func (b blog) run(service, node string, data ...*volumepb.Found) (task string) {
	b.Helper()
	task = b.assign(service, node)
	if wait := b.claim(task, data...).Wait; wait != "" {
		b.Fatal(wait)
	}
	b.reach(task, api.TaskRunning)
	return task
}

func (b blog) lists(node string, data ...*volumepb.Found) (answer *volumepb.Answer) {
	b.change(func(k *volumes.Catalog) error {
		answer, _ = k.Report(&volumepb.ReportRequest{NodeId: node, Found: data})
		return nil
	})
	return answer
}

// wantNext checks the node to which the next task of a service must go; "" is any.
func (b blog) wantNext(service, node string) {
	b.Helper()
	var at volumes.Place
	b.read(func(tx store.ReadTx, k *volumes.Catalog) {
		at = k.Place(&store.Task{ServiceID: service, Slot: 1, Revision: tx.Service(service).Revision})
	})
	if at.Node != node || at.Wait != "" {
		b.Fatalf("the next task of %s goes to %+v, want node %q", service, at, node)
	}
}

func TestWhichAnonymousVolumesHoldATask(t *testing.T) {
	for name, test := range map[string]struct {
		image, args, target, home                 string
		replicas                                  uint64
		unwritten, notDeployed, noStack, onlyName bool
		holds, oneWriter                          bool
	}{
		"written":                {holds: true, oneWriter: true},
		"unwritten":              {unwritten: true},
		"redis":                  {image: "redis:7@sha256:00"},
		"valkey of a registry":   {image: "example.com:5000/valkey/valkey"},
		"a redis that persists":  {image: "redis:8", args: "--appendonly yes", holds: true, oneWriter: true},
		"a redis without a rule": {image: "redis:8", args: "--appendonly no"},
		"a tool for redis":       {image: "redis/redisinsight", holds: true, oneWriter: true},
		"below /var/cache":       {target: "/var/cache/my-app"},
		"a pid file":             {target: "/var/run/app"},
		"node_modules":           {target: "/app/node_modules"},
		"restored node_modules":  {target: "/app/node_modules", onlyName: true},
		"below node_modules":     {target: "/lib/node_modules/wiki/data", holds: true, oneWriter: true},
		"a restored cache":       {target: "/var/log/nginx", onlyName: true},
		"beside /tmp":            {target: "/tmp-data", holds: true, oneWriter: true},
		"restored beside /tmp":   {target: "/tmp-data", onlyName: true, holds: true, oneWriter: true},
		"several replicas":       {replicas: 2, oneWriter: true},
		"let go":                 {home: "off", oneWriter: true},
		"an old stack":           {notDeployed: true, holds: true, oneWriter: true},
		"outside any stack":      {notDeployed: true, noStack: true, holds: true, oneWriter: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBlog(t)
			db := blogService("db")
			db.TaskTemplate.ContainerSpec.Image = cmp.Or(test.image, "wordpress")
			db.TaskTemplate.ContainerSpec.Args = strings.Fields(test.args)
			db.Mode.Replicated.Replicas = new(max(1, test.replicas))
			db.Labels[store.LabelVolumeHome] = test.home
			if test.noStack {
				delete(db.Labels, api.StackLabel)
			}
			if !test.notDeployed {
				b.beginDeploy(db)
			}
			b.put(db)
			data := anonymousAt(cmp.Or(test.target, "/data"))
			data.Unwritten = test.unwritten
			if !test.onlyName {
				data.Target = test.target
			}
			task := b.run("db", "a", data)
			if test.home == "" {
				b.wantNext("db", "a")
			}
			b.play("down a")
			b.wantNext("db", map[bool]string{true: "a"}[test.holds])
			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				if stays := k.Stays(tx.Service("db"), tx.Task(task)); stays != test.holds || (len(k.Waiting()) > 0) != test.holds {
					t.Errorf("stays: %v; waits: %v", stays, k.Waiting())
				}
				if bound := k.List()[0].Copies[0].Bound; bound != test.holds {
					t.Errorf("a reboot warns: %v", bound)
				}
				if sole := k.SoleWriter(db); (sole != "") != test.oneWriter {
					t.Errorf("sole writer of %q", sole)
				}
			})
			wait := b.claim(b.assign("db", "b"), &volumepb.Found{Name: data.Name, Absent: true}).Wait
			if (wait != "") != test.holds {
				t.Errorf("a claim on another node is told %q", wait)
			}
		})
	}
}

func TestAVolumeThatTheImageDroppedHoldsNoTask(t *testing.T) {
	b := newBlog(t)
	b.beginDeploy()
	b.put(blogService("db"))
	b.reach(b.run("db", "a", anonymousAt("/data")), api.TaskFailed)
	next := blogService("db")
	next.TaskTemplate.ContainerSpec.Image = "without-volume"
	b.put(next)
	b.run("db", "a")
	b.play("down a")
	b.wantNext("db", "")
	b.put(blogService("db"))
	b.wantNext("db", "a")
}

func TestAWriteIsNeverForgotten(t *testing.T) {
	b := newBlog(t)
	b.put(blogService("db", confFolder))
	b.run("db", "a", confFound("x", true))
	b.lists("a", confFound("x", false))
	b.lists("a", confFound("x", true))
	b.play("down a")
	b.wantNext("db", "a")
}

func TestAGroupLeavesAnUnwrittenFolder(t *testing.T) {
	for name, writtenLate := range map[string]bool{"it stays unwritten": false, "a write shows later": true} {
		t.Run(name, func(t *testing.T) {
			b := newBlog(t)
			var tasks []string
			for _, name := range []string{"db", "web"} {
				member := blogService(name, confFolder)
				member.Labels[store.LabelVolumeGroup] = "g"
				b.put(member)
				tasks = append(tasks, b.run(name, "a", confFound("x", true)))
			}
			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				if k.Stays(tx.Service("db"), tx.Task(tasks[0])) || k.Stranded("a") != "" {
					t.Error("the folder holds its task or its node")
				}
			})
			b.reach(tasks[0], api.TaskFailed)
			b.reach(b.run("db", "b", confFound("y", true)), api.TaskFailed)
			if b.task(tasks[1]).Desired == api.TaskRunning {
				t.Error("the other member goes on with the former copy")
			}
			left := confFound("x", !writtenLate)
			b.lists("a", left)
			b.read(func(_ store.ReadTx, k *volumes.Catalog) {
				if v := k.List()[0]; v.Split || v.Copies[0].State != volume.Spare || v.Copies[0].WrittenLate != writtenLate {
					t.Errorf("listed as %+v", v)
				}
			})
			if wait := b.claim(b.assign("db", "a"), left).Wait; (wait != "") != writtenLate {
				t.Errorf("a task that returns is told %q", wait)
			}
		})
	}
}

var namedData = mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/data", VolumeOptions: &mount.VolumeOptions{Labels: map[string]string{api.StackLabel: "blog", "own": "label"}}}

// rename follows a new task of db on node a, for which the data of a running one gets another name.
func (b blog) rename(old string, from *volumepb.Found, name string, kind volume.Kind) (task string, to *volumepb.Found, labels map[string]string) {
	b.Helper()
	b.wantNext("db", "a")
	task = b.assign("db", "a")
	if answer := b.claim(task, &volumepb.Found{Name: name, Absent: true}); answer.Wait == "" || !answer.Again {
		b.Fatalf("the claim is answered with %v", answer)
	}
	if orders := b.lists("a", from).Switches; len(orders) != 1 || !orders[0].TooEarly || orders[0].Spare != from.Name {
		b.Fatalf("while the old task runs, the node is told %v", orders)
	}
	b.reach(old, api.TaskShutdown)
	order := b.lists("a", from).Switches[0]
	to = &volumepb.Found{Name: name, Kind: string(kind), Id: order.Stamp.Id, Generation: order.Stamp.Generation}
	b.lists("a", to)
	if wait := b.claim(task, to).Wait; wait != "" || order.TooEarly {
		b.Fatalf("after %v the task is told %q", order, wait)
	}
	return task, to, order.Labels
}

func TestDataFollowsItsMountPoint(t *testing.T) {
	b := newBlog(t)
	b.put(blogService("db"))
	anonymous := anonymousAt("/data")
	task := b.run("db", "a", anonymous)

	b.beginDeploy(blogService("db", namedData), blogService("web", namedData))
	b.put(blogService("web", namedData))
	b.wantNext("web", "a")
	web := b.assign("web", "a")
	if b.claim(web, &volumepb.Found{Name: "data", Absent: true}).Wait == "" {
		t.Fatal("another service may create the volume empty")
	}
	b.reach(web, api.TaskFailed)
	b.put(blogService("db", namedData))
	task, named, labels := b.rename(task, anonymous, "data", volume.Named)
	if !maps.Equal(labels, namedData.VolumeOptions.Labels) {
		t.Errorf("labels: %v", labels)
	}

	b.put(blogService("db"))
	b.rename(task, named, anonymous.Name, volume.Unnamed)
	b.read(func(_ store.ReadTx, k *volumes.Catalog) {
		if all := k.All(); len(all) != 1 || all[0].Name != anonymous.Name {
			t.Errorf("after the rollback: %+v", k.List())
		}
	})
}

func TestThePlanOfANaming(t *testing.T) {
	const lost = "created empty, left unused"
	for name, test := range map[string]struct {
		change func(blog, *swarm.ServiceSpec)
		want   string
	}{
		"one replica":      {func(blog, *swarm.ServiceSpec) {}, "kept"},
		"a cache":          {func(_ blog, s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = "redis" }, "kept"},
		"several replicas": {func(_ blog, s *swarm.ServiceSpec) { *s.Mode.Replicated.Replicas = 2 }, lost},
		"a subpath": {func(_ blog, s *swarm.ServiceSpec) {
			s.TaskTemplate.ContainerSpec.Mounts[0].VolumeOptions = &mount.VolumeOptions{Subpath: "db"}
		}, lost},
		"the name has data": {func(b blog, _ *swarm.ServiceSpec) { b.lists("a", anonymousAt("/data"), found("y", "1")[0]) }, "kept, left unused"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBlog(t)
			b.put(blogService("db"))
			b.run("db", "a", anonymousAt("/data"))
			next := blogService("db", namedData)
			test.change(b, next)
			b.put(next)
			var effects []string
			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				outlook := k.Outlook()
				outlook.Add(tx.Service("db"), true)
				outlook.AddUnused("blog")
				for _, v := range outlook.Planned() {
					effects = append(effects, string(v.Effect))
				}
			})
			slices.Sort(effects)
			if got := strings.Join(effects, ", "); got != test.want {
				t.Errorf("the plan says %q, want %q", got, test.want)
			}
		})
	}
}
