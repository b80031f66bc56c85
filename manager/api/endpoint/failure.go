package endpoint

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errhttp"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const maxFailure = 1 << 20

// Failure is the body of an error, on Docker's routes too.
type Failure struct {
	Message string        `json:"message"`
	Reason  reason.Reason `json:"reason,omitzero"`
}

// ReadFailure returns the error that an answer tells, with its kind and reason, and closes the answer.
func ReadFailure(resp *http.Response) error {
	defer resp.Body.Close()
	var f Failure
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxFailure)).Decode(&f) // else the status speaks
	kind := errhttp.ToNative(resp.StatusCode)
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		kind = errdefs.ErrPermissionDenied
	}
	return reason.Received(errkind.New(kind, "%s", cmp.Or(f.Message, resp.Status)), f.Reason)
}
