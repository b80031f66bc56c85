package endpoint

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errhttp"
	"github.com/moby/moby/api/types/common"

	"skein/runtime/errkind"
	"skein/runtime/reason"
)

const maxFailure = 1 << 20

// ReasonHeader has the reason of an error, as JSON that is escaped like a query. The body stays as Docker's.
const ReasonHeader = "Skein-Reason"

// SetReason puts the reason of an error into the header of its answer.
func SetReason(h http.Header, why reason.Reason) {
	why.Code = cmp.Or(why.Code, reason.Other)
	h.Set(ReasonHeader, url.QueryEscape(why.Encode()))
}

// ReasonOf reads what SetReason wrote.
func ReasonOf(h http.Header) reason.Reason {
	why, _ := url.QueryUnescape(h.Get(ReasonHeader))
	return reason.Decode(why)
}

// ReadFailure returns the error that an answer tells, with its kind and reason, and closes the answer.
func ReadFailure(resp *http.Response) error {
	defer resp.Body.Close()
	var f common.ErrorResponse
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxFailure)).Decode(&f) // else the status speaks
	kind := errhttp.ToNative(resp.StatusCode)
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		kind = errdefs.ErrPermissionDenied
	}
	return ReasonOf(resp.Header).Mark(errkind.New(kind, "%s", cmp.Or(f.Message, resp.Status)))
}
