// Package errkind makes errors of the kinds of errdefs: the text is exactly the message, because Docker's clients match some
// of them, and the kind decides the HTTP and gRPC status. It imports nothing of Skein, so that every part may use it.
package errkind

import (
	"fmt"

	"github.com/containerd/errdefs"
)

// New returns an error of the kind, with the message as its whole text. The format may wrap causes with %w.
func New(kind error, format string, args ...any) error {
	return kindError{fmt.Errorf(format, args...), kind}
}

type kindError struct {
	error
	kind error
}

func (e kindError) Unwrap() []error { return []error{e.error, e.kind} }

// Invalid returns an error for a request that cannot be carried out as it is written: status 400.
func Invalid(format string, args ...any) error {
	return New(errdefs.ErrInvalidArgument, format, args...)
}

// Denied returns an error for what is not allowed: status 403.
func Denied(format string, args ...any) error {
	return New(errdefs.ErrPermissionDenied, format, args...)
}

// NotFound returns an error for an object that does not exist: status 404.
func NotFound(format string, args ...any) error {
	return New(errdefs.ErrNotFound, format, args...)
}

// Conflict returns an error for a request that the object's state does not allow: status 409.
func Conflict(format string, args ...any) error {
	return New(errdefs.ErrConflict, format, args...)
}

// Exists returns an error for a name that is taken: status 409.
func Exists(format string, args ...any) error {
	return New(errdefs.ErrAlreadyExists, format, args...)
}

// Precondition returns an error for a request that has to wait for another change: status 400.
func Precondition(format string, args ...any) error {
	return New(errdefs.ErrFailedPrecondition, format, args...)
}

// Unauthenticated returns an error for a caller that has not shown who it is: status 401.
func Unauthenticated(format string, args ...any) error {
	return New(errdefs.ErrUnauthenticated, format, args...)
}

// Unavailable returns an error for what may work a moment later: status 503.
func Unavailable(format string, args ...any) error {
	return New(errdefs.ErrUnavailable, format, args...)
}

// Exhausted returns an error for a limit that is reached: status 503.
func Exhausted(format string, args ...any) error {
	return New(errdefs.ErrResourceExhausted, format, args...)
}

// DataLoss returns an error for stored data that is damaged: status 500.
func DataLoss(format string, args ...any) error {
	return New(errdefs.ErrDataLoss, format, args...)
}

// NotBuilt returns an error that names what Skein does not have: status 501.
func NotBuilt(format string, args ...any) error {
	return New(errdefs.ErrNotImplemented, format, args...)
}

type reworded struct {
	error
	text string
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.error }

// Reword returns err with another text. Its kind stays.
func Reword(err error, format string, args ...any) error {
	return reworded{err, fmt.Sprintf(format, args...)}
}

// NotExecuted is the error of a start whose process could not be executed. Another try would end the same.
type NotExecuted struct {
	Code int    // the exit code that Docker shows: 126 or 127
	Text string // what is wrong
	Err  error
}

func (x NotExecuted) Error() string {
	return "failed to create task for container: OCI runtime create failed: unable to start container process: error during container init: " + x.Text
}

// Unwrap returns the cause.
func (x NotExecuted) Unwrap() error { return x.Err }
