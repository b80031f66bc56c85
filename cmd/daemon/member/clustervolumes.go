package member

import (
	"context"
	"encoding/json"
	"time"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

// ClusterVolumes implements dockerapi.ClusterVolumes.
type ClusterVolumes struct{ Cluster *Cluster }

// lookTimeout bounds the wait for a leader when the volumes of the node are asked for too.
const lookTimeout = 5 * time.Second

// inUse spares a cluster without drivers the question, and the wait while it has no leader.
func (c ClusterVolumes) inUse() (yes bool) {
	if n, err := c.Cluster.managerNode(); err == nil {
		n.manager.Store().View(func(tx store.ReadTx) { yes = disks.InUse(tx) })
	}
	return yes
}

func askLeader[In, Out any](ctx context.Context, c *Cluster, row *endpoint.Of[In, Out], r *api.FeatureRequest, body In) (out Out, _ error) {
	n, err := c.managerNode()
	if err != nil {
		return out, err
	}
	r.Route = (*endpoint.Row)(row).Pattern()
	if r.Body, err = json.Marshal(body); err != nil {
		return out, err
	}
	leader := api.NewFeaturesClient(n.manager.Local())
	ask := leader.Write
	if row.Method == "GET" {
		ask = leader.Read
	}
	reply, err := ask(ctx, r)
	if err != nil {
		return out, api.FromGRPC(err)
	}
	err = json.Unmarshal(reply.Json, &out)
	return out, err
}

// ClusterVolumeList implements dockerapi.ClusterVolumes.
func (c ClusterVolumes) ClusterVolumeList(ctx context.Context) ([]docker.Volume, error) {
	if !c.inUse() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return askLeader(ctx, c.Cluster, endpoint.ListCSIVolumes, &api.FeatureRequest{}, endpoint.None{})
}

// ClusterVolumeInspect implements dockerapi.ClusterVolumes.
func (c ClusterVolumes) ClusterVolumeInspect(ctx context.Context, ref string) (docker.Volume, error) {
	if !c.inUse() {
		return docker.Volume{}, errkind.NotFound("get %s: no such volume", ref)
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return askLeader(ctx, c.Cluster, endpoint.GetCSIVolume, &api.FeatureRequest{Ref: ref}, endpoint.None{})
}

// ClusterVolumeCreate implements dockerapi.ClusterVolumes.
func (c ClusterVolumes) ClusterVolumeCreate(ctx context.Context, r docker.CreateRequest) (docker.Volume, error) {
	return askLeader(ctx, c.Cluster, endpoint.CreateCSIVolume, &api.FeatureRequest{}, r)
}

// ClusterVolumeUpdate implements dockerapi.ClusterVolumes.
func (c ClusterVolumes) ClusterVolumeUpdate(ctx context.Context, ref string, version uint64, spec docker.ClusterVolumeSpec) error {
	_, err := askLeader(ctx, c.Cluster, endpoint.ChangeCSIVolume, &api.FeatureRequest{Ref: ref}, volume.Change{Version: version, Spec: spec})
	return err
}

// ClusterVolumeRemove implements dockerapi.ClusterVolumes.
func (c ClusterVolumes) ClusterVolumeRemove(ctx context.Context, ref string, force bool) error {
	r := &api.FeatureRequest{Ref: ref}
	if force {
		r.Query = "force=1"
	}
	_, err := askLeader(ctx, c.Cluster, endpoint.RemoveCSIVolume, r, endpoint.None{})
	return err
}
