package volumes_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/reason"
)

// edit changes the spec of a database.
type edit func(*swarm.ServiceSpec)

type edits = []edit

// postgres returns a service with one replica on the path /srv/pg. Its stack is the first word of its name.
func postgres(name string, changes ...edit) *swarm.ServiceSpec {
	s := spec(name, 1, mount.Mount{Type: mount.TypeBind, Source: "/srv/pg", Target: "/var/lib/postgresql/data"})
	stack, _, _ := strings.Cut(name, "_")
	s.Labels = map[string]string{api.StackLabel: stack}
	s.TaskTemplate.ContainerSpec.Image = "postgres:17"
	for _, change := range changes {
		change(s)
	}
	return s
}

func running(args ...string) edit {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Args = args }
}

func ofImage(image string) edit {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Image = image }
}

func scaledTo(n uint64) edit { return func(s *swarm.ServiceSpec) { s.Mode.Replicated.Replicas = &n } }

func labelled(key, value string) edit { return func(s *swarm.ServiceSpec) { s.Labels[key] = value } }

func storedIn(source string) edit {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Mounts[0].Source = source }
}

func placed(p swarm.Placement) edit {
	return func(s *swarm.ServiceSpec) { s.TaskTemplate.Placement = &p }
}

func asJob(s *swarm.ServiceSpec) { s.Mode = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}} }

func asRedis(s *swarm.ServiceSpec) {
	s.TaskTemplate.ContainerSpec.Image = "redis:8"
	s.TaskTemplate.ContainerSpec.Mounts[0].Target = "/data"
}

func withoutMounts(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Mounts = nil }

func onNFS(s *swarm.ServiceSpec) {
	m := &s.TaskTemplate.ContainerSpec.Mounts[0]
	m.Type, m.Source = mount.TypeVolume, s.Name
	m.VolumeOptions = &mount.VolumeOptions{DriverConfig: &mount.Driver{Options: map[string]string{"type": "nfs", "o": "addr=nas", "device": ":/pg"}}}
}

func (c *cluster) putSpec(s *swarm.ServiceSpec) {
	encoded, err := json.Marshal(s)
	if err != nil {
		c.Fatal(err)
	}
	c.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: s.Name, SpecJson: encoded}}})
}

func (c *cluster) placeServer(service string, slot uint64, node string) (task string) {
	c.tasks++
	task = api.TaskID(service, slot, "", c.tasks)
	items := []*api.TaskCreate_Item{{Slot: slot, Generation: c.tasks}}
	c.commit(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: service, Revision: 1, Items: items}}})
	c.commit(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{node}}}})
	return task
}

func (c *cluster) reportState(task string, state api.TaskState) {
	c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: "a", State: uint32(state)}}})
}

// claimServer asks for a start as a node does, which sees PostgreSQL in the image acme/db and reports a wait.
func (c *cluster) claimServer(task string, running ...string) (wait string) {
	r := &volumepb.ClaimRequest{TaskId: task, Start: true, Running: running}
	c.store.View(func(tx store.ReadTx) {
		t := tx.Task(task)
		r.NodeId = t.NodeID
		if strings.HasPrefix(tx.Service(t.ServiceID).Spec.TaskTemplate.ContainerSpec.Image, "acme/db") {
			r.Database = &volumepb.Database{Program: "postgres"}
		}
	})

	c.change(func(k *volumes.Catalog) error {
		wait = k.Claim(r).Wait
		return nil
	})
	if wait != "" {
		why := reason.Reason{Code: reason.WaitsForVolume}.Encode()
		c.commit(&api.Change{Kind: &api.Change_ReportTask{ReportTask: &api.TaskReport{TaskId: task, NodeId: r.NodeId, State: uint32(api.TaskStarting), Err: wait, Reason: why}}})
	}
	return wait
}

func (c *cluster) isLockedOut(task string) (locked bool) {
	c.store.View(func(tx store.ReadTx) { locked = volumes.LockedOut(tx, tx.Task(task)) != "" })
	return locked
}

