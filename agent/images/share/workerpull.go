package share

import (
	"context"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	"skein/runtime/errkind"
)

// WorkerPull lets people on a worker pull what was pushed to other nodes, by the name that it has on every node: localhost:PORT/NAME.
//
// A worker gets images of the cluster only for its tasks. Whoever may have more shows it by a login: the managers' registries are asked with
// that credential.
type WorkerPull struct {
	dockerapi.Images
	// Host is what the names of the node's registry begin with.
	Host string
	// Managers lists the managers' registries, HOST:PORT; none where this node is a manager, or in no cluster.
	Managers func() []string
}

// ImagePull asks the managers first for a name of the node's registry: they know what it means by now.
func (i WorkerPull) ImagePull(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	path, ours := strings.CutPrefix(ref, i.Host+"/")
	if !ours || strings.Contains(path, "@") {
		return i.Images.ImagePull(ctx, ref, auth, platform, emit)
	}
	managers := i.Managers()
	if auth != nil && (auth.Password != "" || auth.RegistryToken != "") {
		for _, m := range managers {
			found, err := i.Distribution(ctx, m+"/"+path, auth)
			if errdefs.IsUnavailable(err) && ctx.Err() == nil {
				continue // another manager knows the same
			}
			if errdefs.IsNotFound(err) {
				break
			}
			if err != nil {
				return err
			}
			return i.pullFrom(ctx, m, ref, path, found.Descriptor.Digest.String(), auth, platform, emit)
		}
	}
	err := i.Images.ImagePull(ctx, ref, auth, platform, emit)
	if errdefs.IsNotFound(err) && len(managers) > 0 && auth == nil {
		return errkind.NotFound("pull access denied for %s, repository does not exist or may require 'docker login': on a worker, log in to %s with a token of \"skein registry token create\"", ref, i.Host)
	}
	return err
}

// pullFrom gets an image from a manager's registry and gives it the name that was asked for.
func (i WorkerPull) pullFrom(ctx context.Context, manager, ref, path, digest string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	named, err := reference.ParseNormalizedNamed(manager + "/" + path)
	if err != nil {
		return fmt.Errorf("pull %s: %w", ref, err)
	}
	pinned := named.Name() + "@" + digest
	if err := i.Images.ImagePull(ctx, pinned, auth, platform, emit); err != nil {
		return err
	}
	if err := i.ImageTag(ctx, pinned, ref); err != nil {
		return err
	}
	_, err = i.ImageRemove(ctx, pinned, false) // else the image would stay when its name is removed
	return err
}
