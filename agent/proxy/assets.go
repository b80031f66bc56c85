package proxy

import (
	"context"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Bundlers name a script by its content, so only the version that has served a page has that page's assets.

const (
	// assetTimeout bounds the wait for the other version's response header.
	assetTimeout = 3 * time.Second
	// assetWindow is how long after their last page tasks out of rotation are asked for assets. It has to end, because a node does not
	// stop a task that has an open request.
	assetWindow = 5 * time.Second
	// assetWindowWhileHeld applies while no task is ready: all other requests are then waiting for the old task to stop.
	assetWindowWhileHeld = time.Second
)

// currentVersion is the version of the service's spec; see service.FormerVersions.
const currentVersion = 0

// assetExtensions leaves out .html and .json, whose 404 is often the app's real response.
var assetExtensions = []string{
	".js", ".mjs", ".css", ".map", ".wasm",
	".woff", ".woff2", ".ttf", ".otf", ".eot",
	".png", ".jpg", ".jpeg", ".gif", ".svg", ".webp", ".avif", ".ico",
}

// moment is a time that is safe for concurrent use. Its zero value is long ago.
type moment struct{ at atomic.Pointer[time.Time] }

func (m *moment) setNow() { m.at.Store(new(time.Now())) }

func (m *moment) within(d time.Duration) bool {
	at := m.at.Load()
	return at != nil && time.Since(*at) < d
}

// wantsAsset reports whether the request is a client's plain download of a static file.
func (x *exchange) wantsAsset() bool {
	reads := x.in.Method == http.MethodGet || x.in.Method == http.MethodHead
	plain := x.in.ContentLength == 0 && x.in.Header["Upgrade"] == nil && !x.grpc
	if !reads || !plain || x.isTest() {
		return false
	}
	return slices.Contains(assetExtensions, strings.ToLower(path.Ext(x.in.URL.Path)))
}

// lacksAsset reports whether the response to a request for an asset means that the task has no such file. The server of a single-page
// app responds to every unknown path with its index.html, or with the requested range of it.
func lacksAsset(response *http.Response) bool {
	switch response.StatusCode {
	case http.StatusNotFound:
		return true
	case http.StatusOK, http.StatusPartialContent:
		return hasMediaType(response, "text/html")
	}
	return false
}

// hides reports whether a task is of a canary or a blue/green version that is to get no clients.
func (to *target) hides(b *backend) bool {
	return to.isCanary(b) && to.service.Split.Percent == 0 && !to.service.Split.Recall
}

// assetSources returns the tasks of other versions than the given one that may be asked for an asset: one that is ready, or else those
// that have left rotation and may still run.
func (to *target) assetSources(version uint64, window time.Duration, trial trial) []*backend {
	if len(to.service.FormerVersions) == 0 {
		return nil
	}
	ofOtherVersions := func(tasks []*backend) (others []*backend) {
		for _, b := range tasks {
			if to.service.FormerVersions[b.revision] != version && b.wasPublic.Load() {
				others = append(others, b)
			}
		}
		return others
	}
	tasks := to.rotation.Load()

	// A pool of its own leaves the turns of ordinary requests as they are.
	ready := pool{backends: append(ofOtherVersions(tasks.rest.backends), ofOtherVersions(tasks.canary.backends)...)}
	ready.turn.Store(rand.Uint32() / 2)
	if b := ready.pick(choice{trial: trial}); b != nil {
		return []*backend{b}
	}

	draining := ofOtherVersions(tasks.draining)
	if to.service.lastDrainingPage.within(window) {
		return draining
	}
	// A task with an open request may be in the middle of a page, and is not about to stop.
	return slices.DeleteFunc(draining, func(b *backend) bool { return b.open.Load() == 0 })
}

// retryMissingAsset follows a response that lacks the asset, and reports whether another version was asked. If that has the file, its
// response replaces the first. After true, the caller must not count the attempt.
func (x *exchange) retryMissingAsset(out *http.Request) bool {
	to := x.proxy.table.Load().find(x.host, x.in.URL.Path) // The tasks may have changed during the first attempt.
	if to == nil || to.Path != x.to.Path || to.service.record.ServiceId != x.to.service.record.ServiceId {
		return false
	}
	sources := to.assetSources(to.service.FormerVersions[x.backend.revision], assetWindow, x.proxy.trialOf(to.service))
	if len(sources) == 0 {
		return false
	}

	if x.answer.StatusCode == http.StatusNotFound {
		x.missedAsset = true
	} else {
		// The HTML may be a real page, such as /packages/chart.js. If only its failures counted, its version would look broken.
		x.attempt.countHeader(x.answer)

		// A 304 has no type, so it would not show whether the other version has a file or HTML too.
		out = out.Clone(out.Context())
		out.Header.Del("If-None-Match")
		out.Header.Del("If-Modified-Since")
	}

	if b, response := x.fetchAsset(out, sources); response != nil {
		x.missedAsset = true
		x.answer.Body.Close()
		x.endAttempt()
		x.backend.release()
		x.backend, x.answer = b, response
	}
	return true
}

// serveAssetBeforeHold is for a route without a ready task, and reports whether the outgoing version has served the request. In a
// stop-first update that version is gone by the time that the new one can respond with 404.
func (x *exchange) serveAssetBeforeHold(out *http.Request) bool {
	if !x.wantsAsset() {
		return false
	}
	b, response := x.fetchAsset(out, x.to.assetSources(currentVersion, assetWindowWhileHeld, x.proxy.trialOf(x.to.service)))
	if response == nil {
		return false
	}

	x.missedAsset = true
	x.backend, x.answer = b, response
	return true
}

// fetchAsset asks the tasks in turn, until one responds. The response is nil unless that task has the file.
func (x *exchange) fetchAsset(out *http.Request, sources []*backend) (*backend, *http.Response) {
	ctx, cancel := context.WithCancel(out.Context())
	timeout := time.AfterFunc(assetTimeout, cancel)
	defer timeout.Stop()

	for _, b := range sources {
		request := out.Clone(ctx)
		request.URL.Host = b.host
		response, err := x.transport(request, b).RoundTrip(request)
		if err == nil {
			succeeded := response.StatusCode < http.StatusMultipleChoices || response.StatusCode == http.StatusNotModified
			if succeeded && !lacksAsset(response) && timeout.Stop() {
				return b, response
			}
			response.Body.Close()
		}
		b.release()

		// The table does not tell a task that stands by from one that stops. That one refuses a connection, or takes it and resets it.
		hasResponded := err == nil
		if hasResponded || ctx.Err() != nil {
			break
		}
	}
	return nil, nil
}
