package proxy

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"skein/manager/api"
	"skein/manager/api/route"
)

// echoing sets a service with one route, whose task answers with its name and the header. proxies are the cluster's.
func (r *rig) echoing(id, text, proxies string) {
	r.service(id, text, nil)
	var record route.Service
	r.must(json.Unmarshal(r.mesh.Services.Get(id).RoutesJson, &record))
	record.ClusterProxies, _ = route.ParseProxies(proxies)
	for i := range record.Routes {
		if sent := &record.Routes[i]; sent.Gated() && !sent.Maintenance { // as in a journal that 0.15.0 has written
			sent.Maintenance = true
			sent.ClosedOnOlderNodes = true
		}
	}
	b, _ := json.Marshal(record)
	r.mesh.Services = r.mesh.Services.With(id, &api.ServiceEndpoint{ServiceId: id, Name: id, RoutesJson: b})
	r.task(id, id, 1, func(w http.ResponseWriter, req *http.Request) {
		fmt.Fprintf(w, "task %s\n", id)
		_ = req.Header.Write(w)
	})
}

// get sends a target and lines of the header as they are.
func (r *rig) get(host, target string, lines ...string) string {
	return r.raw(fmt.Sprintf("GET %s HTTP/1.0\r\nHost: %s\r\n%s\r\n", target, host, strings.Join(append(lines, ""), "\r\n")))()
}

func (r *rig) wantNot(got string, parts ...string) {
	r.t.Helper()
	for _, part := range parts {
		if strings.Contains(got, part) {
			r.t.Errorf("got %q, want no %q in it", got, part)
		}
	}
}

func TestPassword(t *testing.T) {
	r := newRig(t)
	hash, err := bcrypt.GenerateFromPassword([]byte("sésame"), bcrypt.MinCost)
	r.must(err)
	as := func(login string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(login))
	}
	r.echoing("web", "shop.test", "")
	r.echoing("twin", "shop.test/admin", "")
	r.echoing("admin", "shop.test/admin password=ann:"+string(hash), "")
	r.echoing("below", "shop.test/admin/reports", "")
	r.echoing("hooks", "shop.test/admin/hooks password=off", "")
	r.echoing("safe", "safe.test https=always password=ann:"+string(hash), "")
	for _, target := range []string{"/admin", "/admin/reports", "//admin", "/%61dmin", "/admin;x", `/admin\x`, "/admin%2Fx", "/Admin", "/admin#x", "http://shop.test//admin"} {
		r.want(target+r.get("shop.test", target), " 401 ", `WWW-Authenticate: Basic realm="shop.test/admin"`)
	}
	r.want(r.get("shop.test", "/admin/hooks/%252e%252e/x"), " 400 ")
	r.want(r.get("shop.test", "/admin/hooks", as("app:own")), "task hooks", as("app:own"))
	r.want(r.get("shop.test", "/"), "task web")
	r.want(r.get("safe.test", "/"), " 308 ") // nobody is asked for a password in the clear
	got := r.get("shop.test", "/admin", as("ann:sésame"), "X-Forwarded-User: root")
	r.want(got, "task twin", "X-Forwarded-User: ann\r")
	r.wantNot(got, "Authorization", "root")
	r.want(r.get("shop.test", "/admin", as("bob:sésame")), " 401 ")

	r.echoing("admin", "shop.test/admin password=bob:"+string(hash), "")
	r.want(r.get("shop.test", "/admin", as("ann:sésame")), " 401 ")

	// All guesses are sent at once. One after the other, a busy machine may hash them so slowly that they stay within the rate limit.
	const guesses = 20

	responses := make(chan string, guesses)
	for i := range guesses {
		login := as(fmt.Sprintf("bob:guess-%d", i))
		read := r.raw("GET /admin HTTP/1.0\r\nHost: shop.test\r\n" + login + "\r\n\r\n")
		go func() { responses <- read() }()
	}

	var all strings.Builder
	for range guesses {
		all.WriteString(<-responses)
	}
	r.want(all.String(), " 429 ")
	r.wantNot(all.String(), "task")
}

func TestAllow(t *testing.T) {
	r := newRig(t)
	const office = "X-Forwarded-For: 192.0.2.7"
	r.echoing("all", "*.shop.test allow=192.0.2.0/24", "")
	r.echoing("credulous", "a.shop.test trusted-proxies=0.0.0.0/0", "")
	r.echoing("local", "b.shop.test allow=127.0.0.0/8", "")
	r.echoing("open", "c.shop.test allow=off", "")
	for host, want := range map[string]string{"x": " 403 ", "a": " 403 ", "b": "task local", "c": "task open"} {
		r.want(host+r.get(host+".shop.test", "/", office), want)
	}
	r.echoing("all", "*.shop.test allow=192.0.2.0/24", "127.0.0.1")
	r.want(r.get("x.shop.test", "/", office), "task all")
	r.want(r.get("x.shop.test", "/", office+", 203.0.113.1"), " 403 ")
}

