package ui

import (
	"bytes"
	"context"
	"crypto/rand"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"time"

	"github.com/containerd/errdefs/pkg/errhttp"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/moby/moby/client"

	"skein/manager/api/knownport"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// static has the page, and in static/lib the libraries if they were installed before the build.
//
//go:embed static
var static embed.FS

const (
	// pagePolicy lets the page load and ask nothing but us. With Trusted Types the browser refuses to turn any string into markup. xterm
	// needs style elements, which get the nonce, and style attributes.
	pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-%s'; style-src-attr 'unsafe-inline'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
	// dataPolicy is for all other answers, which may hold what a container wrote.
	dataPolicy = "default-src 'none'; frame-ancestors 'none'; sandbox allow-downloads"

	maxJSON = 1 << 20
)

// server answers the page's requests by asking the daemon.
type server struct {
	docker    client.APIClient
	config    *configfile.ConfigFile // has the user's logins at registries
	token     string                 // the user's; empty: none
	transport *http.Transport

	publicAddress string // at which the page links published ports; empty: the page decides
}

func newServer(docker client.APIClient, config *configfile.ConfigFile, token string) *server {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return docker.Dialer()(ctx) }
	// Over ssh each new connection is a login.
	transport := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second}
	return &server{docker: docker, config: config, token: token, transport: transport}
}

func (s *server) handler(g *guard) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /login", handler(func(w http.ResponseWriter, _ *http.Request) error { return writeJSON(w, ways{}) }))
	mux.Handle("POST /login", handler(g.login))
	mux.Handle("POST /logout", handler(g.logout))
	for pattern, serve := range ownRoutes() {
		mux.Handle(pattern, g.private(func(w http.ResponseWriter, r *http.Request) error { return serve(s, w, r) }))
	}
	return frame(mux, g.checkOrigin)
}

// frame adds the files of the page, and what holds for all answers.
func frame(mux *http.ServeMux, checkOrigin func(*http.Request) error) http.Handler {
	mux.Handle("GET /{$}", handler(index))
	mux.Handle("GET /static/", http.FileServerFS(static))
	return handler(func(w http.ResponseWriter, r *http.Request) error {
		h := w.Header()
		h.Set("Content-Security-Policy", dataPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		if err := checkOrigin(r); err != nil {
			return err
		}
		mux.ServeHTTP(w, r)
		return nil
	})
}

// ways are those to log in.
type ways struct {
	Team     bool   // managers serve the page
	Provider string // host name of the OpenID provider
}

// route answers a request that has a session.
type route func(*server, http.ResponseWriter, *http.Request) error

// clusterRoutes are for both ways to serve the page.
func clusterRoutes() map[string]route {
	routes := map[string]route{
		"GET /session":       describe,
		"GET /terminal/{id}": socket((*server).terminal),
		"GET /changes":       socket((*server).changes),
		"POST /pin":          (*server).pin,

		"GET /api/events":               socket((*server).follow),
		"GET /api/services/{id}/logs":   socket((*server).serviceLog),
		"GET /api/tasks/{id}/logs":      socket((*server).taskLog),
		"GET /api/containers/{id}/logs": socket((*server).containerLog),
	}
	for method, paths := range map[string][]string{"GET ": reads, "POST ": writes, "DELETE ": removals} {
		for _, path := range paths {
			routes[method+apiPrefix+path] = (*server).pass
		}
	}
	return routes
}

// ownRoutes are those of skein ui. It adds what is done in this process or to one node: the team does not choose which manager answers.
func ownRoutes() map[string]route {
	routes := map[string]route{
		"POST /compose":    (*server).compose,
		"POST /env":        (*server).env,
		"POST /pull":       (*server).pull,
		"POST /builds":     (*server).build,
		"GET /builds":      (*server).builds,
		"GET /builds/{id}": (*server).buildLog,
	}
	for _, path := range nodeRemovals {
		routes["DELETE "+apiPrefix+path] = (*server).pass
	}
	maps.Copy(routes, clusterRoutes())
	return routes
}

func index(w http.ResponseWriter, _ *http.Request) error {
	page, err := static.ReadFile("static/index.html")
	if err != nil {
		return err
	}
	nonce := rand.Text()
	w.Header().Set("Content-Security-Policy", fmt.Sprintf(pagePolicy, nonce))
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(bytes.Replace(page, []byte("NONCE"), []byte(nonce), 1)) // fails when the browser is gone
	return nil
}

func describe(s *server, w http.ResponseWriter, _ *http.Request) error {
	_, err := fs.Stat(static, "static/lib")
	return writeJSON(w, struct {
		Libraries     bool
		PortRanks     map[string]knownport.Rank
		PublicAddress string
	}{err == nil, knownport.Ranks(), s.publicAddress})
}

// handler returns an error only if no answer has begun. The error is sent as the daemon's are.
type handler func(http.ResponseWriter, *http.Request) error

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h(w, r); err != nil {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(errhttp.ToHTTP(err))
		_ = writeJSON(w, failure{Message: err.Error(), Code: reason.Of(err).Code})
	}
}

// failure is the body of an error. The browser shows the message, and decides by the code.
type failure struct {
	Message string      `json:"message"`
	Code    reason.Code `json:"code,omitempty"`
}

func readJSON(w http.ResponseWriter, r *http.Request, into any) error {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxJSON)).Decode(into); err != nil {
		return errkind.Invalid("read JSON of at most %d bytes: %v", maxJSON, err)
	}
	return nil
}

func writeJSON(w http.ResponseWriter, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(text, '\n')) // fails when the browser is gone
	}
	return err
}
