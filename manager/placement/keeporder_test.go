package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"skein/scheduler"
)

var overZones = &scheduler.Requirements{Spread: []string{"node.labels.zone"}}

// replicasOn numbers the slots from 1. A node's first letter is its zone, and "!" marks a replica of less worth.
func replicasOn(nodes []string) (replicas []Replica) {
	for i, name := range nodes {
		id, sick := strings.CutSuffix(name, "!")
		replica := Replica{Slot: uint64(i + 1), Node: &scheduler.Node{ID: id, Labels: map[string]string{"zone": id[:1]}}}
		if !sick {
			replica.Worth = 1
		}
		replicas = append(replicas, replica)
	}
	return replicas
}

func TestKeepOrder(t *testing.T) {
	for _, tc := range []struct {
		name  string
		req   *scheduler.Requirements
		nodes string
		want  []int
	}{
		{"nodes take turns", &scheduler.Requirements{}, "a1 a1 a2 b1", []int{0, 2, 3, 1}},
		{"zones go before nodes", overZones, "a1 a2 a3 b1 b1", []int{0, 3, 1, 4, 2}},
		{"nodes decide between equal zones", overZones, "a1 a1 b1 b2", []int{0, 2, 3, 1}},
		{"worth goes before the spread", overZones, "b1! a1 a1", []int{1, 2, 0}},
		{"those of less worth fill the gaps", overZones, "a2! b1! a1", []int{2, 1, 0}},
	} {
		if got := KeepOrder(tc.req, replicasOn(strings.Fields(tc.nodes))); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// No replica is kept before one that has an emptier zone, or an emptier node in a zone that is as full.
func TestKeepOrderLeavesNoBetterChoice(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		nodes := make([]string, 1+random.IntN(20))
		for i := range nodes {
			nodes[i] = fmt.Sprintf("%c%d", 'a'+random.IntN(3), random.IntN(3))
		}
		kept := map[string]int{}
		crowding := func(i int) []int { return []int{kept[nodes[i][:1]], kept[nodes[i]]} }
		order := KeepOrder(overZones, replicasOn(nodes))
		for n, chosen := range order {
			for _, other := range order[n:] {
				if slices.Compare(crowding(other), crowding(chosen)) < 0 {
					t.Fatalf("seed %d: of %v, %d is kept before %d: %v", seed, nodes, chosen, other, order)
				}
			}
			kept[nodes[chosen]]++
			kept[nodes[chosen][:1]]++
		}
	}
}
