package route

import (
	"fmt"
	"strings"
	"testing"
)

var hash = "$2y$05$" + strings.Repeat("x", 53)

func TestParseGates(t *testing.T) {
	for text, want := range map[string]string{
		".password=\ufeffann:" + hash + "\r\nbob:" + hash + "\r\n": "<nil>",
		".password=ann:secret":                          "each $ as $$",
		".pasword=x|.passwd=secret":                     "unknown option",
		".password=ann:$apr1$secret":                    "with bcrypt",
		".password=ann:" + hash + ",ann:" + hash:        "given twice",
		".password=ann:$2y$13" + hash[6:]:               "cost 13, want 4 to 12",
		".password=":                                    "or off",
		".allow= ":                                      "or off",
		".allow=office":                                 "networks like",
		".identity-headers=Remote-User":                 "name the login proxy",
		".identity-headers=x_forwarded_for":             "X-Forwarded-For is set by the node",
		".identity-headers=a:b":                         "names of headers",
		".redirect=https://b.test:8443/new/":            "<nil>",
		".redirect=ftp://b.test":                        "want [https://]HOST",
		".redirect=b.test/?x":                           "want [https://]HOST",
		".redirect=*.b.test":                            "want [https://]HOST",
		".redirect=A.test/new":                          "leads back",
		".redirect=b.test|.0=b.test|.0.redirect=a.test": "leads back",
		".redirect=b.test|.0=b.test|.0.redirect=off":    "<nil>",
	} {
		_, err := Parse(labelsOf("=a.test|" + text))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "secret") || strings.Contains(got, "xxx") {
			t.Errorf("%q: got %s, want %s and no password", text, got, want)
		}
	}
}

func TestGuards(t *testing.T) {
	password, off := Gate{Users: map[string]string{"ann": hash}}, Gate{PasswordOff: true}
	routes := []*Route{
		{Path: "/admin/public", Gate: off}, {Path: "/admin/other"}, {Path: "/admin/root", Gate: password},
		{Path: "/admin", Gate: off}, {Path: "/admin", Gate: password}, {Path: "/a/b", Gate: password}, {Path: "/"},
	}
	for want, paths := range map[string][]string{
		"": {"", "/", "/admins", "/x/admin", "/admin/public", "/admin/public/x;y", "/a/x/b", "//x", "/100%", "/a...b"},
		"/admin": {
			"/admin", "/admin/", "/admin/other", "//admin", "/%61dmin", "/%2561dmin", "/admin;x", `/\admin`, `/admin\x`, "/ADMIN", "/admın", "/admin.json", "/admin.",
			"/admin ", "/admin\x00x", "/admin#x", "/admin?x", "/;x/admin", "/;x/y/admin", "//host/admin", "/admin/PUBLIC", "/admin//public", "/admin/public.json",
		},
		"/admin/root":        {"/admin/root/x"},
		"/admin/root /admin": {"/admin/ROOT"},
		"/a/b":               {"/a//b", "/a;x/y/b", `/a\b`},
		"unclear":            {"/x/%2e%2e/admin", "/admin/public/.. /x", "/%2525252561dmin"},
	} {
		for _, path := range paths {
			g := GuardsOf(path, routes)
			var got []string
			for _, r := range g.Password {
				got = append(got, r.Path)
			}
			if g.Unclear {
				got = []string{"unclear"}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%q: got %q, want %q", path, got, want)
			}
		}
	}
}

func TestMaintenanceCoversPaths(t *testing.T) {
	tests := []struct {
		name           string
		host, wildcard string // routes as PATH=VALUE, the longest first
		path, want     string
	}{
		{name: "its own", host: "/api=on /=", path: "/api/x", want: "a.test/api"},
		{name: "a path below", host: "/api/v1= /api= /=on", path: "/api/v1", want: "a.test"},
		{name: "nothing above", host: "/api=on /=", path: "/"},
		{name: "nothing beside", host: "/apix= /api=on /=", path: "/apix"},
		{name: "off", host: "/hooks=off /=on", path: "/hooks"},
		{name: "below off", host: "/hooks/a= /hooks=off /=on", path: "/hooks/a"},
		{name: "on below off", host: "/hooks/a=on /hooks=off /=on", path: "/hooks/a", want: "a.test/hooks/a"},
		{name: "a twin that gets no requests", host: "/api= /= /=on", path: "/api"},
		{name: "a wildcard that serves the host", host: "/api=", wildcard: "/=on", path: "/api", want: "*.test"},
		{name: "a wildcard beside the host", host: "/api= /=", wildcard: "/=on", path: "/api"},
	}
	routesOf := func(host, text string) (routes []*Route) {
		for field := range strings.FieldsSeq(text) {
			path, value, _ := strings.Cut(field, "=")
			routes = append(routes, &Route{Host: host, Path: path, Maintenance: value == "on", MaintenanceOff: value == "off"})
		}
		return routes
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var got string
			if closed := GuardsOf(test.path, routesOf("a.test", test.host), routesOf("*.test", test.wildcard)).Maintenance; closed != nil {
				got = closed.String()
			}

			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
