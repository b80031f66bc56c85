package access

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

var buildStack = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$`)

// Builds is what a user's builds for one stack may do. The builder asks as they go on. Safe for concurrent use.
type Builds struct {
	cluster Cluster
	user    *api.User
	stack   string
}

type buildsKey struct{}

// BuildsOf returns what confines a request to the builder that Check has allowed, nil for an admin's.
func BuildsOf(ctx context.Context) *Builds {
	b, _ := ctx.Value(buildsKey{}).(*Builds)
	return b
}

// buildForStack allows a connection to the builder, which is confined to the stack.
func buildForStack(q *request) error {
	stack := q.http.Header.Get(project.StackHeader)
	if !buildStack.MatchString(stack) || !q.user.MayDeploy(stack) {
		return refuseBuild(q)
	}
	*q.http = *q.http.WithContext(context.WithValue(q.http.Context(), buildsKey{}, &Builds{q.Cluster, q.user, stack}))
	return nil
}

func refuseBuild(q *request) error {
	return q.denied(`make this build: the role deploy:STACK builds for that stack with "skein deploy --build"; every other build needs the role admin`)
}

// Owner is the same for the builds that may share a cache.
func (b *Builds) Owner() string { return b.user.Name + " " + b.stack }

// MayLimit returns an error unless steps may have the ulimit, as services may.
func (b *Builds) MayLimit(name string) error { return (&request{user: b.user}).checkUlimit(name) }

// AllowsMetadata reports whether steps may reach the cloud's metadata service. They need the same grant as services.
func (b *Builds) AllowsMetadata() bool {
	return b.user.Granted("label", api.LabelMetadata+"="+api.MetadataAllow)
}

// MayWrite returns an error unless a build may give an image the name.
func (b *Builds) MayWrite(ctx context.Context, image string) error {
	return b.check(ctx, image, "image", "build")
}

// MayRead returns an error unless a build may stand on the cluster's image of the name.
func (b *Builds) MayRead(ctx context.Context, image string) error {
	return b.check(ctx, image, "image-ro", "build on the cluster's")
}

func (b *Builds) check(ctx context.Context, image, grant, verb string) error {
	q := &request{Cluster: b.cluster, ctx: ctx, user: b.user}
	return q.checkImage(b.stack, image, grant, verb)
}

// checkImage returns an error unless an image is the stack's own, or the user has the grant for it.
func (q *request) checkImage(stack, image, grant, verb string) error {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return err
	}
	repo := reference.FamiliarName(named)
	if q.user.Granted("image", repo) || q.user.Granted(grant, repo) {
		return nil
	}
	why := fmt.Sprintf("the images of stack %s are called %s-NAME, and not like those of another stack", stack, strings.ToLower(stack))
	if grant == "image-ro" {
		why = fmt.Sprintf("stack %s has not built it, and a deployer's build takes other base images only from their registries", stack)
	}
	if q.ownsImage(stack, repo) {
		usedByOthers, err := q.isImageUsedByOthers(repo)
		if err != nil {
			return err
		}
		if !usedByOthers {
			return nil
		}
		why = "a service has it that the user may not deploy"
	}
	return q.denied("%s image %s: %s; an admin allows it with: skein user update %s --grant-add %s", verb, repo, why, shellquote.Word(q.user.Name), shellquote.Word(grant+":"+repo))
}

// ownsImage reports whether a repository has the name that Compose gives to the stack's images: STACK-NAME or STACK_NAME, in lower case.
// If the name fits several stacks, the one with the longest name owns it. Stacks that differ only in case own none.
func (q *request) ownsImage(stack, repo string) bool {
	isNamedAfter := func(stack string) bool {
		rest, ok := strings.CutPrefix(repo, strings.ToLower(stack))
		return ok && (strings.HasPrefix(rest, "-") || strings.HasPrefix(rest, "_"))
	}
	for _, other := range q.knownStacks() {
		if other != stack && len(other) >= len(stack) && isNamedAfter(other) {
			return false
		}
	}
	// Before a slash stands a registry, or an account at one, which the stack does not own.
	return isNamedAfter(stack) && !strings.Contains(repo, "/")
}

// isImageUsedByOthers reports whether a service that the user may not deploy has an image of the repository: its next update would take the build.
func (q *request) isImageUsedByOthers(repo string) (bool, error) {
	specs, err := q.allSpecs()
	if err != nil {
		return false, err
	}

	return slices.ContainsFunc(specs, func(spec swarm.ServiceSpec) bool {
		if !hasImage(spec.TaskTemplate.ContainerSpec, repo) {
			return false
		}
		stack := spec.Labels[api.StackLabel]
		return !q.user.MayDeploy(stack) || q.checkStored(&spec, stack) != nil
	}), nil
}

// allSpecs asks the leader once, however many images a request names.
func (q *request) allSpecs() ([]swarm.ServiceSpec, error) {
	if q.specs != nil {
		return q.specs, nil
	}

	specs := []swarm.ServiceSpec{}
	list := func(ctx context.Context, r *api.ListRequest) (*api.Objects, error) {
		return q.Control.ListServices(ctx, r)
	}
	err := api.EachPage(q.ctx, &api.ListRequest{}, list, func(page [][]byte) error {
		for _, object := range page {
			var s struct{ Spec swarm.ServiceSpec }
			if err := json.Unmarshal(object, &s); err != nil {
				return err
			}
			specs = append(specs, s.Spec)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	q.specs = specs
	return specs, nil
}

func hasImage(cs *swarm.ContainerSpec, repo string) bool {
	if cs == nil {
		return false
	}
	is := func(image string) bool {
		named, err := reference.ParseNormalizedNamed(image)
		return err == nil && reference.FamiliarName(named) == repo
	}
	return is(cs.Image) || slices.ContainsFunc(cs.Mounts, func(m mount.Mount) bool { return m.Type == mount.TypeImage && is(m.Source) })
}
