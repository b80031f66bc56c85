// Package imageowner has what managers tell and ask the leader about the stacks that own an image.
//
// An image that a stack has built may hold its code and its credentials. manager/images keeps the owners, and agent/api/access decides by them.
package imageowner

import (
	"context"
	"slices"

	"skein/manager/api"
)

// Routes of the leader. No HTTP request has their patterns.
const (
	RouteClaim  = "owner of a build" // Build
	RouteLookUp = "owners of images" // images as specs name them → Response
)

// Build is the result of a stack's build, before it has a name.
type Build struct {
	Stack  string
	Names  []string // whole, with tag
	Digest string
	// Aliases are the digests of its platforms' manifests, and their image IDs.
	Aliases []string
	// Existed is set if the node had the image before this build, as after a Dockerfile that has only a FROM.
	Existed bool
}

// Response has an entry for each image that is not open to everybody, by the name that was asked about.
type Response struct {
	Images map[string]Ownership
}

// Ownership says whose an image is.
type Ownership struct {
	// Stacks have built or promoted the image. The list is empty for an image ID that the cluster cannot resolve.
	Stacks []string
	// Repositories are those in which the image has had a name, as grants spell them.
	Repositories []string
	// UsedBy are the stacks that already run or mount this image, or another build of the same owner and repository.
	UsedBy []string
}

// IsOpenTo reports whether a user may deploy an owner, or has a grant for the image.
func (o Ownership) IsOpenTo(user *api.User) bool {
	isGranted := func(repository string) bool {
		return user.Granted("image-ro", repository) || user.Granted("image", repository)
	}
	return slices.ContainsFunc(o.Stacks, user.MayDeploy) || slices.ContainsFunc(o.Repositories, isGranted)
}

type stackKey struct{}

// WithStack returns a context whose builds are for a stack.
func WithStack(ctx context.Context, stack string) context.Context {
	return context.WithValue(ctx, stackKey{}, stack)
}

// StackOf returns the stack that a build is for, or "" for a plain "docker build".
func StackOf(ctx context.Context) string {
	stack, _ := ctx.Value(stackKey{}).(string)
	return stack
}
