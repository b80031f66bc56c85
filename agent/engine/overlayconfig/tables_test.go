package overlayconfig

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"skein/agent"
	"skein/manager/api"
	"skein/overlay/crypt"
	"skein/runtime/immutable"
)

// A task that is about to be ready is not dealt to, but may be reached here: another node may apply the table first.
func TestMeshConfigByState(t *testing.T) {
	ep := func(id string, node uint32, state string) *api.TaskEndpoint {
		return &api.TaskEndpoint{TaskId: id, ServiceId: "s", NodeIndex: node, Addr4: "10.192.4." + id, State: state}
	}
	m := meshConfig(agent.Table{
		Services: immutable.From(map[string]*api.ServiceEndpoint{"s": {ServiceId: "s", Ports: []*api.PortConfig{{Protocol: "tcp", Published: 80, Target: 8080, Mode: "ingress"}}}}),
		Endpoints: immutable.From(map[string]*api.TaskEndpoint{
			"2": ep("2", 1, "ready"), "3": ep("3", 2, "ready"), "4": ep("4", 1, "starting"), "5": ep("5", 2, "starting"), "6": ep("6", 1, "draining"),
		}),
	}, 1)
	if len(m.Ports) != 1 {
		t.Fatalf("ports %+v", m.Ports)
	}
	p := m.Ports[0]
	if len(p.Backends) != 2 || p.Backends[0].EndpointID != "2" || p.Backends[1].EndpointID != "3" {
		t.Errorf("backends %+v, want the two ready ones", p.Backends)
	}
	if len(p.Soon) != 1 || p.Soon[0].EndpointID != "4" {
		t.Errorf("soon %+v, want this node's starting one", p.Soon)
	}
}

// Keys that make no sense are left out: nothing is sent to such a node.
func TestCryptKeys(t *testing.T) {
	good := &api.CryptKey{Slot: 1, PublicKey: make([]byte, 32), Port: 51841}
	got := cryptKeys([]*api.CryptKey{{Slot: 2, PublicKey: make([]byte, 32), Port: 1}, {PublicKey: make([]byte, 31), Port: 1}, {PublicKey: make([]byte, 32)}, good})
	if len(got) != 1 || got[0].Slot != 1 || got[0].Port != 51841 {
		t.Errorf("keys %v", got)
	}
}

func TestNodeCrypt(t *testing.T) {
	if c := NodeCrypt(nil, errors.New("this node cannot encrypt: no TUN")); len(c.Keys) != 0 || !strings.Contains(c.Err, "no TUN") {
		t.Errorf("without keys: %v", c)
	}
	keys := []crypt.Key{{Slot: 1, Public: [32]byte{7}, Port: 51841}}
	if c := NodeCrypt(keys, nil); c.Err != "" || !slices.Equal(cryptKeys(c.Keys), keys) {
		t.Errorf("%v read back is %v, want %v", c, cryptKeys(c.Keys), keys)
	}
}
