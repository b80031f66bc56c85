package overlayconfig

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"skein/agent"
	"skein/manager/api"
	"skein/overlay"
	"skein/runtime/immutable"
)

// Translator turns endpoint tables into the overlay's config. It remembers its last result, and translates only the records that differ.
// The zero value is ready, and safe for concurrent use.
type Translator struct {
	mu         sync.Mutex
	tables     *agent.Tables  // translated last
	cluster    overlay.Config // see clusterConfig
	clusterErr error
	mesh       overlay.Mesh
	records    map[string]overlay.Records // by network id
}

// Translate returns what the tables ask of the overlay. Records that cannot be read are left out; the errors are by the id of their table.
func (x *Translator) Translate(now agent.Tables) (overlay.Config, map[string]error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	before := cmp.Or(x.tables, &agent.Tables{})
	if x.tables == nil || !sameCluster(before, &now) {
		x.cluster, x.clusterErr = clusterConfig(now)
	}
	cfg, bad := x.cluster, map[string]error{}
	if x.clusterErr != nil {
		bad[api.MeshTable] = x.clusterErr
	}
	cfg.Mesh = overlay.Mesh{
		MTU:      linkMTU(now.Mesh.Network.EffectiveMTU()),
		Services: translateChanges(x.mesh.Services, before.Mesh.Services, now.Mesh.Services, meshService),
		Backends: translateChanges(x.mesh.Backends, before.Mesh.Endpoints, now.Mesh.Endpoints, backend),
	}
	records := make(map[string]overlay.Records, len(now.Networks))
	for _, id := range slices.Sorted(maps.Keys(now.Networks)) {
		table := now.Networks[id]
		records[id] = overlay.Records{
			Services:  translateChanges(x.records[id].Services, before.Networks[id].Services, table.Services, service),
			Endpoints: translateChanges(x.records[id].Endpoints, before.Networks[id].Endpoints, table.Endpoints, endpoint),
		}
		network, err := networkSettings(table.Network)
		if err != nil {
			bad[id] = err
			continue
		}
		network.Records = records[id]
		cfg.Networks = append(cfg.Networks, network)
	}
	x.tables = &now
	x.mesh = cfg.Mesh
	x.records = records
	return cfg, bad
}

// sameCluster compares all that clusterConfig reads.
func sameCluster(a, b *agent.Tables) bool {
	sameNodes := func(a, b agent.Table) bool { return a.Nodes == b.Nodes }
	samePools := a.MeshPool == b.MeshPool && a.MeshPool6 == b.MeshPool6
	sameTunnels := a.NodeIndex == b.NodeIndex && a.DataPort == b.DataPort && proto.Equal(a.Mesh.Underlay, b.Mesh.Underlay)
	return samePools && sameTunnels && sameNodes(a.Mesh, b.Mesh) && maps.EqualFunc(a.Networks, b.Networks, sameNodes)
}

// translateChanges turns the translation of before into that of now. A record whose translation is the same keeps its pointer, so the
// driver sees nothing of a change that is only the proxy's, or of a table that was sent again.
func translateChanges[From, To any](translated immutable.Map[string, *To], before, now immutable.Map[string, *From], translate func(id string, record *From) *To) immutable.Map[string, *To] {
	for c := range now.Since(before) {
		if c.New == nil {
			translated = translated.Without(c.Key)
		} else if record := translate(c.Key, c.New); !reflect.DeepEqual(record, translated.Get(c.Key)) {
			translated = translated.With(c.Key, record)
		}
	}
	return translated
}
