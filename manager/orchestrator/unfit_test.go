package orchestrator

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/reason"
)

func TestExcuseByNode(t *testing.T) {
	full := api.Conditions{{Kind: api.NodeCondition_DISK_FULL}}
	lowMemory := api.Conditions{{Kind: api.NodeCondition_MEMORY_LOW}}
	allFull := api.Conditions{{Kind: api.NodeCondition_DISK_FULL, Widespread: true}}
	for _, c := range []struct {
		name, service, otherNode string
		conditions               api.Conditions
		code                     reason.Code
		want                     reason.Cause
	}{
		{"full disk", "", "", full, reason.DiskFull, reason.ByNode},
		{"killed for the node's lack of memory", "", "", lowMemory, reason.OutOfMemory, reason.ByNode},
		{"fit node", "", "", nil, reason.Exited, reason.ByApp},
		{"wrong image tag", "", "", full, reason.ImageMissing, reason.ByApp},
		{"most nodes are unfit", "", "", allFull, reason.DiskFull, reason.ByApp},
		{"the other node is unfit too", "", "unfit=MEMORY_LOW", full, reason.DiskFull, reason.ByApp},
		{"the other node is drained", "", "drain", full, reason.DiskFull, reason.ByApp},
		{"it may run nowhere else", "constraint=node.hostname==a", "", full, reason.DiskFull, reason.ByApp},
		{"global, and waits for the node", "global", "", full, reason.DiskFull, reason.ByNode},
		{"global, and restarts there", "global", "", lowMemory, reason.OutOfMemory, reason.ByApp},
	} {
		sc := &script{world: newWorld(t), specs: map[string]*swarm.ServiceSpec{}, nodes: map[string]*api.NodeRecord{}}
		sc.command("node a")
		sc.command("service web " + c.service)
		sc.settle()
		task := sc.tasks()[0]
		sc.command("node b " + c.otherNode)

		report := &api.TaskReport{State: uint32(api.TaskFailed), Reason: reason.Reason{Code: c.code}.Encode()}
		sc.view(func(tx store.ReadTx) { ExcuseByNode(tx, task, report, c.conditions) })
		if report.Cause() != c.want || report.Why().Code != c.code {
			t.Errorf("%s: ended by %s with %s, want %s with %s", c.name, report.Cause(), report.Why().Code, c.want, c.code)
		}
	}
}
