package overlayconfig

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"skein/agent"
	"skein/manager/api"
	"skein/overlay"
	"skein/overlay/crypt"
)

func TestAnyChangesTranslateLikeAFirstTime(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 8))
	change := func(table agent.Table) agent.Table {
		n, value := 1+random.Uint32N(4), 1+random.Uint32N(3)
		id, address := fmt.Sprint(n), fmt.Sprint("10.0.0.", value)
		switch random.IntN(9) {
		case 0:
			table.Nodes = table.Nodes.With(n, &api.NodeEndpoint{Index: n, UnderlayAddr: address})
		case 1:
			table.Nodes = table.Nodes.Without(n)
		case 2:
			table.Services = table.Services.With(id, &api.ServiceEndpoint{Vip4: address, Ports: []*api.PortConfig{{Protocol: "tcp", Published: value - 1}}})
		case 3:
			table.Services = table.Services.Without(id)
		case 4, 5:
			table.Endpoints = table.Endpoints.With(id, &api.TaskEndpoint{Addr4: address, NodeIndex: value, RoutePorts: []uint32{value}})
		case 6:
			table.Endpoints = table.Endpoints.Without(id)
		case 7:
			table.Network = &api.NetworkRecord{Subnet4: fmt.Sprint("10.0.0.0/", 12*value)} // 36 bits cannot be read
		case 8:
			table.Underlay = &api.Underlay{Encryption: api.Encryption(value)}
		}
		return table
	}
	// The shape of an immutable map depends on its history, so contents are compared.
	plain := func(cfg overlay.Config, bad map[string]error) []any {
		all := []any{fmt.Sprint(bad), maps.Collect(cfg.Mesh.Services.All()), maps.Collect(cfg.Mesh.Backends.All())}
		cfg.Mesh = overlay.Mesh{MTU: cfg.Mesh.MTU}
		for i, nw := range cfg.Networks {
			all = append(all, maps.Collect(nw.Services.All()), maps.Collect(nw.Endpoints.All()))
			cfg.Networks[i].Records = overlay.Records{}
		}
		return append(all, cfg)
	}
	var longLived Translator
	tables := agent.Tables{NodeIndex: 1, MeshPool: "10.192.0.0/10", Networks: map[string]agent.Table{}}
	for step := range 1000 {
		tables.Networks = maps.Clone(tables.Networks)
		switch id, draw := fmt.Sprint(random.IntN(2)), random.IntN(50); {
		case draw == 0:
			delete(tables.Networks, id)
		case draw == 1:
			tables.NodeIndex = 1 + random.Uint32N(4)
		case draw < 20:
			tables.Mesh = change(tables.Mesh)
		default:
			tables.Networks[id] = change(tables.Networks[id])
		}
		if got, want := plain(longLived.Translate(tables)), plain(new(Translator).Translate(tables)); !reflect.DeepEqual(got, want) {
			t.Fatalf("step %d:\n got %+v\nwant %+v", step, got, want)
		}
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
