package orchestrator

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/placement"
	"skein/manager/store"
)

// playCommands runs commands of TestScripts, with semicolons between them.
func playCommands(t *testing.T, room placement.Room, commands string) *script {
	sc := &script{world: newWorld(t), specs: map[string]*swarm.ServiceSpec{}, nodes: map[string]*api.NodeRecord{}, seen: map[string]string{}}
	sc.room = room
	for command := range strings.SplitSeq(commands, ";") {
		sc.command(command)
		sc.settle()
		sc.diff()
	}
	return sc
}

func TestPlacementPrefersRoom(t *testing.T) {
	short := placement.NodeRoom{AvailableMemory: 200 << 20, ShortOfMemory: true}
	roomy := placement.NodeRoom{AvailableMemory: 800 << 20}
	lowMemory := placement.Room{"a": short, "b": roomy}
	fullDisk := placement.Room{"a": {DiskNearlyFull: true}, "b": {}}

	// By the number of tasks, all would go to a.
	const cluster = "node a mem=1G; node b mem=1G; service busy replicas=5 mem=100M constraint=node.id==b; agents;"
	const inStack = " addlabel=" + api.StackLabel + "=shop"
	const dataOnA = "service db image=db volume=db constraint=node.id==a" + inStack + "; agents;"
	const inGroup = inStack + " addlabel=" + store.LabelVolumeGroup + "=files"

	tests := []struct {
		name     string
		room     placement.Room
		commands string
		want     string // the nodes of web
	}{
		{"no measurements", nil, "service web", "a"},
		{"a new service", lowMemory, "service web", "b"},
		{"no node has clearly more", placement.Room{"a": short, "b": {AvailableMemory: 300 << 20}}, "service web", "a"},
		{"the other is not measured", placement.Room{"a": short}, "service web", "a"},
		{"a constraint", lowMemory, "service web constraint=node.id==a", "a"},
		{"a reservation", lowMemory, "service web mem=900M", "a"},
		{"the spread of replicas", lowMemory, "service web replicas=2", "a b"},
		{"an update", lowMemory, "service web; agents; service web image=v2; advance 20s agents", "b"},
		{"an update on a short node", lowMemory, "node b pause; service web; agents; node b active; service web image=v2; advance 20s agents", "a"},
		{"a restart", lowMemory, "service web; agents; status web.1 FAILED; advance 20s agents", "b"},
		{"a rebalance", lowMemory, "service web addlabel=skein.rebalance=on; agents; rebalance; advance 20s agents", "b"},
		{"a failover", lowMemory, "node c; service web; agents; node c down; advance 20s agents", "a"},
		{"the stack's data comes before memory", lowMemory, dataOnA + "service web volume=files" + inStack, "a"},
		{"a stack's first data", lowMemory, "service web volume=files" + inStack, "b"},
		{"a full disk comes before the stack's data", fullDisk, dataOnA + "service web volume=files" + inStack, "b"},
		{"a full disk, without data", fullDisk, "service web", "a"},
		{"a full disk splits no group", fullDisk, "service worker volume=files constraint=node.id==a" + inGroup + "; agents; service web volume=files" + inGroup, "a"},
		{"a whole group avoids it", fullDisk, "service web replicas=2 volume=files" + inGroup, "b b"},
		{"only the full disk's node fits", fullDisk, "service web volume=files mem=900M", "a"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var nodes []string
			for _, task := range playCommands(t, test.room, cluster+test.commands).tasks() {
				if task.ServiceID == "web" && task.Desired <= api.TaskRunning {
					nodes = append(nodes, task.NodeID)
				}
			}

			slices.Sort(nodes)
			if got := strings.Join(nodes, " "); got != test.want {
				t.Errorf("web is on %q, want %q", got, test.want)
			}
		})
	}
}

// measure gives the nodes random room. Whatever it is, all invariants hold.
func (s *sim) measure(r *rand.Rand) {
	s.room = placement.Room{}
	for _, node := range slices.Sorted(maps.Keys(s.nodes)) {
		available := r.Int64N(1 << 30)
		s.room[node] = placement.NodeRoom{AvailableMemory: available, ShortOfMemory: available < 1<<29, DiskNearlyFull: r.IntN(4) == 0}
	}
}
