package route

import (
	"encoding/hex"
	"slices"
	"strings"
)

// holder is a pointer to a Route, or to a struct that embeds one.
type holder interface{ route() *Route }

func (r *Route) route() *Route { return r }

// Guards are the routes whose gates stand before a request. It must pass all of them.
type Guards[R holder] struct {
	Password, Allow []R
	Unclear         bool // a task might resolve the path to any other: it is to be refused

	// Maintenance is the route whose maintenance page the request gets, or nil.
	Maintenance R
}

// GuardsOf finds the gates before a decoded path. hosts has the routes of the host and then those of its wildcard, of whichever service,
// each with the longest path first, and then the oldest service.
//
// For each kind of gate, the first route that covers the path and names the option decides, as do its twins in other services. A route
// before it, which covers only what a task might make of the path, adds its gate but lifts none.
func GuardsOf[R holder](path string, hosts ...[]R) (g Guards[R]) {
	var loose *loosePath
	var passwordBy, allowBy *Route
	for _, routes := range hosts {
		for _, held := range routes {
			r := held.route()
			if !r.Gated() && !r.PasswordOff && !r.AllowOff {
				continue
			}
			if loose == nil {
				loose = readLoosely(path)
			}
			exact := r.Covers(path)
			if !exact && !loose.within(r.Path) {
				continue
			}
			if len(r.Users) > 0 && (passwordBy == nil || passwordBy.Same(*r)) {
				g.Password = append(g.Password, held)
			}
			if len(r.Allow) > 0 && (allowBy == nil || allowBy.Same(*r)) {
				g.Allow = append(g.Allow, held)
			}
			if exact && passwordBy == nil && (len(r.Users) > 0 || r.PasswordOff) {
				passwordBy = r
			}
			if exact && allowBy == nil && (len(r.Allow) > 0 || r.AllowOff) {
				allowBy = r
			}
		}
	}
	g.Unclear = loose != nil && loose.unclear
	g.Maintenance = maintenanceOf(path, hosts)
	return g
}

// maintenanceOf goes up from the route that gets a request. As with a password, the first one that names the option decides.
//
// Maintenance protects no secret, so only the exact path counts, and for each shorter path only the route that gets its requests.
// If *.example.com is closed, so is shop.example.com/api, unless shop.example.com has a route of its own, as a status page has.
func maintenanceOf[R holder](path string, hosts [][]R) (none R) {
	var below *Route
	for _, routes := range hosts {
		for _, held := range routes {
			r := held.route()
			isAbove := below == nil || len(r.Path) < len(below.Path)
			if !isAbove || !r.Covers(path) {
				continue
			}

			if r.Maintenance && !r.ClosedOnOlderNodes {
				return held
			}
			if r.MaintenanceOff {
				return none
			}
			below = r
		}
	}
	return none
}

// Covers reports whether a path is that of the route, or below it.
func (r Route) Covers(path string) bool {
	rest, ok := strings.CutPrefix(path, r.Path)
	return r.Path == "/" || ok && (rest == "" || rest[0] == '/')
}

// loosePath is a path as the most lenient of servers read it.
type loosePath struct {
	segments []string // in lower case
	// Servers differ in which segments of an odd path they skip: parameters after a semicolon, or a host after two slashes.
	odd     bool
	unclear bool
}

const maxDecodings = 3 // a chain of servers may decode a path once each

func readLoosely(path string) *loosePath {
	const separators = "\\;?#\x00"
	p := &loosePath{}
	for i := 0; ; i++ {
		decoded := decode(path)
		if decoded == path {
			break
		}
		if path, p.odd = decoded, true; i == maxDecodings {
			return &loosePath{unclear: true}
		}
	}
	p.odd = p.odd || strings.ContainsAny(path, separators) || strings.Contains(path, "//")
	path = strings.ToLower(strings.ToUpper(path)) // by way of upper case, a dotless i becomes an i
	for segment := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '/' || strings.ContainsRune(separators, c) }) {
		if segment = strings.TrimFunc(segment, func(c rune) bool { return c <= ' ' }); segment == "." || segment == ".." {
			p.unclear = true
		} else if segment != "" {
			p.segments = append(p.segments, segment)
		}
	}
	return p
}

// decode undoes percent-encoding, and leaves alone what is none.
func decode(path string) string {
	if !strings.Contains(path, "%") {
		return path
	}
	out := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		if path[i] == '%' && i+2 < len(path) {
			if b, err := hex.DecodeString(path[i+1 : i+3]); err == nil {
				out, i = append(out, b[0]), i+2
				continue
			}
		}
		out = append(out, path[i])
	}
	return string(out)
}

// within reports whether a task might take the path for that of a route, or one below it.
func (p *loosePath) within(routePath string) bool {
	rest := p.segments
	for name := range strings.FieldsFuncSeq(strings.ToLower(routePath), func(c rune) bool { return c == '/' }) {
		i := slices.IndexFunc(rest, func(segment string) bool {
			suffix, ok := strings.CutPrefix(segment, name)
			return ok && (suffix == "" || suffix[0] == '.') // to Rails, /admin.json is /admin
		})
		if i < 0 || i > 0 && !p.odd {
			return false
		}
		rest = rest[i+1:]
	}
	return true
}
