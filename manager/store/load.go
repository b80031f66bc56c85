package store

import "context"

type addsLoadKey struct{}

// AddingLoad marks the writes of a request that asks for more of the cluster, such as a deploy. A leader with a nearly full disk refuses
// those first.
func AddingLoad(ctx context.Context) context.Context {
	return context.WithValue(ctx, addsLoadKey{}, true)
}

// AddsLoad reports whether a context comes from AddingLoad.
func AddsLoad(ctx context.Context) bool { return ctx.Value(addsLoadKey{}) != nil }
