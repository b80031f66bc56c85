package previews

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/deploy"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// maxWait is how long a client waits for a removal.
const maxWait = 2 * time.Minute

const kindImage = "image"

// object is something that a preview has made.
type object struct {
	kind, name string
	node       string // of a volume
	keptFor    string // a service that mounts the volume. Its node sees only those that run
}

// stackRemoval takes only data that has both the preview's name and its label.
func stackRemoval(stack string) deploy.Removal {
	return deploy.Removal{Stack: stack, Author: "skein", Purge: true, Owns: preview.Preview{Stack: stack}.Owns}
}

// objectsOf lists what would go with a preview: all that goes with any stack, and then its volumes and images.
func objectsOf(tx store.ReadTx, stack string) (list []object) {
	p := preview.Preview{Stack: stack}
	for _, o := range stackRemoval(stack).Objects(tx) {
		list = append(list, object{kind: o.Kind, name: o.Name})
	}
	catalog := volumes.Open(tx, nil)
	for _, cp := range catalog.All() {
		if p.Owns(cp.Name) && cp.Stack == stack {
			o := object{kind: preview.Volume, name: cp.Name, node: cp.Node}
			if users := catalog.Users(cp); len(users) > 0 {
				o.keptFor = users[0].Name
			}
			list = append(list, o)
		}
	}
	for _, n := range tx.ImageNames() {
		if strings.HasPrefix(n.Name, "docker.io/library/"+p.ImagePrefix()) {
			list = append(list, object{kind: kindImage, name: n.Name})
		}
	}
	return list
}

func beginRemoval(doc store.Document[previewstate.Record]) []*api.Change {
	doc.Value.Removing = true
	return []*api.Change{records.Expect(doc.Name, doc.Version), records.Put(doc.Name, doc.Value)}
}

func beingRemoved(tx store.ReadTx) []string {
	return slices.DeleteFunc(records.Names(tx, ""), func(stack string) bool {
		var removing bool
		_ = store.Try(func() { removing = records.Get(tx, stack).Value.Removing }) // each round logs one that does not decode
		return !removing
	})
}

// end begins the removal of a preview, and waits for it.
func (s Previews) end(ctx context.Context, r feature.Request) (struct{}, error) {
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		doc := records.Get(tx, r.Ref)
		if doc.Version == 0 {
			return errNoPreview(r.Ref)
		}
		if !doc.Value.Removing {
			tx.Add(beginRemoval(doc)...)
		}
		return deploy.Locked(tx, r.Ref)
	})
	if err != nil {
		return struct{}{}, err
	}
	limited, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	var rec previewstate.Record
	err = feature.Await(limited, s.Store, func(tx store.ReadTx) bool { rec = records.Get(tx, r.Ref).Value; return !rec.Removing }, store.KindDocument)
	if err != nil && ctx.Err() == nil {
		err = errkind.Conflict("preview %s is not gone yet, and its removal goes on: %s", r.Ref, cmp.Or(rec.Problem, err.Error()))
	}
	return struct{}{}, err
}

// remove repeats until nothing is left: tasks take their time to end, and a node with a volume may be away for days.
func (s Previews) remove(ctx context.Context, stack string) error {
	for pauses := (backoff.Doubling{First: 250 * time.Millisecond, Max: 10 * time.Second}); ; {
		var left []object
		if _, err := s.Store.Update(ctx, func(tx store.WriteTx) error { left = closeRecord(tx, stack); return nil }); err != nil || left == nil {
			return err
		}
		problem := s.removeOnce(ctx, stack, left)
		_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
			if rec := records.Get(tx, stack).Value; rec.Problem != problem {
				rec.Problem = problem
				tx.Add(records.Put(stack, rec))
			}
			return nil
		})
		if err := cmp.Or(err, backoff.Sleep(ctx, pauses.Next())); err != nil {
			return err
		}
	}
}

// closeRecord returns what is left of a preview, and deletes its record if that is nothing.
func closeRecord(tx store.WriteTx, stack string) []object {
	if !records.Get(tx, stack).Value.Removing {
		return nil
	}
	deploy.Forget(tx, stack)
	left := objectsOf(tx, stack)
	if left == nil {
		tx.Add(append(forgetSleepers(tx), records.Delete(stack))...)
	}
	return left
}

// removeOnce tries to remove what is left of a preview, and returns the first problem.
func (s Previews) removeOnce(ctx context.Context, stack string, left []object) (problem string) {
	outcome, err := stackRemoval(stack).Run(ctx, s.Env)
	if err != nil {
		return fmt.Sprintf("%.500v", err)
	}
	for _, o := range outcome.Left {
		problem = cmp.Or(problem, fmt.Sprintf("%s %s: %.500s", o.Kind, o.Name, o.Problem))
	}
	for _, o := range left {
		if err := s.removeVolumeOrImage(ctx, o); err != nil && !errdefs.IsNotFound(err) {
			problem = cmp.Or(problem, fmt.Sprintf("%s %s: %.500v", o.kind, o.name, err))
		}
	}
	return problem
}

func (s Previews) removeVolumeOrImage(ctx context.Context, o object) (err error) {
	if o.keptFor != "" {
		return errkind.Conflict("service %s mounts it", o.keptFor)
	}
	switch o.kind {
	case preview.Volume:
		_, err = s.RemoveVolume(ctx, volume.Request{Name: o.name, Node: o.node})
	case kindImage:
		_, err = s.Store.Update(ctx, func(tx store.WriteTx) error {
			tx.Add(&api.Change{Kind: &api.Change_DeleteImageName{DeleteImageName: o.name}})
			return nil
		})
	}
	return err
}
