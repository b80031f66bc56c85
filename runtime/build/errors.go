package build

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/distribution/reference"
	"github.com/moby/buildkit/solver/errdefs"

	"skein/runtime/errkind"
	"skein/runtime/image"
)

// explain puts the place in the Dockerfile before an error that has one. errors.Is and errors.As still see what is below.
func explain(err error) error {
	if errors.Is(err, context.Canceled) {
		return fmt.Errorf("build cancelled: %w", err)
	}
	for _, s := range errdefs.Sources(err) {
		if s.Info == nil || s.Info.Filename == "" || len(s.Ranges) == 0 || s.Ranges[0].Start == nil {
			continue
		}
		at := fmt.Sprintf("%s:%d: ", s.Info.Filename, s.Ranges[0].Start.Line)
		text := strings.TrimPrefix(err.Error(), "failed to solve: ")
		return sourceError{at + text, err}
	}
	return err
}

// ofRegistry explains an error of the registry that has the image of that name.
func ofRegistry(name string, err error) error {
	named, bad := reference.ParseNormalizedNamed(name)
	if bad != nil {
		return err
	}
	if isTokenRefused(err) {
		return errkind.Denied("registry %s denies access: %w", reference.Domain(named), err)
	}
	return image.Explain(reference.Domain(named), err)
}

// isTokenRefused recognizes the refusal of a token server. BuildKit keeps the codes in its response, and drops the HTTP status.
func isTokenRefused(err error) bool {
	all, _ := errors.AsType[docker.Errors](err)
	return slices.ContainsFunc(all, func(one error) bool {
		coded, ok := one.(docker.ErrorCoder)
		return ok && (coded.ErrorCode() == docker.ErrorCodeDenied || coded.ErrorCode() == docker.ErrorCodeUnauthorized)
	})
}

type sourceError struct {
	text  string
	cause error
}

func (e sourceError) Error() string { return e.text }
func (e sourceError) Unwrap() error { return e.cause }
