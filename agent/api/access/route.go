package access

import (
	"net/http"
	"path"
	"regexp"
	"strings"

	"skein/manager/api/endpoint"
)

var (
	versionPrefix = regexp.MustCompile(`^/v[0-9]{1,3}\.[0-9]{1,4}`)
	routePath     = regexp.MustCompile(`^/((?:skein/)?[^/]+)(?:/([^/]+)(/.*)?)?$`)
)

// Route is a request's path in parts: /v1.55/containers/web/logs has the Kind "containers", the Ref "web" and the Verb "/logs".
type Route struct {
	Version, Kind, Ref, Verb string
	// Row is nil unless the route is one of Skein's own. Then it has no Verb.
	Row *endpoint.Row
}

// RouteOf finds a request's row, or else splits its path. A path that a router would clean first gives the zero Route,
// which no rule allows.
func RouteOf(r *http.Request) Route {
	version := versionPrefix.FindString(r.URL.Path)
	p := r.URL.Path[len(version):]
	if row, ref := endpoint.Find(r.Method, p); row != nil {
		return Route{Version: version, Kind: routePath.FindStringSubmatch(row.Path)[1], Ref: ref, Row: row}
	}
	if strings.HasSuffix(p, "/networks/") { // as some clients list them
		p = p[:len(p)-1]
	}
	m := routePath.FindStringSubmatch(p)
	if m == nil || path.Clean(p) != p {
		return Route{}
	}
	rt := Route{Version: version, Kind: m[1], Ref: m[2], Verb: m[3]}
	// In POST /services/create, POST /networks/prune and GET /containers/json, the second segment is a verb, not the name of an object.
	postsToKind := r.Method == http.MethodPost && rt.Ref != ""
	listsContainers := rt.Kind == "containers" && rt.Ref == "json"
	switch {
	case rt.Verb == "" && (postsToKind || listsContainers):
		rt.Verb = "/" + rt.Ref
		rt.Ref = ""
	case rt.Kind == "images" || rt.Kind == "distribution": // their names have slashes
		if i := strings.LastIndexByte(rt.Verb, '/'); i > 0 {
			rt.Ref, rt.Verb = rt.Ref+rt.Verb[:i], rt.Verb[i:]
		}
	}
	return rt
}

// Pattern is the route without version, and with {id} for its Ref.
func (rt Route) Pattern(method string) string {
	rt.Version = ""
	if rt.Ref != "" {
		rt.Ref = "{id}"
	}
	return method + " " + rt.path()
}

// OnContainer reports whether the route is about one container, or an exec in one.
func (rt Route) OnContainer() bool {
	return rt.Ref != "" && (rt.Kind == "containers" || rt.Kind == "exec")
}

// Apply rewrites a request to this route, so that what was checked is what is done. Another node routes the request by its path, which
// gets one canonical spelling. This node's Docker API finds the handler by the pattern and the id, and does not parse the path again.
func (rt Route) Apply(r *http.Request) {
	r.URL.Path, r.URL.RawPath = rt.path(), ""
	r.Pattern = rt.Pattern(r.Method)
	r.SetPathValue("id", rt.Ref)
}

func (rt Route) path() string {
	if rt.Row != nil {
		return rt.Version + rt.Row.PathOf(rt.Ref)
	}
	return path.Join("/", rt.Version, rt.Kind, rt.Ref, rt.Verb)
}