func TestASecondServerWaits(t *testing.T) {
	const replica = "shop_db"

	for _, test := range []struct {
		name          string
		first, second edits
		service       string // of the second task
		otherNode     bool
		besideServer  bool // a third service is a plain server on the directory
		waits         bool
	}{
		{name: "a replica", service: replica, waits: true},
		{name: "a replica that may share its files", service: replica, first: edits{labelled(volume.LabelWriters, volume.WritersMany)}, waits: true},
		{name: "a replica with a configuration file", service: replica, first: edits{running("-c", "config_file=/pg.conf")}, waits: true},
		{name: "a replica with a script", service: replica, first: edits{running("/start")}, waits: true},
		{name: "a replica of a sidecar", service: replica, first: edits{running("/backup")}, besideServer: true},
		{name: "a replica of a client", service: replica, first: edits{running("pg_receivewal")}},
		{name: "a replica with a template", service: replica, first: edits{storedIn("/srv/pg{{.Task.Slot}}")}},
		{name: "a replica on another node", service: replica, otherNode: true},
		{name: "a replica of a Redis", service: replica, first: edits{asRedis}, waits: true},
		{name: "a replica of a Redis that saves nothing", service: replica, first: edits{asRedis, running("--save", "")}},
		{name: "a replica of a derived image", service: replica, first: edits{ofImage("acme/db")}, waits: true},
		{name: "another stack", service: "test_db", waits: true},
		{name: "another name for one export", service: "test_db", first: edits{onNFS}, second: edits{onNFS}, waits: true},
		{name: "another folder", service: "test_db", second: edits{storedIn("/srv/test")}},
		{name: "a job", service: "shop_job", second: edits{asJob}, waits: true},
		{name: "a derived image", service: "test_db", second: edits{ofImage("acme/db")}, waits: true},
		{name: "an option that names the directory", service: "shop_two", second: edits{running("-D", "/var/lib/postgresql/data")}, waits: true},
		{name: "an option that names another", service: "shop_two", second: edits{running("-D", "/var/lib/postgresql/data/two")}},
		{name: "a configuration file", service: "shop_two", second: edits{running("-c", "config_file=/pg.conf")}, waits: true},
		{
			name: "another stack with one more option", service: "test_db", waits: true,
			first: edits{running("-c", "config_file=/pg.conf")}, second: edits{running("-c", "config_file=/pg.conf", "-c", "max_connections=20")},
		},
		{name: "a Redis that names the directory", service: "shop_two", first: edits{asRedis}, second: edits{asRedis, running("--dir", "/data")}, waits: true},
		{name: "a Redis with a relative directory", service: "shop_two", first: edits{asRedis}, second: edits{asRedis, running("--dir", "two")}},
		{name: "a Redis with another file name", service: "shop_two", first: edits{asRedis}, second: edits{asRedis, running("--dbfilename", "two.rdb")}},
		{name: "a Redis with a configuration file", service: "shop_two", first: edits{asRedis}, second: edits{asRedis, running("/etc/redis.conf")}},
		{name: "a backup tool", service: "shop_dump", second: edits{ofImage("acme/backup")}},
		{name: "a sidecar", service: "shop_dump", second: edits{running("/backup")}},
		{name: "a sidecar that was first", service: "shop_pg", first: edits{running("/backup")}},
		{name: "the same script in another stack", service: "test_db", first: edits{running("/start")}, second: edits{running("/start")}, waits: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := emptyCluster(t)
			c.putSpec(postgres(replica, test.first...))
			if test.service != replica {
				c.putSpec(postgres(test.service, test.second...))
			}
			if test.besideServer {
				c.putSpec(postgres("shop_main"))
			}
			node := "a"
			if test.otherNode {
				node = "b"
			}

			// Neither task is reported as running, so only the record of the first claim tells them apart.
			first, second := c.placeServer(replica, 1, "a"), c.placeServer(test.service, 2, node)
			if wait := c.claimServer(first); wait != "" {
				t.Fatalf("the first task waits: %s", wait)
			}

			wait := c.claimServer(second)
			if strings.Contains(wait, replica) != test.waits || c.isLockedOut(second) != test.waits {
				t.Errorf("the second task waits for %q, and is locked out: %v; want %v", wait, c.isLockedOut(second), test.waits)
			}
			if wait := c.claimServer(first); wait != "" || c.isStopped(first) {
				t.Errorf("the first task now waits for %q, and was told to end: %v", wait, c.isStopped(first))
			}
		})
	}
}

