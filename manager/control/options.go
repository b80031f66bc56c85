package control

import (
	"errors"
	"maps"
	"slices"

	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/control/check"
	"skein/runtime/errkind"
)

// validateOptions checks an object's labels, and brings Skein's settings among them into their stored form. One that is unknown or has a
// wrong value is refused, for it would do nothing.
func validateOptions(a at, on setting.Object, labels map[string]string) error {
	if on == setting.Service {
		if err := validateRouteLimits(a, labels); err != nil {
			return err
		}
	}

	if err := validateLabels(a, labels); err != nil {
		return err
	}
	setting.Normalize(on, labels)
	// A label that is wrong by itself is refused like any other field, with its value. That of a route may be a password, so it is not.
	if wrong, ok := errors.AsType[*setting.Error](setting.Check(on, labels)); ok && !route.IsLabel(wrong.Label) {
		cause := errors.Unwrap(wrong.Err)
		return &setting.Error{Label: wrong.Label, Err: a.key(wrong.Label).bad(labels[wrong.Label], "%v", cause)}
	}
	if err := check.Labels(on, labels); err != nil {
		return errkind.Invalid("invalid %s: %w", a.object, err)
	}
	return nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
