package csi

import (
	"cmp"
	"context"
	"slices"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

// step is one thing to do for a volume, with what the view that has called for it knows.
type step struct {
	*Server
	disk       *disks.Disk
	at         *disks.Attachment // nil: it is about the volume
	controller *disks.Plugin     // nil: none runs
	plugin     *disks.Plugin     // on the node of at
	secrets    map[string]string
	unready    error // why no call can be made
}

// planDisk returns a job for each attachment that needs one, or else for the volume. They take turns, as CSI asks: so one that fails and
// waits for its next try does not hold up the others.
func (s *Server) planDisk(tx store.ReadTx, d *disks.Disk) (jobs []feature.Job) {
	add := func(kind string, a *disks.Attachment, run func(*step, context.Context) error) {
		st := s.newStep(tx, d, a)
		job := feature.Job{Kind: kind, Names: []string{d.Name}, Run: func(ctx context.Context) error { return st.do(ctx, run) }}
		if st.controller != nil {
			job.Nodes = []string{st.controller.Node}
		}
		if a != nil {
			job.Kind += " " + a.Node
			// A job is cancelled when one of its nodes is not up, and a fence is for such a node.
			if feature.IsReady(tx.Node(a.Node)) {
				job.Nodes = append(job.Nodes, a.Node)
			}
		}
		jobs = append(jobs, job)
	}
	switch {
	case feature.Held(tx, d.Generation):
		return nil
	case whyHeld(tx, d) != "":
		add("search", nil, (*step).search)
		return jobs
	}
	for _, a := range d.Attachments {
		if kind, run := nextStep(tx, d, a); run != nil {
			add(kind, a, run)
		}
	}
	isAttached := slices.ContainsFunc(d.Attachments, func(a *disks.Attachment) bool { return a.State != disks.StateFenced })
	switch {
	case d.Deleting && !isAttached:
		add("delete", nil, (*step).delete)
	case d.Deleting:
		// The nodes must give it up first.
	case d.Info == nil:
		add("create", nil, (*step).create)
	case tooSmall(d):
		add("grow", nil, (*step).grow)
	}
	return jobs
}

func (s *Server) newStep(tx store.ReadTx, d *disks.Disk, a *disks.Attachment) *step {
	st := &step{Server: s, disk: d, at: a}
	for _, p := range disks.Running(tx, d.Driver, "") {
		if p.Controller != nil && (st.controller == nil || controllerRank(tx, d, p) > controllerRank(tx, d, *st.controller)) {
			st.controller = &p
		}
		if p.OnNode != nil && a != nil && p.Node == a.Node {
			st.plugin = &p
		}
	}
	for _, ref := range d.ClusterVolumeSpec.Secrets {
		secret, err := tx.FindDependency("secret", ref.Secret)
		if st.secrets == nil {
			st.secrets = map[string]string{}
		}
		st.secrets[ref.Key] = string(secret.GetData())
		st.unready = cmp.Or(st.unready, err)
	}
	return st
}

// controllerRank says how well a controller suits a volume. A driver for the nodes' own disks has one on each node, and that knows only the volumes there.
func controllerRank(tx store.ReadTx, d *disks.Disk, p disks.Plugin) (rank int) {
	if p.OnNode != nil && d.Reaches(p.OnNode.Topology) {
		rank += 2
	}
	if tx.Task(p.Task).Desired == api.TaskRunning {
		rank++
	}
	return rank
}

// do notes how a step has gone, for lists, alerts and tasks that wait.
func (s *step) do(ctx context.Context, run func(*step, context.Context) error) error {
	err := s.env.Linearize(ctx) // a leader that was replaced must not call a driver
	if err == nil {
		err = run(s, ctx)
	}
	text := ""
	if err != nil {
		text = err.Error()
	}
	if text != s.disk.Error && ctx.Err() == nil {
		_ = s.update(ctx, s.disk.Name, func(_ store.WriteTx, d *disks.Disk) error { // it is in the log too, and the volume may be gone
			d.Error = text
			return nil
		})
	}
	return err
}

func (s *step) controllerClient() (spec.ControllerClient, *disks.Controller, error) {
	if s.controller == nil {
		return nil, nil, errkind.Unavailable("no controller of the driver %s runs and answers: see the service with the label skein.csi.driver=%[1]s", s.disk.Driver)
	}
	return spec.NewControllerClient(s.socket(*s.controller)), s.controller.Controller, s.unready
}

func (s *step) nodeClient() (spec.NodeClient, *disks.OnNode, error) {
	if s.plugin == nil {
		return nil, nil, errkind.Unavailable("the driver %s does not run or answer on that node: see the service with the label skein.csi.driver=%[1]s", s.disk.Driver)
	}
	return spec.NewNodeClient(s.socket(*s.plugin)), s.plugin.OnNode, nil
}

func (s *step) capability() *spec.VolumeCapability {
	a := s.disk.Access()
	mode := spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
	switch multi := a.Scope == docker.ScopeMultiNode; {
	case a.Sharing == docker.SharingReadOnly && multi:
		mode = spec.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
	case a.Sharing == docker.SharingReadOnly:
		mode = spec.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY
	case a.Sharing == docker.SharingAll && multi:
		mode = spec.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
	case multi:
		mode = spec.VolumeCapability_AccessMode_MULTI_NODE_SINGLE_WRITER
	}
	return &spec.VolumeCapability{
		AccessMode: &spec.VolumeCapability_AccessMode{Mode: mode},
		AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{FsType: a.MountVolume.FsType, MountFlags: a.MountVolume.MountFlags}},
	}
}
