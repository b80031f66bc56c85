package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/images/credential"
	"skein/agent/task"
	"skein/manager/api"
	"skein/runtime/errkind"
	"skein/runtime/image"
	"skein/runtime/packed"
	"skein/runtime/reason"
)

// image returns the task's image, once the images that it mounts are here too.
func (t *controller) image(ctx context.Context) (image.Image, error) {
	for _, m := range t.spec.ContainerSpec.Mounts {
		if m.Type == mount.TypeImage {
			if img, err := t.fetch(ctx, m.Source); err != nil {
				return img, err
			}
		}
	}
	return t.fetch(ctx, t.spec.ContainerSpec.Image)
}

func registryOf(ref string) string {
	name, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return ""
	}
	return reference.Domain(name)
}

// fetch finds an image locally first: a registry that is down must not stop a task whose image is here.
func (t *controller) fetch(ctx context.Context, ref string) (image.Image, error) {
	img, err := t.Images.Get(ctx, ref)
	if err == nil {
		// After "pull --platform" the name stands for a variant that is not for this node.
		if native, missing := img.For(""); !missing {
			return native, nil
		}
	} else if !cerrdefs.IsNotFound(err) {
		return image.Image{}, err
	}
	var auth registry.AuthConfig
	if len(t.a.RegistryAuth) > 0 && registryOf(ref) == registryOf(t.spec.ContainerSpec.Image) { // no other registry may see it
		if err := json.Unmarshal(t.a.RegistryAuth, &auth); err != nil {
			return img, task.Fatal{Err: fmt.Errorf("task %s: its registry credentials cannot be read", t.a.TaskId)} // without them in the text
		}
	}

	showProgress := func(p image.Progress) { t.activity.Store(describePull(ref, t.Hostname, p)) }
	showProgress(image.Progress{})
	defer t.activity.Store("")

	img, err = pull(ctx, t.Images, ref, image.PullOptions{Auth: storeAuth(auth), Progress: showProgress}, t.Auth)
	why := api.ReasonOf(err)
	if why.Code == reason.Other || why.Code == reason.NoSuchFile { // these say less than that a pull has failed
		why.Code = ""
	}
	if packed.IsImage(ref) && why.Code == "" {
		why.Name = ref
	}
	if cerrdefs.IsNotFound(err) || cerrdefs.IsInvalidArgument(err) {
		why.Code = cmp.Or(why.Code, reason.ImageMissing)
		return img, task.Fatal{Err: why.Mark(errkind.Reword(err, "No such image: %s: %v", ref, err))}
	}
	why.Code = cmp.Or(why.Code, reason.RegistryTrouble)
	return img, why.Mark(err)
}

// storeAuth is a service's credential for the image store; nil: it has none.
func storeAuth(a registry.AuthConfig) *image.Auth {
	if a == (registry.AuthConfig{}) {
		return nil
	}
	return &image.Auth{Username: a.Username, Password: a.Password, IdentityToken: a.IdentityToken, RegistryToken: a.RegistryToken}
}

// pull pulls a task's image. o.Auth is the credential that came with its service.
func pull(ctx context.Context, s image.Store, ref string, o image.PullOptions, ofCluster func(context.Context, string) (*image.Auth, error)) (img image.Image, err error) {
	err = credential.Try(ctx, ref, o.Auth, ofCluster, func(auth *image.Auth) (err error) {
		img, err = s.Pull(ctx, ref, image.PullOptions{Auth: auth, Progress: o.Progress})
		return err
	})
	return img, err
}
