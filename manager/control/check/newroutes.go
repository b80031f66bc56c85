package check

import (
	"context"

	"skein/manager/api/route"
	"skein/runtime/errkind"
)

type restoringKey struct{}

// Restoring marks the writes of a stack's rollback, which sends earlier specs as ordinary creations and updates.
func Restoring(ctx context.Context) context.Context {
	return context.WithValue(ctx, restoringKey{}, true)
}

// NewRoutes refuses a mistake in a route that the former labels of a service do not have.
func NewRoutes(ctx context.Context, labels, former map[string]string) error {
	if ctx.Value(restoringKey{}) != nil {
		return nil
	}
	if err := route.RefuseMisplacedPorts(labels, former); err != nil {
		return errkind.Invalid("%v", err)
	}
	return nil
}
