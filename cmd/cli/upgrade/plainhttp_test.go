package upgrade

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestPlainHTTPHost(t *testing.T) {
	redirect := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if to := r.URL.Query().Get("to"); to != "" {
			http.Redirect(w, r, to, http.StatusFound)
		}
	})
	plain := httptest.NewServer(redirect)
	defer plain.Close()
	secure := httptest.NewTLSServer(redirect)
	defer secure.Close()

	plainHost := plain.Listener.Addr().String()
	for _, c := range []struct{ name, url, want string }{
		{"only HTTPS", secure.URL + "?to=" + secure.URL, ""},
		{"HTTP", plain.URL, plainHost},
		{"redirect to HTTP", secure.URL + "?to=" + plain.URL, plainHost},
		{"redirect from HTTP", plain.URL + "?to=" + secure.URL, plainHost},
	} {
		t.Run(c.name, func(t *testing.T) {
			resp, err := secure.Client().Get(c.url)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()

			if got := plainHTTPHost(resp); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
