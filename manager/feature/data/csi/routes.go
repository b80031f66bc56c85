package csi

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

func describe(tx store.ReadTx, doc store.Document[disks.Disk]) docker.Volume {
	d, meta := &doc.Value, tx.Document(disks.Disks.ID(doc.Name)).GetMeta()
	c := &docker.ClusterVolume{ID: d.ID, Spec: *d.ClusterVolumeSpec, Info: d.Info,
		Meta: swarm.Meta{Version: swarm.Version{Index: doc.Version}, CreatedAt: d.Created, UpdatedAt: time.Unix(0, meta.GetUpdated()).UTC()}}
	for _, a := range d.Attachments {
		if a.State != disks.StateFenced {
			c.PublishStatus = append(c.PublishStatus, &docker.PublishStatus{NodeID: a.Node, State: a.State, PublishContext: a.Context})
		}
	}
	v := docker.Volume{Name: d.Name, Driver: d.Driver, Labels: d.Labels, Options: d.DriverOpts, Scope: "global", CreatedAt: d.Created.Format(time.RFC3339), ClusterVolume: c}
	if problem := problemOf(tx, d); problem != "" {
		v.Status = map[string]any{"Problem": problem}
	}
	return v
}

func problemOf(tx store.ReadTx, d *disks.Disk) string { return cmp.Or(whyHeld(tx, d), d.Error) }

// find takes a name or an id.
func find(tx store.ReadTx, ref string) (store.Document[disks.Disk], error) {
	doc := disks.Disks.Get(tx, ref)
	if doc.Version != 0 {
		return doc, nil
	}
	for _, doc := range disks.Disks.List(tx, "") {
		if doc.Value.ID == ref {
			return doc, nil
		}
	}
	return doc, errkind.NotFound("get %.200s: no such volume", ref)
}

func (s *Server) list(context.Context, feature.Request) ([]docker.Volume, error) {
	list := []docker.Volume{}
	err := s.env.Store.View(func(tx store.ReadTx) {
		for _, doc := range disks.Disks.List(tx, "") {
			list = append(list, describe(tx, doc))
		}
	})
	return list, err
}

func (s *Server) get(_ context.Context, r feature.Request) (v docker.Volume, err error) {
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		var doc store.Document[disks.Disk]
		if doc, err = find(tx, r.Ref); err == nil {
			v = describe(tx, doc)
		}
	})
	return v, cmp.Or(undecodable, err)
}

// maxDisks bounds the cluster volumes: the leader looks at all after each change.
const maxDisks = 2000

func (s *Server) create(ctx context.Context, _ feature.Request, r docker.CreateRequest) (docker.Volume, error) {
	if err := volume.Complete(&r); err != nil {
		return docker.Volume{}, err
	}
	err := s.commit(ctx, func(tx store.WriteTx) error {
		switch {
		case disks.Disks.Get(tx, r.Name).Version != 0:
			return errkind.Conflict("there is a cluster volume %s already", r.Name)
		case len(disks.Disks.Names(tx, "")) >= maxDisks:
			return errkind.Exhausted("the cluster has %d cluster volumes, and can have no more: remove one", maxDisks)
		}
		for _, ref := range r.ClusterVolumeSpec.Secrets {
			if _, err := tx.FindDependency("secret", ref.Secret); err != nil {
				return err
			}
		}
		tx.Add(disks.Disks.Expect(r.Name, 0), disks.Disks.Put(r.Name, newDisk(tx, r)))
		return nil
	})
	if err != nil {
		return docker.Volume{}, err
	}
	return s.get(ctx, feature.Request{Ref: r.Name})
}

func (s *Server) change(ctx context.Context, r feature.Request, to volume.Change) (struct{}, error) {
	return struct{}{}, s.commit(ctx, func(tx store.WriteTx) error {
		doc, err := find(tx, r.Ref)
		if err != nil {
			return err
		}
		d, next := &doc.Value, doc.Value.CreateRequest
		next.ClusterVolumeSpec = new(to.Spec)
		if err := volume.Complete(&next); err != nil {
			return err
		}
		want, same := next.ClusterVolumeSpec, *next.ClusterVolumeSpec
		same.Availability, same.CapacityRange = d.ClusterVolumeSpec.Availability, d.ClusterVolumeSpec.CapacityRange
		switch {
		case to.Version != doc.Version:
			return errkind.Conflict("update out of sequence: volume %s has changed meanwhile: read it again and repeat the change", d.Name)
		case !reflect.DeepEqual(&same, d.ClusterVolumeSpec):
			return errkind.Invalid("volume %s: only its availability and its size can be changed", d.Name)
		case *want.CapacityRange != *same.CapacityRange && d.Info != nil && want.CapacityRange.RequiredBytes < d.Info.CapacityBytes:
			return errkind.Invalid("volume %s has %d bytes, and cannot shrink", d.Name, d.Info.CapacityBytes)
		}
		d.ClusterVolumeSpec = want
		tx.Add(disks.Disks.Expect(doc.Name, doc.Version), disks.Disks.Put(doc.Name, *d))
		return nil
	})
}

// removeWait is how long a removal waits for the driver. The cluster keeps trying after that.
const removeWait = 30 * time.Second

// remove has the driver delete a volume. With force the cluster only forgets it, as Docker does.
func (s *Server) remove(ctx context.Context, r feature.Request) (struct{}, error) {
	var name string
	err := s.commit(ctx, func(tx store.WriteTx) error {
		doc, err := find(tx, r.Ref)
		if err != nil {
			return err
		}
		d := &doc.Value
		switch users := d.Users(tx); {
		case users != nil:
			return errkind.Conflict("remove %s: volume is in use by service %s", d.Name, strings.Join(users, ", "))
		case r.Query.Get("force") == "1" && slices.ContainsFunc(d.Attachments, func(a *disks.Attachment) bool { return d.Holds(tx, a) }):
			return errkind.Conflict("remove %s: volume is in use by a task that has not ended yet", d.Name)
		case r.Query.Get("force") == "1":
			forget(tx, doc)
		case whyHeld(tx, d) != "":
			return errkind.Precondition("remove %s: %s", d.Name, whyHeld(tx, d))
		default:
			d.Deleting, d.Error = true, ""
			tx.Add(disks.Disks.Expect(doc.Name, doc.Version), disks.Disks.Put(doc.Name, *d))
		}
		name = d.Name
		return nil
	})
	if err != nil {
		return struct{}{}, err
	}
	waiting, cancel := context.WithTimeout(ctx, removeWait)
	defer cancel()
	var last disks.Disk
	err = feature.Await(waiting, s.env.Store, func(tx store.ReadTx) bool {
		last = disks.Disks.Get(tx, name).Value
		return !last.Deleting
	}, store.KindDocument)
	if err != nil {
		return struct{}{}, errkind.Unavailable("volume %s is not deleted yet, and the cluster keeps trying: %s", name, cmp.Or(last.Error, "its driver or its node has not answered"))
	}
	return struct{}{}, nil
}
