package diagnose

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"skein/manager/api/route"
)

// handlerTransport stands for the daemon's own proxy.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	h(recorder, r)

	response := recorder.Result()
	response.Request = r
	return response, nil
}

func TestWhyShowsOnlyTheStatusOfAGuardedRoute(t *testing.T) {
	for _, tc := range []struct {
		name           string
		status         int
		location, body string
		want           string // in the report; empty: no finding
	}{
		{name: "a server error", status: 500, body: "private", want: "got 500"},
		{name: "a page with a script outside the route", status: 200, body: `<script src="/private.js"></script>`},
		{name: "a redirect to an internal name", status: 302, location: "http://private/private"},
		{name: "a redirect loop", status: 302, location: "/app/private", want: "redirect loop"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var asked []string
			app := func(w http.ResponseWriter, r *http.Request) {
				asked = append(asked, cmp.Or(r.Method, http.MethodGet)+" "+r.URL.RequestURI())
				w.Header().Set("Content-Type", "text/html")
				w.Header().Set("Location", tc.location)
				w.WriteHeader(tc.status)
				io.WriteString(w, tc.body)
			}
			ways := &Ways{Inside: func(route.Route) http.RoundTripper { return handlerTransport(app) }}

			w := newWorld()
			w.web.Spec.Labels = map[string]string{"skein.routes": "a.test:8080/app"}
			w.paths["/skein/routes"] = `[{"Name":"a.test/app","Host":"a.test","Path":"/app","Port":8080,"ServiceID":"web","PasswordOf":["a.test/app"]}]`

			answer, err := Why(t.Context(), w.get, ways, "https://a.test/app/chosen?by=asker")
			if err != nil {
				t.Fatal(err)
			}

			if len(asked) == 0 || asked[0] != "GET /app" {
				t.Errorf("it asked for %q, want the route's own path", asked)
			}
			report, _ := json.Marshal(answer.Findings)
			if got := string(report); strings.Contains(got, "private") || !strings.Contains(got, tc.want) || tc.want == "" && len(answer.Findings) > 0 {
				t.Errorf("got %s, want %q and nothing private", got, tc.want)
			}
		})
	}
}
