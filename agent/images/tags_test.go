package images

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRemoteTags(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.RequestURI() {
		case "/v2/web/tags/list":
			w.Header().Set("Link", `</v2/web/tags/list?last=2>; rel="next"`)
			fmt.Fprint(w, `{"tags":["1","2"]}`)
		case "/v2/web/tags/list?last=2":
			fmt.Fprint(w, `{"tags":["3"]}`)
		case "/v2/odd/tags/list":
			fmt.Fprint(w, `{"tags":["5000/x"]}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer srv.Close()
	w := newWorld(t)
	for name, want := range map[string]string{"web": "[1 2 3] <nil>", "odd": "invalid tag", "none": "repository does not exist"} {
		if got := fmt.Sprintln(w.RemoteTags(t.Context(), srv.Listener.Addr().String()+"/"+name, nil)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
