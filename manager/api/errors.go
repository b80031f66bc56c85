package api

import (
	"cmp"
	"context"
	"errors"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// kinds maps error kinds to codes; the first match wins in both directions.
var kinds = []struct {
	kind error
	code codes.Code
}{
	{context.Canceled, codes.Canceled},
	{context.DeadlineExceeded, codes.DeadlineExceeded},
	{errdefs.ErrInvalidArgument, codes.InvalidArgument},
	{errdefs.ErrNotFound, codes.NotFound},
	{errdefs.ErrAlreadyExists, codes.AlreadyExists},
	{errdefs.ErrPermissionDenied, codes.PermissionDenied},
	{errdefs.ErrUnauthenticated, codes.Unauthenticated},
	{errdefs.ErrConflict, codes.Aborted},
	{errdefs.ErrAborted, codes.Aborted},
	{errdefs.ErrFailedPrecondition, codes.FailedPrecondition},
	{errdefs.ErrResourceExhausted, codes.ResourceExhausted},
	{errdefs.ErrNotImplemented, codes.Unimplemented},
	{errdefs.ErrUnavailable, codes.Unavailable},
	{errdefs.ErrOutOfRange, codes.OutOfRange},
	{errdefs.ErrDataLoss, codes.DataLoss},
	{errdefs.ErrInternal, codes.Internal},
	{errdefs.ErrUnknown, codes.Unknown},
}

// LevelTooLow returns the error for what needs a higher feature level than the cluster has. It adds the fix.
func LevelTooLow(format string, args ...any) error {
	return reason.LevelTooLow.Mark(errkind.Precondition(format+": "+LevelAdvice, args...))
}

// ToGRPC maps an error's kind to a status and keeps its text and reason. An error that is a status already stays as it is.
func ToGRPC(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := err.(interface{ GRPCStatus() *status.Status }); ok {
		return err
	}
	code := codes.Unknown
	for _, k := range kinds {
		if errors.Is(err, k.kind) {
			code = k.code
			break
		}
	}
	why := cmp.Or(ReasonOf(err), reason.Reason{Code: reason.Other})
	st, _ := status.New(code, err.Error()).WithDetails(wrapperspb.String(why.Encode())) // JSON is valid UTF-8, and the code is not OK
	return st.Err()
}

// FromGRPC maps a status back to an error of the kind it was made from, with the same text and reason.
func FromGRPC(err error) error {
	if err == nil {
		return nil
	}
	st, ok := status.FromError(err)
	if !ok {
		return err
	}
	kind := error(errdefs.ErrUnknown)
	for _, k := range kinds {
		if st.Code() == k.code {
			kind = k.kind
			break
		}
	}
	sent := reason.Of(err)
	for _, detail := range st.Details() {
		if encoded, ok := detail.(*wrapperspb.StringValue); ok && sent.Code == "" {
			sent = reason.Decode(encoded.Value)
		}
	}
	return sent.Mark(errkind.New(kind, "%s", st.Message()))
}

// ReasonOf is reason.Of for an error that may hold a status.
func ReasonOf(err error) reason.Reason { return reason.Of(FromGRPC(err)) }

// NotDone marks an error of a request that certainly changed nothing: it may be sent again, to whoever leads by then.
func NotDone(err error) error {
	if err == nil {
		return nil
	}
	return notDone{err}
}

// IsNotDone reports whether an error is so marked. The mark does not cross the wire.
func IsNotDone(err error) bool {
	var nd notDone
	return errors.As(err, &nd)
}

type notDone struct{ error }

func (e notDone) Unwrap() error { return e.error }
