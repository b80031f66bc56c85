package ui

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strings"

	"skein/cmd/cli/daemon"
	"skein/manager/api/account"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/runtime/errkind"
)

// apiPrefix is before the daemon's paths.
const apiPrefix = "/api"

// The daemon's routes that the page uses. No other is passed on, so that a browser never holds join tokens, keys or the cluster's backup.
var (
	reads = []string{
		"/info", "/nodes", "/nodes/{id}", "/services", "/services/{id}", "/tasks", "/tasks/{id}", "/containers/json", "/containers/{id}/json",
		"/containers/{id}/stats", "/images/json", "/images/{id}/json", "/images/{id}/history", "/volumes", "/volumes/{id}", "/networks", "/networks/{id}",
		"/secrets", "/configs",
		"/skein/alerts", "/skein/apps", "/skein/audit", "/skein/canaries", "/skein/certificates", "/skein/configs/{id}/versions", "/skein/containers", "/skein/cron",
		"/skein/cron/{id}", "/skein/decisions", "/skein/deploys", "/skein/deploys/{id}", "/skein/images", "/skein/load", "/skein/net/status", "/skein/routes",
		"/skein/secrets/{id}/versions", "/skein/series", "/skein/services/{id}/revisions", "/skein/stacks/{id}/diff", "/skein/updates/{id}",
		"/skein/volumes/{id}/files", "/skein/volumes/{id}/file", "/skein/whoami", "/skein/logs", "/skein/why", "/skein/doctor", "/skein/clustervolumes",
		"/skein/stacks/{id}", "/skein/stacks/{id}/file", "/skein/tokens", "/skein/volumes/{id}/backup", "/skein/backups", "/skein/backups/status",
		"/skein/stacks/{id}/record", "/skein/previews", "/skein/silences", "/skein/conditions", "/skein/requests", "/skein/clustervolumes/history",
	}
	writes = []string{
		"/services/{id}/update", "/nodes/{id}/update", "/containers/{id}/start", "/containers/{id}/stop", "/containers/{id}/restart", "/containers/{id}/unpause",
		"/skein/canaries/{id}/promote", "/skein/canaries/{id}/abort", "/skein/certificates/{id}/renew", "/skein/cron/{id}/run", "/skein/deploys/{id}/cancel",
		"/skein/drains/{id}/plan", "/skein/services/{id}/rollback", "/skein/stacks/{id}/rollback", "/skein/updates/{id}/plan",
		"/skein/stacks/{id}/plan", "/skein/stacks/{id}/apply", "/skein/stacks/{id}/file", "/secrets/create",
		"/skein/clustervolumes/place", "/skein/clustervolumes/adopt", "/skein/volumes/{id}/restore", "/skein/backups/run", "/skein/backups/restore",
		"/skein/stacks/{id}/variables", "/skein/silences", "/skein/secrets/{id}/update", "/skein/stacks/{id}/stop", "/skein/stacks/{id}/start",
	}
	removals     = []string{"/skein/stacks/{id}", "/skein/previews/{id}", "/skein/silences/{id}", "/skein/tokens/{id}"}
	nodeRemovals = []string{"/containers/{id}", "/images/{id...}", "/volumes/{id}"}
)

// ask sends a request to the daemon. No header of the browser gets there. The caller closes the answer.
func (s *server) ask(ctx context.Context, method, path string, header http.Header, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://skein"+path, body)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", daemon.UserAgent())
	if s.token != "" {
		req.Header.Set(account.TokenHeader, s.token)
	} else {
		// Without a user, the history names the person who has started "skein ui".
		req.Header.Set(project.ClaimHeader, daemon.OwnClaim())
	}
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		return nil, errkind.Unavailable("cannot reach the daemon at %s: %v", s.docker.DaemonHost(), err)
	}
	if resp.StatusCode < http.StatusMultipleChoices || resp.StatusCode == http.StatusNotModified {
		return resp.Body, nil
	}
	return nil, endpoint.ReadFailure(resp) // never 401, which to the page would mean its own session
}

func (s *server) get(ctx context.Context, path string, into any) error {
	answer, err := s.ask(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return err
	}
	defer answer.Close()
	return json.NewDecoder(answer).Decode(into)
}

// daemonPath is what the daemon calls a request's path and query.
func daemonPath(r *http.Request) (string, error) {
	if strings.Contains(strings.ToLower(r.URL.EscapedPath()), "%2f") { // the daemon might see another route than we did
		return "", errkind.Invalid("invalid name %.100q: it has a slash", r.PathValue("id"))
	}
	return strings.TrimPrefix(r.URL.RequestURI(), apiPrefix), nil
}

// pass hands a request to the daemon.
func (s *server) pass(w http.ResponseWriter, r *http.Request) error {
	path, err := daemonPath(r)
	if err != nil {
		return err
	}
	answer, err := s.ask(r.Context(), r.Method, path, nil, r.Body)
	if err == nil {
		relay(w, answer)
	}
	return err
}

// relay sends an answer on as it comes, with a type that no browser shows or runs, and closes it.
func relay(w http.ResponseWriter, answer io.ReadCloser) {
	defer answer.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := io.Copy(flushing{w}, answer); err != nil {
		panic(http.ErrAbortHandler) // the browser must not take a part for the whole
	}
}

type flushing struct{ http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.ResponseWriter.Write(p)
	return n, cmp.Or(err, http.NewResponseController(f.ResponseWriter).Flush())
}