func TestRedirect(t *testing.T) {
	r := newRig(t)
	r.echoing("www", "www.shop.test redirect=shop.test", "127.0.0.1")
	r.echoing("blog", "old.test/blog strip-path=on redirect=https://blog.test:8443", "")
	r.echoing("any", "*.shop.test redirect=app.shop.test/in/", "")
	for _, c := range [][3]string{
		{"www.shop.test", "/a%2Fb|c?q=%&r", "http://shop.test/a%2Fb|c?q=%&r"},
		{"www.shop.test", "//other.test", "http://shop.test//other.test"},
		{"www.shop.test", "http://www.shop.test?q", "http://shop.test/?q"},
		{"old.test", "/blog?q", "https://blog.test:8443/?q"},
		{"old.test", "/%62log%2F@other.test", "https://blog.test:8443/@other.test"},
		{"x.shop.test", "/a", "http://app.shop.test/in/a"},
	} {
		r.want(r.get(c[0], c[1]), " 308 ", "Location: "+c[2]+"\r")
	}
	r.want(r.get("www.shop.test", "/", "X-Forwarded-Proto: https"), "Location: https://shop.test/\r")
	r.want(r.get("app.shop.test", "/"), " 404 ")
}

func TestBehindProxies(t *testing.T) {
	r := newRig(t)
	r.echoing("web", "shop.test trusted-proxies=127.0.0.1,10.0.0.0/8", "")
	for sent, want := range map[string]string{
		"For: 203.0.113.9:4711":                    "For: 203.0.113.9",
		"For: [2001:db8::1]:4711, 10.0.0.1:80":     "For: 2001:db8::1",
		"For: [2001:db8::1]":                       "For: 2001:db8::1",
		"For: 192.0.2.1, unknown, ::ffff:10.0.0.1": "For: 10.0.0.1",
		"Proto: WSS":                               "Proto: https",
		"Proto: ws":                                "Proto: http",
		"Proto: HTTPS, http":                       "Proto: https",
		"Host: claimed.test, www.shop.test:8443":   "Host: www.shop.test:8443",
		"Host: a.test, b.test\r\nX-Forwarded-For: 192.0.2.1, 10.0.0.1": "Host: a.test",
		"Host: other.test/x": "Host: shop.test",
		"Port: 8443":         "Port: 8443",
	} {
		r.want(r.get("shop.test", "/", "X-Forwarded-"+sent), "X-Forwarded-"+want+"\r")
	}
	r.echoing("web", "shop.test trusted-proxies=127.0.0.1 https=always", "")
	r.want(r.get("shop.test", "/a", "X-Forwarded-Host: www.shop.test:8080"), "Location: https://www.shop.test/a\r")
}

func TestIdentityHeaders(t *testing.T) {
	r := newRig(t)
	const names = " identity-headers=x-forwarded-user,Remote-User,X-Team"
	sent := []string{
		"X-Forwarded-User: ann", "remote-user: ann", "X-Team: ann", "X-Forwarded-Host: ann.test", "Connection: X-Team",
		"X_Forwarded_User: eve", "Remote_User: eve", "x.team: eve", "X-Forwarded-Email: eve", "Remote-Groups: eve",
	}
	for _, c := range []struct {
		name, own, cluster, hops string
		passes                   bool
	}{
		{"the route's proxy", "127.0.0.1", "", "192.0.2.1", true},
		{"that behind the load balancer", "10.0.0.1", "127.0.0.1", "192.0.2.1, 10.0.0.1", true},
		{"the load balancer alone", "10.0.0.1", "127.0.0.1", "192.0.2.1", false},
		{"its client claims to be the proxy", "10.0.0.1", "127.0.0.1", "10.0.0.1, 192.0.2.1", false},
		{"a stranger", "10.0.0.1", "", "10.0.0.1", false},
	} {
		r.echoing("web", "shop.test trusted-proxies="+c.own+names, c.cluster)
		got := c.name + r.get("shop.test", "/", append(sent, "X-Forwarded-For: "+c.hops)...)
		if r.want(got, "task web"); c.passes {
			r.want(got, "X-Forwarded-User: ann\r", "Remote-User: ann\r", "X-Team: ann\r", "X-Forwarded-Host: ann.test\r")
		} else {
			r.wantNot(got, "ann")
		}
		r.wantNot(got, "eve")
	}
}
