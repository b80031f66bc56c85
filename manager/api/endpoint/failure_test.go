package endpoint

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/containerd/errdefs"

	"skein/runtime/reason"
)

func TestReasonsCrossHTTP(t *testing.T) {
	const text = "there is no leader"
	for _, c := range []struct {
		name       string
		sent, want reason.Reason
		noHeader   bool
	}{
		{name: "a code with a field", sent: reason.ImageRefused.About("a \"b\"\x7f\n"), want: reason.ImageRefused.About("a \"b\"\x7f\n")},
		{name: "no code: the text is not read", want: reason.Reason{Code: reason.Other}},
		{name: "a response of something else than a daemon", noHeader: true},
	} {
		w := httptest.NewRecorder()
		if !c.noHeader {
			SetReason(w.Header(), c.sent)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"message":%q}`, text)
		err := ReadFailure(w.Result())
		if got := reason.Of(err); got != c.want || !errdefs.IsUnavailable(err) || err.Error() != text {
			t.Errorf("%s: got %v with %+v, want %+v", c.name, err, got, c.want)
		}
	}
}
