package manual

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

// ciRegistry is a reverse proxy for Debian's registry, which guides/ci.sh starts. The script uses these files in ~/registry:
//
//	socket          where the registry listens
//	TOKEN.htpasswd  the login of the user "deploy", for the tokens "first" and "second"
//	status          while it exists, every request gets this HTTP status
//	downloads       the path of each GET that has succeeded
func ciRegistry(t *testing.T) http.Handler {
	dir := filepath.Join(os.Getenv("HOME"), "registry")
	check(t, os.Mkdir(dir, 0o700))
	for _, token := range []string{"first", "second"} {
		hash, err := bcrypt.GenerateFromPassword([]byte(token), bcrypt.MinCost)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(dir, token+".htpasswd"), fmt.Appendf(nil, "deploy:%s\n", hash), 0o600))
	}

	downloads, err := os.Create(filepath.Join(dir, "downloads"))
	check(t, err)
	t.Cleanup(func() { downloads.Close() })

	proxy := &httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(dir, "socket"))
		}},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = r.In.Host
		},
		ModifyResponse: func(r *http.Response) (err error) {
			if r.Request.Method == http.MethodGet && r.StatusCode < http.StatusMultipleChoices {
				_, err = fmt.Fprintln(downloads, r.Request.URL.Path)
			}
			return err
		},
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := os.ReadFile(filepath.Join(dir, "status")) // without the file, the registry responds
		if status, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			if status == http.StatusTooManyRequests {
				w.Header().Set("Retry-After", "3600") // a quota that is used up, which no deploy waits for
			}
			http.Error(w, http.StatusText(status), status)
			return
		}
		proxy.ServeHTTP(w, r)
	})
}
