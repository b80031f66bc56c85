// Package csi has the drivers of cluster volumes create, attach, mount, grow and delete them, and serves Docker's cluster volumes. The rules
// are in manager/volumes/disks. See ../DESIGN.md.
package csi

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// Leases ends the leases of a node; package leases implements it.
type Leases interface {
	End(ctx context.Context, node string, volumes []string) ([]*api.Change, error)
}

// Server is the feature of one manager.
type Server struct {
	volumepb.UnimplementedClusterVolumesServer
	Nodes  feature.Nodes[volumepb.NodeDriversClient]
	env    feature.Env
	leases Leases
}

// New returns the feature of a manager.
func New(env feature.Env, l Leases) *Server {
	return &Server{Nodes: feature.NodesOf(env, volumepb.NewNodeDriversClient), env: env, leases: l}
}

// Feature is how it joins its manager.
func (s *Server) Feature() feature.Feature {
	return feature.Feature{
		Name:     "cluster volumes",
		Services: map[*grpc.ServiceDesc]any{&volumepb.ClusterVolumes_ServiceDesc: s},
		Lead: func(ctx context.Context) error {
			jobs := feature.NewJobs(backoff.Doubling{First: 250 * time.Millisecond, Max: 10 * time.Second})
			return jobs.Run(ctx, s.env, s.plan, store.KindService, store.KindDocument, store.KindNode, store.KindTask)
		},
		Routes: feature.Routes(
			endpoint.Bind(endpoint.ListCSIVolumes, s.list),
			endpoint.Bind(endpoint.GetCSIVolume, s.get),
			endpoint.BindBody(endpoint.CreateCSIVolume, s.create),
			endpoint.BindBody(endpoint.ChangeCSIVolume, s.change),
			endpoint.Bind(endpoint.RemoveCSIVolume, s.remove),
		),
	}
}

func (s *Server) plan(tx store.ReadTx) []feature.Job {
	jobs := append(s.planPlugins(tx), s.planRequests(tx)...)
	for _, name := range disks.Disks.Names(tx, "") {
		_ = store.Try(func() { // one that does not decode must not stop the others; lists say so
			d := disks.Disks.Get(tx, name).Value
			jobs = append(jobs, s.planDisk(tx, &d)...)
		})
	}
	return jobs
}

func (s *Server) commit(ctx context.Context, f func(store.WriteTx) error) error {
	return s.env.Store.UpdateRetrying(ctx, f)
}

// update commits what f changes in the record of a volume.
func (s *Server) update(ctx context.Context, name string, f func(store.WriteTx, *disks.Disk) error) error {
	return s.commit(ctx, func(tx store.WriteTx) error {
		doc := disks.Disks.Get(tx, name)
		if doc.Version == 0 {
			return errkind.NotFound("get %.200s: no such volume", name)
		}
		if err := f(tx, &doc.Value); err != nil {
			return err
		}
		tx.Add(disks.Disks.Expect(name, doc.Version), disks.Disks.Put(name, doc.Value))
		return nil
	})
}

// whyHeld returns why the attachments of a volume must stay as they are, "" if they need not.
func whyHeld(tx store.ReadTx, d *disks.Disk) string {
	switch {
	case feature.Held(tx, d.Generation):
		return feature.HeldAdvice
	case d.Generation != tx.Cluster().GetGeneration():
		return "the cluster was restored, and looks for it on all nodes"
	}
	return ""
}

// Use implements volumepb.ClusterVolumesServer.
func (s *Server) Use(ctx context.Context, r *volumepb.UseRequest) (answer *volumepb.UseAnswer, _ error) {
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	err := s.commit(ctx, func(tx store.WriteTx) error {
		t := tx.Task(r.TaskId)
		if t == nil || t.NodeID != r.NodeId || !t.Live() || t.Desired > api.TaskRunning {
			answer = &volumepb.UseAnswer{Wait: "the task is to end"}
			return nil
		}
		decision := disks.Use(tx, t, r.Start, r.Unmounted, func(d *disks.Disk) string { return whyHeld(tx, d) })
		answer = &volumepb.UseAnswer{Wait: decision.Wait.Why}
		for _, d := range decision.Disks {
			answer.Disks = append(answer.Disks, wire(d))
		}
		tx.Add(decision.Changes...)
		return nil
	})
	return answer, err
}

func wire(d *disks.Disk) *volumepb.Disk {
	return &volumepb.Disk{Id: d.ID, Driver: d.Driver, Name: d.Name}
}