func TestWhoGetsADirectoryNext(t *testing.T) {
	stop := func(c *cluster, task string) {
		c.commit(&api.Change{Kind: &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: []string{task}, Desired: uint32(api.TaskShutdown)}}})
	}
	remove := func(c *cluster) { c.commit(&api.Change{Kind: &api.Change_DeleteService{DeleteService: "shop_db"}}) }

	for _, test := range []struct {
		name             string
		happens          func(c *cluster, first string)
		waits, lockedOut bool
	}{
		{name: "the first has crashed", waits: true, lockedOut: true, happens: func(c *cluster, first string) { c.reportState(first, api.TaskFailed) }},
		{name: "it has a successor", waits: true, lockedOut: true, happens: func(c *cluster, first string) {
			stop(c, first)
			c.reportState(first, api.TaskShutdown)
			c.placeServer("shop_db", 1, "a")
		}},
		{name: "it is stopping for good", waits: true, happens: stop},
		{name: "its service was removed", waits: true, happens: func(c *cluster, _ string) { remove(c) }},
		{name: "it has stopped for good", happens: func(c *cluster, first string) {
			stop(c, first)
			c.reportState(first, api.TaskShutdown)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := emptyCluster(t)
			c.putSpec(postgres("shop_db"))
			c.putSpec(postgres("test_db"))
			first, second := c.placeServer("shop_db", 1, "a"), c.placeServer("test_db", 1, "a")
			c.claimServer(first)

			test.happens(c, first)
			if wait := c.claimServer(second); (wait != "") != test.waits || c.isLockedOut(second) != test.lockedOut {
				t.Errorf("it waits for %q, and is locked out: %v; want %v and %v", wait, c.isLockedOut(second), test.waits, test.lockedOut)
			}
		})
	}
}

func TestServersThatAnEarlierReleaseHasStarted(t *testing.T) {
	c := emptyCluster(t)
	c.putSpec(postgres("shop_db", scaledTo(3)))
	first, second, third := c.placeServer("shop_db", 1, "a"), c.placeServer("shop_db", 2, "a"), c.placeServer("shop_db", 3, "a")
	shared := func() (list []volumes.SharedDatabase) {
		c.store.View(func(tx store.ReadTx) { list = volumes.Open(tx, nil).SharedDatabases() })
		return list
	}

	if c.claimServer(third, first) == "" {
		t.Error("a server starts beside one that only its node knows to run")
	}

	c.reportState(first, api.TaskRunning)
	if list := shared(); list != nil {
		t.Errorf("one server shares its files: %v", list)
	}

	c.reportState(second, api.TaskRunning)
	if list := shared(); len(list) != 1 || !slices.Equal(list[0].Services, []string{"shop_db"}) {
		t.Errorf("two servers are reported as %v", list)
	}
}

func TestADatabaseIsAlwaysASoleWriter(t *testing.T) {
	many := labelled(volume.LabelWriters, volume.WritersMany)

	for _, test := range []struct {
		name string
		spec edits
		want bool
	}{
		{name: "with the label", spec: edits{many}, want: true},
		{name: "on NFS", spec: edits{onNFS}, want: true},
		{name: "a client", spec: edits{many, running("pg_receivewal")}},
	} {
		t.Run(test.name, func(t *testing.T) {
			emptyCluster(t).store.View(func(tx store.ReadTx) {
				if got := volumes.Open(tx, nil).SoleWriter(postgres("shop_db", test.spec...)); (got != "") != test.want {
					t.Errorf("got %q, want one: %v", got, test.want)
				}
			})
		})
	}
}

