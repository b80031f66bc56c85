package imagecheck

import "context"

// CompareQuery asks GET /distribution/NAME/json to compare a name that a manager gave with the registry's image of that name.
// No other lookup of such a name reaches a registry.
const CompareQuery = "skein-compare"

// AnnotationRegistryDigest is in the response to CompareQuery if the registry serves another image. It has that image's digest.
const AnnotationRegistryDigest = "skein.image.registry-digest"

type compareKey struct{}

// WithComparison passes CompareQuery from the handler to the daemon's images.
func WithComparison(ctx context.Context) context.Context {
	return context.WithValue(ctx, compareKey{}, true)
}

// WantsComparison reports whether a context comes from WithComparison.
func WantsComparison(ctx context.Context) bool { return ctx.Value(compareKey{}) != nil }
