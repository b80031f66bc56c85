package control_test

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

func TestAManagerIsToldWhoHasItsAddress(t *testing.T) {
	const taken = "192.0.2.1:2377" // by the fixture's manager, which votes, and by its worker

	tests := []struct {
		name       string
		role, addr string
		votes      bool
		told       bool
	}{
		{name: "a new manager at a voter's address", role: api.RoleManager, addr: taken, told: true},
		{name: "a new manager that is still catching up", role: api.RoleManager, addr: "192.0.2.9:2377"},
		{name: "another port of the same machine", role: api.RoleManager, addr: "192.0.2.1:2378"},
		{name: "a worker needs no vote", role: api.RoleWorker, addr: taken},
		{name: "a manager that votes", role: api.RoleManager, addr: taken, votes: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			f := setup(t)
			joined := &api.NodeRecord{Id: api.NewID(), Hostname: "new", Role: test.role, RpcAddr: test.addr, Status: &api.NodeStatus{State: "ready"}}
			f.put(&api.Change{Kind: &api.Change_PutNode{PutNode: joined}})
			f.m.member[joined.Id] = test.votes

			object, err := f.srv.GetNode(t.Context(), &api.GetRequest{Ref: joined.Id})
			message := get[swarm.Node](f, object, err).Status.Message

			if told := strings.Contains(message, "node rm "+f.node[0]); told != test.told {
				t.Errorf("its message is %q, want the old manager named: %v", message, test.told)
			}
		})
	}
}