func TestADatabaseIsAdvisedNoLabel(t *testing.T) {
	for _, test := range []struct {
		name, image string
		wantAdvice  bool
	}{
		{name: "a database", image: "postgres:17"},
		{name: "an app", image: "shop", wantAdvice: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			data := mount.Mount{Type: mount.TypeVolume, Source: "pg", Target: "/var/lib/postgresql/data"}
			db, sidecar := blogService("db", data), blogService("dump", data)
			db.TaskTemplate.ContainerSpec.Image = test.image
			db.UpdateConfig = &swarm.UpdateConfig{Order: swarm.UpdateOrderStartFirst}

			b := newBlog(t)
			for _, s := range []*swarm.ServiceSpec{db, sidecar} {
				s.Labels[store.LabelVolumeGroup] = "db"
				b.put(s)
			}

			b.read(func(tx store.ReadTx, k *volumes.Catalog) {
				outlook := k.Outlook()
				outlook.Add(tx.Service("db"), true)
				outlook.Add(tx.Service("dump"), true)
				notices, _ := k.CheckWriters(db, nil)

				for _, text := range []string{outlook.Planned()[0].Note, strings.Join(notices, "\n"), k.CanaryRefused(db)} {
					if strings.Contains(text, "set the label") != test.wantAdvice {
						t.Errorf("got %q, want a label advised: %v", text, test.wantAdvice)
					}
				}
			})
		})
	}
}

