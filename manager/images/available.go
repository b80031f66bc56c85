// This file says whether tasks could still get an image, before a promotion or a rollback changes anything.

package images

import (
	"context"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/packed"
)

// registryWait bounds the question to a registry. A firewall may drop it without a response.
const registryWait = 5 * time.Second

// AskRegistry returns nil if an image's registry has it. auth is a service's stored credential, and may be empty.
type AskRegistry func(ctx context.Context, image string, auth []byte) error

// IsAvailable reports whether a node that is up has an image, or may have it and has not reported to this leader yet.
func (s *Server) IsAvailable(image string) bool {
	return slices.ContainsFunc(s.mayHold(image), isReady)
}

// mayHold lists the nodes that had an image when they last reported, and those whose first report a new leader still waits for.
func (s *Server) mayHold(image string) (nodes []*store.Node) {
	holders := s.holders(digest.Digest(image))

	s.mu.Lock()
	k := s.keeper
	s.mu.Unlock()

	var all []*store.Node
	s.cfg.Store.View(func(tx store.ReadTx) { all = tx.Nodes() })

	k.mu.Lock()
	defer k.mu.Unlock()
	isNewLeader := s.cfg.Now().Sub(k.began) < firstReports

	for _, n := range all {
		awaitsReport := isNewLeader && k.reports[n.Id] == nil
		if awaitsReport || slices.Contains(holders, n.Id) || k.held(n.Id, image) != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// CheckReturn refuses a service's return to an earlier spec if no node and no registry has one of its images. current may be nil.
// A node that is down counts, since it may be back before the rollback's time is over.
func (s *Server) CheckReturn(ctx context.Context, current, earlier *swarm.ServiceSpec, auth []byte) error {
	for i, image := range api.ImagesOf(earlier) {
		name := parseName(image)
		isUnchanged := slices.Contains(api.ImagesOf(current), image)
		if isUnchanged || name.digest == "" || name.repository == "" || len(s.mayHold(name.digest)) > 0 {
			continue
		}

		if packed.IsImage(image) {
			return errkind.Precondition(`service %s cannot be rolled back: no node has that version of %s any more: `+
				`choose a later revision, or deploy those files again`, earlier.Name, boundPath(earlier, image))
		}

		// The credential is for the registry of the container's own image, which comes first. No other one may see it.
		if i > 0 {
			auth = nil
		}
		if s.registryLacks(ctx, image, auth) {
			return errkind.Precondition(`service %s cannot be rolled back: no node and no registry has the image %s any more: `+
				`choose a later revision, or build and deploy that version again`, earlier.Name, familiar(name.repository)+"@"+short(name.digest))
		}
	}
	return nil
}

// registryLacks takes any failure for a no if the image was made in the cluster, since most of those were never pushed. Other images
// need a clear no: tasks may reach a registry that this manager does not, or have a credential that it lacks.
func (s *Server) registryLacks(ctx context.Context, image string, auth []byte) bool {
	if s.cfg.AskRegistry == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, registryWait)
	defer cancel()

	err := s.cfg.AskRegistry(ctx, image, auth)
	if err == nil || errdefs.IsNotFound(err) {
		return err != nil
	}

	name := parseName(image)
	wasMadeHere := false
	s.cfg.Store.View(func(tx store.ReadTx) {
		// The record goes some time after the image, but the tag then means a later build.
		wasMadeHere = tx.Document(records.ID(name.digest)) != nil || tx.ImageName(name.tag) != nil
	})
	return wasMadeHere
}

// boundPath returns the path of the project that a spec mounts from an image.
func boundPath(spec *swarm.ServiceSpec, image string) string {
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		if m.Source == image {
			return packed.PathOf(m)
		}
	}
	return image
}
