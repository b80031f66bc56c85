package stack

import (
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/imagecheck"
)

func TestUncheckedImages(t *testing.T) {
	deployed, other := digest.FromString("deployed"), digest.FromString("other")
	pinned := "app:1@" + deployed.String()
	refused := imagecheck.MarkRefused(errdefs.ErrUnauthenticated, "docker.io")
	for _, c := range []struct {
		name, image, running string
		err                  error
		substitute           digest.Digest
		ofService            string
		kept, refuses        bool
	}{
		{name: "expired", image: "app:1", running: pinned, err: refused, kept: true, refuses: true},
		{name: "outage", image: "app:1", running: pinned, err: errdefs.ErrUnavailable, kept: true},
		{name: "no credential", image: "app:1", running: pinned, err: errdefs.ErrUnauthenticated, kept: true},
		{name: "digest", image: pinned, running: pinned, err: refused, kept: true},
		{name: "never resolved", image: "app:1", running: "app:1", err: refused, kept: true},
		{name: "another tag", image: "app:2", running: pinned, err: refused, refuses: true},
		{name: "another tag in an outage", image: "app:2", running: pinned, err: errdefs.ErrUnavailable},
		{name: "another registry", image: "images.example.com/app:2", running: pinned, err: refused},
		{name: "newer copy", image: "app:1", running: pinned, substitute: other},
		{name: "same copy", image: "app:1", running: pinned, substitute: deployed, kept: true, refuses: true},
		{name: "another service's image", image: "app:1", running: pinned, substitute: other, ofService: "true", kept: true, refuses: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			have := swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: c.running}}}
			var found client.DistributionInspectResult
			found.Descriptor.Digest = c.substitute
			found.Descriptor.Annotations = map[string]string{
				imagecheck.AnnotationCause:    string(imagecheck.CredentialRefused),
				imagecheck.AnnotationDeployed: c.ofService,
			}

			unchecked := judgeLookup("web", c.image, have, found, c.err)
			if unchecked == nil || unchecked.Kept != c.kept {
				t.Fatalf("got %+v, want Kept %t", unchecked, c.kept)
			}
			for command, o := range map[string]Options{"deploy": {ComposeFirst: true}, "stack deploy --strict": {Strict: true}, "stack deploy": {}} {
				d := Deployment{Options: o}
				if err := d.recordUnchecked(*unchecked, have, c.err == nil); (err != nil) != (c.refuses && command != "stack deploy") {
					t.Errorf("%s: %v", command, err)
				}
			}
		})
	}
}

func TestHookGetsTheDigestOfItsSibling(t *testing.T) {
	pinned := "app:1@" + digest.FromString("deployed").String()
	deployed := map[string]swarm.Service{}
	for name, image := range map[string]string{"cron": "app:1", "migrate": "app:2", "web": pinned} {
		deployed[name] = swarm.Service{Spec: swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}}}}
	}

	for _, test := range []struct{ name, image, want string }{
		{name: "the running release", image: "app:1", want: pinned},
		{name: "a release that was never resolved", image: "app:2", want: "app:2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			task := swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: test.image}, Placement: &swarm.Placement{}}
			found := pinLikeDeployed(&task, test.image, deployed)
			if task.ContainerSpec.Image != test.want || found != (test.want == pinned) {
				t.Errorf("got %s, %t", task.ContainerSpec.Image, found)
			}
		})
	}
}

func TestADeploySharesItsLookups(t *testing.T) {
	for _, c := range []struct {
		name        string
		err         error
		substituted imagecheck.Cause
		want        int
	}{
		{name: "the tag and the digest", want: 2},
		{name: "a deleted tag", err: errdefs.ErrNotFound, want: 2},
		{name: "an outage", err: errdefs.ErrUnavailable, want: 1},
		{name: "an outage with a copy", substituted: imagecheck.Unavailable, want: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			var d Deployment
			asked := 0
			d.LookUpImage = func(string, string) (found client.DistributionInspectResult, _ error) {
				asked++
				found.Descriptor.Annotations = map[string]string{imagecheck.AnnotationCause: string(c.substituted)}
				return found, c.err
			}

			for _, image := range []string{"app:1", "app:1@sha256:a", "app:1", "app:1@sha256:a"} {
				_, _ = d.DistributionInspect(t.Context(), image, client.DistributionInspectOptions{})
			}
			if asked != c.want {
				t.Errorf("%d lookups, want %d", asked, c.want)
			}
		})
	}
}
