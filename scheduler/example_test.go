package scheduler_test

import (
	"fmt"
	"slices"

	"skein/scheduler"
)

const gibibyte = 1 << 30

// Replicas are spread evenly over the nodes that are ready.
func Example() {
	s := scheduler.New()
	s.SetNode(scheduler.Node{ID: "a"})
	s.SetNode(scheduler.Node{ID: "b"})
	s.SetNode(scheduler.Node{ID: "c", State: scheduler.Drained})

	nodes := s.Place(&scheduler.Group{Service: "web", Count: 4, Req: &scheduler.Requirements{}})

	slices.Sort(nodes)
	fmt.Println(nodes)
	// Output: [a a b b]
}

// Earlier groups get their resources first. A decision says why the remaining tasks do not fit.
func ExampleScheduler_Schedule() {
	s := scheduler.New()
	s.SetNode(scheduler.Node{ID: "a", Total: scheduler.Resources{MemoryBytes: 4 * gibibyte}})
	half := &scheduler.Requirements{Reserve: scheduler.Resources{MemoryBytes: 2 * gibibyte}}

	decisions := s.Schedule([]scheduler.Group{
		{Service: "db", Count: 1, Req: half},
		{Service: "web", Count: 3, Req: half},
	})

	fmt.Println("db:", decisions[0].Nodes)
	fmt.Println("web:", decisions[1].Nodes)
	fmt.Println(decisions[1].Reason)
	// Output:
	// db: [a]
	// web: [a]
	// no suitable node (insufficient resources on 1 node: 2 GiB memory)
}

// A placement preference gives each zone the same number of tasks, however many nodes it has.
func ExampleScheduler_Place_zones() {
	s := scheduler.New()
	s.SetNode(scheduler.Node{ID: "east-1", Labels: map[string]string{"zone": "east"}})
	s.SetNode(scheduler.Node{ID: "east-2", Labels: map[string]string{"zone": "east"}})
	s.SetNode(scheduler.Node{ID: "west-1", Labels: map[string]string{"zone": "west"}})
	byZone := &scheduler.Requirements{Spread: []string{"node.labels.zone"}}

	nodes := s.Place(&scheduler.Group{Service: "web", Count: 4, Req: byZone})

	slices.Sort(nodes)
	fmt.Println(nodes)
	// Output: [east-1 east-2 west-1 west-1]
}

// A task holds its host port until the caller releases it.
func ExampleScheduler_Release() {
	s := scheduler.New()
	s.SetNode(scheduler.Node{ID: "a"})
	port80 := &scheduler.Requirements{Ports: []scheduler.Port{{Protocol: "tcp", Number: 80}}}
	running := scheduler.Holding{Service: "blog", Node: "a", Req: port80, Meant: true}
	shop := &scheduler.Group{Service: "shop", Count: 1, Req: port80}

	s.Hold(running)
	fmt.Println("while the port is held:", s.Place(shop))

	s.Release(running)
	fmt.Println("after its release:", s.Place(shop))
	// Output:
	// while the port is held: []
	// after its release: [a]
}

// Constraints have the syntax of "docker service create --constraint".
func ExampleParseConstraints() {
	constraints, err := scheduler.ParseConstraints([]string{"node.role != manager", "node.labels.disk == ssd"})
	if err != nil {
		fmt.Println(err)
		return
	}

	s := scheduler.New()
	s.SetNode(scheduler.Node{ID: "a", Role: "manager", Labels: map[string]string{"disk": "ssd"}})
	s.SetNode(scheduler.Node{ID: "b", Role: "worker"})
	s.SetNode(scheduler.Node{ID: "c", Role: "worker", Labels: map[string]string{"disk": "ssd"}})

	fmt.Println(s.Place(&scheduler.Group{Service: "db", Count: 2, Req: &scheduler.Requirements{Constraints: constraints}}))
	// Output: [c c]
}
