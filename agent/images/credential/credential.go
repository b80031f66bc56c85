// Package credential chooses the credential for a request to a registry. Tag lookups, pulls and builds all use it.
package credential

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
)

// Try calls request with the caller's own credential, else with the cluster's login, else with nil. It goes on to the next of these only
// after a refusal: another credential does not help against an outage, and would add to a rate limit.
//
// ofCluster returns nil if the cluster has no login for the image's registry. It is nil itself if the caller may not use that login.
func Try[C any](ctx context.Context, image string, own *C, ofCluster func(context.Context, string) (*C, error), request func(*C) error) error {
	var refusal error
	if own != nil {
		err := request(own)
		if !IsRefusal(err) {
			return err
		}
		refusal = RefusedError{err}
	}

	var login *C
	var loginErr error
	if ofCluster != nil {
		login, loginErr = ofCluster(ctx, image)
	}
	if login != nil && loginErr == nil {
		err := request(login)
		if !IsRefusal(err) {
			return err
		}
		refusal = RefusedError{fmt.Errorf(`%w (the cluster's login was refused; "skein registry login -u USER REGISTRY" renews it)`, err)}
	}

	// Some registries refuse an expired token even for a public image. Others report a private image as missing.
	err := request(nil)
	switch {
	case !IsRefusal(err) && !errdefs.IsNotFound(err):
		return err
	case loginErr != nil:
		// The registry's error loses its kind, because a later attempt may have the login.
		return fmt.Errorf("%v; ask the managers for the registry's credential: %w", err, loginErr)
	case refusal != nil:
		return refusal
	}
	return err
}

// IsRefusal reports whether a registry has responded with 401 or 403.
func IsRefusal(err error) bool {
	return errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err)
}

// RefusedError says that a registry refused every credential that was presented, and that anonymous access failed too.
type RefusedError struct{ error }

// Unwrap returns the registry's error.
func (e RefusedError) Unwrap() error { return e.error }
