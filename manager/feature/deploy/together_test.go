package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

var readAsCompose = with(`"Labels":{%q:%q}`, project.LabelReader, project.ReaderCompose)

// withOwnData is a service of a Compose file with a volume of its own name.
func withOwnData(name, image string, options ...option) project.Service {
	return app(name, image, append([]option{readAsCompose, withVolume("shop_" + name)}, options...)...)
}

// deployAsPlanned deploys services under the name of a stack, and wants their tasks where the plan has shown them. It returns how
// many tasks with mounts each node got.
func (c *cluster) deployAsPlanned(stack string, services ...project.Service) map[string]int {
	c.Helper()
	var p project.Project
	c.must(nil, json.Unmarshal([]byte(strings.ReplaceAll(string(ledger.Encode(shop(services...))), "shop", stack)), &p))
	plan := ask[project.Plan](c, post+"plan", stack, p)
	c.await(ask[project.Deploy](c, post+"apply", stack, p), project.Succeeded)

	planned := map[string]int{}
	for _, change := range plan.Changes {
		for _, tasks := range change.Tasks {
			planned[change.Name+" on "+tasks.To] += tasks.Count
		}
	}

	placed, withMounts := map[string]int{}, map[string]int{}
	c.store.View(func(tx store.ReadTx) {
		for _, task := range tx.Tasks() {
			svc := tx.Service(task.ServiceID)
			if svc.Spec.Labels[api.StackLabel] != stack {
				continue
			}
			placed[svc.Name+" on "+task.NodeID]++
			if len(svc.Spec.TaskTemplate.ContainerSpec.Mounts) > 0 {
				withMounts[task.NodeID]++
			}
		}
	})
	if !maps.Equal(planned, placed) {
		c.Errorf("planned %v, but placed %v", planned, placed)
	}
	return withMounts
}

func TestNewDataOfSixStacksIsOnOneNodeEach(t *testing.T) {
	db, queue := withOwnData("db", "postgres"), withOwnData("queue", "rabbitmq")
	for _, test := range []struct {
		name     string
		services []project.Service
	}{
		{"at once", []project.Service{db, queue, withOwnData("files", "v1")}},
		{"in turn, among stateless services", []project.Service{
			db, queue, app("web", "v1", replicas(4), after("db", "service_started")), app("worker", "v1"),
			withOwnData("files", "v1", after("web", "service_started")),
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.drainNode("n3")
				stacksByNode := map[string]int{}
				for i := range 6 {
					for node := range c.deployAsPlanned(fmt.Sprint("app", i), test.services...) {
						stacksByNode[node]++
					}
				}
				if want := map[string]int{"n0": 2, "n1": 2, "n2": 2}; !maps.Equal(stacksByNode, want) {
					c.Errorf("the loss of a node takes data from %v stacks, want %v", stacksByNode, want)
				}
			})
		})
	}
}

func TestNewDataOfOneStack(t *testing.T) {
	type services = []project.Service
	var twelve services
	for i := range 12 {
		twelve = append(twelve, withOwnData(fmt.Sprint("s", i), fmt.Sprint("image", i)))
	}
	db := withOwnData("db", "postgres:16")
	afterDB := after("db", "service_started")
	mounting := func(kind, source, target string) option {
		return with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":%q,"Source":%q,"Target":%q}]}}`, kind, source, target)
	}
	placing := func(text string) option { return with(`"TaskTemplate":{"Placement":{%s}}`, text) }
	besideDB := func(options ...option) services {
		return services{db, withOwnData("files", "v1", append(options, afterDB)...)}
	}

	for _, test := range []struct {
		name     string
		services services
		want     []int // tasks on each node that has any, sorted
	}{
		{"twelve volumes", twelve, []int{2, 5, 5}},
		{"a path", besideDB(mounting("bind", "/srv/files", "/files")), []int{2}},
		{"an anonymous volume", besideDB(mounting("volume", "", "/files")), []int{2}},
		{"a cache", besideDB(mounting("volume", "", "/app/node_modules")), []int{1, 1}},
		{"replicas that share a volume", besideDB(replicas(3)), []int{4}},
		{"replicas with a volume each", besideDB(replicas(3), withVolume("files-{{.Task.Slot}}")), []int{1, 1, 2}},
		{"a constraint", besideDB(placing(`"Constraints":["node.id!=n0"]`)), []int{1, 1}},
		{"a preference", besideDB(placing(`"Preferences":[{"Spread":{"SpreadDescriptor":"node.labels.zone"}}]`)), []int{1, 1}},
		{"a strategy", besideDB(with(`"Labels":{"skein.placement.strategy":"spread"}`)), []int{1, 1}},
		{"members", services{withOwnData("a", "v1", memberOfDB), withOwnData("b", "v2", memberOfDB)}, []int{1, 1}},
		{"a replica of another version", services{db, withOwnData("replica", "postgres:17", afterDB)}, []int{1, 1}},
		{"three of an unknown image", services{withOwnData("a", "v1"), withOwnData("b", "v1"), withOwnData("c", "v1")}, []int{1, 1, 1}},
		{"three etcd on paths", services{
			withOwnData("a", "etcd", mounting("bind", "/srv/a", "/data")),
			withOwnData("b", "etcd", mounting("bind", "/srv/b", "/data")),
			withOwnData("c", "etcd", mounting("bind", "/srv/c", "/data")),
		}, []int{1, 1, 1}},
		{"a replica that is built", services{
			withOwnData("db", "mysql", mounting("volume", "a", "/var/lib/mysql")),
			withOwnData("replica", "v1", mounting("volume", "b", "/var/lib/mysql")),
		}, []int{1, 1}},
		{"two built images with one data directory", services{
			withOwnData("db", "v1", mounting("volume", "a", "/data/db")),
			withOwnData("replica", "v2", mounting("volume", "b", "/data/db")),
		}, []int{1, 1}},
		{"a replica whose volume a job prepares", services{
			db, withOwnData("seed", "v1", withVolume("shop_replica"), hook("before"), afterDB), withOwnData("replica", "postgres:16"),
		}, []int{1, 2}},
		{"no room for a later user of the volume", services{
			withOwnData("db", "postgres", memory(2048)), withOwnData("files", "v1", afterDB),
			withOwnData("web", "v2", withVolume("shop_files"), replicas(3), memory(1024), after("files", "service_started")),
		}, []int{1, 4}},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.drainNode("n3")
				got := c.deployAsPlanned("shop", test.services...)
				if !slices.Equal(slices.Sorted(maps.Values(got)), test.want) {
					c.Errorf("tasks by node: %v, want %v", got, test.want)
				}
			})
		})
	}
}
