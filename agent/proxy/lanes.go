package proxy

import (
	"cmp"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"skein/agent/proxy/queue"
	"skein/manager/api/route"
)

// This file says in which lane of the queue a request waits, and whether it is a script. A forged header gains nothing but that lane, and
// a longer wait.

var scriptAndStyleExtensions = []string{".js", ".mjs", ".css"}

// laneOf tests for a navigation first. Reloads and links are same-origin too, and would crowd out the assets of the pages that were let in.
func laneOf(r *http.Request, host string) route.Lane {
	opensPage := isNavigation(r.Header)
	switch {
	case opensPage && r.Method == http.MethodGet:
		return route.LaneNavigation
	case opensPage && r.Header["Origin"] != nil: // a submitted form, also that of a login or payment provider
		return route.LaneSite
	case comesFromSite(r.Header, host):
		return route.LaneSite
	}
	return route.LaneOther
}

// queueLane returns the lane in which the request waits. Reports count it in x.lane all the same.
func (x *exchange) queueLane() queue.Lane {
	switch {
	case x.needsLearnedPlace(x.to) && !x.page.IsHeavy:
		return queue.LaneSite // Only page loads wait, so this lane is free to let people pass a client that has many open.
	case x.lane == route.LaneSite:
		return queue.LaneSite
	case x.lane == route.LaneNavigation:
		return queue.LaneNavigation
	case isReadByProgram(x.in):
		return queue.LaneReaders
	}
	return queue.LaneOther
}

// isReadByProgram is for a request of route.LaneOther. A browser's belongs to a page of another domain, which may be the site's front end.
func isReadByProgram(r *http.Request) bool {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	return reads && r.Header["Sec-Fetch-Site"] == nil && r.Header["Origin"] == nil
}

// isScriptOrStyle goes by the path only if the browser does not say what the response is for.
func isScriptOrStyle(r *http.Request) bool {
	if r.Method != http.MethodGet || r.Header.Get("X-Requested-With") == "XMLHttpRequest" {
		return false
	}
	if r.Header["Sec-Fetch-Site"] == nil {
		return slices.Contains(scriptAndStyleExtensions, strings.ToLower(path.Ext(r.URL.Path)))
	}

	destination := r.Header.Get("Sec-Fetch-Dest")
	return destination == "script" || destination == "style"
}

// isNavigation leaves out the frames of the site's own pages. Browsers send Sec-Fetch-* only over HTTPS.
func isNavigation(h http.Header) bool {
	if h["Sec-Fetch-Site"] == nil {
		return strings.HasPrefix(h.Get("Accept"), "text/html") && h.Get("X-Requested-With") != "XMLHttpRequest"
	}

	isOwnFrame := h.Get("Sec-Fetch-Dest") == "iframe" && isFetchedBySite(h)
	return h.Get("Sec-Fetch-Mode") == "navigate" && !isOwnFrame
}

func isFetchedBySite(h http.Header) bool {
	site := h.Get("Sec-Fetch-Site")
	return site == "same-origin" || site == "same-site"
}

// comesFromSite reports whether a page of the host's own domain has sent the request, as www.example.com does to api.example.com.
func comesFromSite(h http.Header, host string) bool {
	if h["Sec-Fetch-Site"] != nil {
		return isFetchedBySite(h)
	}

	page, err := url.Parse(cmp.Or(h.Get("Referer"), h.Get("Origin")))
	if err != nil || page.Host == "" {
		return false
	}
	return siteOf(canonical(page.Hostname())) == siteOf(host)
}

// siteOf returns the registered domain of a host, or the host if it has none.
func siteOf(host string) string {
	domain, err := publicsuffix.EffectiveTLDPlusOne(host)
	if err != nil {
		return host
	}
	return domain
}