func TestASecondReplicaIsRefused(t *testing.T) {
	two, three := scaledTo(2), scaledTo(3)
	spread := placed(swarm.Placement{Preferences: []swarm.PlacementPreference{{Spread: &swarm.SpreadOver{SpreadDescriptor: "node.id"}}}})
	autoscaled := func(s *swarm.ServiceSpec) {
		s.Labels["skein.autoscale.max"] = "4"
		s.Labels["skein.autoscale.cpu"] = "70%"
	}

	following := func(s *swarm.ServiceSpec) {
		s.TaskTemplate.ContainerSpec.Env = []string{"REDIS_REPLICATION_MODE=replica"}
	}

	asBitnami := func(spec *swarm.ServiceSpec) {
		spec.TaskTemplate.ContainerSpec.Image = "bitnami/postgresql:17"
		spec.TaskTemplate.ContainerSpec.Mounts[0].Target = "/bitnami/postgresql"
	}

	// The cluster has two nodes.
	for _, test := range []struct {
		name           string
		before, change edits
		refused        bool
	}{
		{name: "on one folder", change: edits{two}, refused: true},
		{name: "with an anonymous volume", before: edits{withoutMounts}, change: edits{two}, refused: true},
		{name: "by the autoscaler", change: edits{autoscaled}, refused: true},
		{name: "with the label for several writers", change: edits{two, labelled(volume.LabelWriters, volume.WritersMany)}, refused: true},
		{name: "with a configuration file", before: edits{running("-c", "config_file=/pg.conf")}, change: edits{two}, refused: true},
		{name: "of an image that a node has seen", before: edits{ofImage("acme/db:1")}, change: edits{two}, refused: true},
		{name: "with its next tag", before: edits{ofImage("acme/db:1")}, change: edits{two, ofImage("acme/db:2")}, refused: true},
		{name: "of an image with another layout", before: edits{asBitnami}, change: edits{two}, refused: true},
		{name: "two that an earlier release did not know", before: edits{asBitnami, two}},
		{name: "of another image", before: edits{ofImage("acme/backup")}, change: edits{two}},
		{name: "of a script without data", before: edits{withoutMounts, running("/bench")}, change: edits{two}},
		{name: "with a template", change: edits{three, storedIn("/srv/pg{{.Task.Slot}}")}},
		{name: "as a member set", change: edits{three, labelled(memberset.Label, "pg")}},
		{name: "one for each node", change: edits{three, placed(swarm.Placement{MaxReplicas: 1})}},
		{name: "spread over the nodes", change: edits{two, spread}},
		{name: "spread over too few", change: edits{three, spread}, refused: true},
		{name: "spread on NFS", before: edits{onNFS}, change: edits{two, spread}, refused: true},
		{name: "of a cache", before: edits{asRedis, withoutMounts}, change: edits{three}, refused: true},
		{name: "of a cache that has two", before: edits{asRedis, withoutMounts, two}, change: edits{three}},
		{name: "of a cache that has two, and begins to persist", before: edits{asRedis, withoutMounts, two}, change: edits{running("--appendonly", "yes")}, refused: true},
		{name: "of a cache for each node", before: edits{asRedis, withoutMounts}, change: edits{two, placed(swarm.Placement{MaxReplicas: 1})}},
		{name: "of a Redis in a script", before: edits{asRedis, withoutMounts, running("sh", "-c", "cd /; redis-server")}, change: edits{two}, refused: true},
		{name: "of a Redis benchmark", before: edits{asRedis, withoutMounts, running("redis-benchmark")}, change: edits{two}},
		{name: "of a follower", before: edits{asRedis, withoutMounts, running("--replicaof", "redis", "6379", "--appendonly", "yes")}, change: edits{three}},
		{name: "of a follower in a script", before: edits{asRedis, withoutMounts, running("sh", "-c", "cd /; redis-server --slaveof $H $P")}, change: edits{three}},
		{name: "of a follower of no one", before: edits{asRedis, withoutMounts, running("--replicaof", "no", "one")}, change: edits{two}, refused: true},
		{name: "of a follower with a folder", before: edits{asRedis, running("--replicaof", "redis", "6379")}, change: edits{two}, refused: true},
		{name: "of Bitnami's follower", before: edits{ofImage("bitnami/redis"), withoutMounts, following}, change: edits{three}},
		{name: "of Sentinel", before: edits{asRedis, running("redis-server", "/s.conf", "--sentinel")}, change: edits{three}},
		{name: "of RabbitMQ", before: edits{ofImage("rabbitmq:4"), withoutMounts}, change: edits{two}, refused: true},
		{name: "of RabbitMQ by the autoscaler", before: edits{ofImage("rabbitmq:4"), running("rabbitmq-server")}, change: edits{autoscaled}, refused: true},
		{name: "of Kafka with a template", before: edits{ofImage("apache/kafka")}, change: edits{three, storedIn("/srv/k{{.Task.Slot}}")}},
		{name: "of Kafka's consumer", before: edits{ofImage("apache/kafka"), withoutMounts, running("kafka-console-consumer.sh")}, change: edits{three}},
		{name: "of NATS", before: edits{ofImage("nats"), withoutMounts}, change: edits{three}},
		{name: "of NATS with a folder", before: edits{ofImage("nats")}, change: edits{three}, refused: true},
		{name: "of a Redis that persists", before: edits{asRedis, withoutMounts, running("--appendonly", "yes")}, change: edits{two}, refused: true},
		{name: "of a Redis with a folder", before: edits{asRedis}, change: edits{two}, refused: true},
		{name: "of a Redis that saves nothing", before: edits{asRedis, running("--save", "")}, change: edits{three}, refused: true},
		{name: "a new image for three", before: edits{three}, change: edits{ofImage("postgres:17.1")}},
		{name: "from three to two", before: edits{three}, change: edits{two}},
		{name: "from two to three", before: edits{two}, change: edits{three}, refused: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := emptyCluster(t)
			c.putSpec(postgres("shop_db", test.before...))
			c.claimServer(c.placeServer("shop_db", 1, "a"))

			var err error
			next := map[string]*swarm.ServiceSpec{"shop_db": postgres("shop_db", slices.Concat(test.before, test.change)...)}
			c.store.View(func(tx store.ReadTx) { err = volumes.CheckServers(tx, nil, next) })
			if test.refused && !errdefs.IsFailedPrecondition(err) || !test.refused && err != nil {
				t.Errorf("got %v, want a refusal: %v", err, test.refused)
			}
		})
	}
}
