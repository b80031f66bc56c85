package diagnose

import (
	"cmp"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
	"skein/runtime/reason"
)

// Each cause stands beside a case that looks like it.
func TestCausesOfFailingRequests(t *testing.T) {
	const (
		proxied = `"Env":["API=http://api:80/","HTTP_PROXY=http://proxy.test"`
		secret  = `"Secrets":[{"SecretName":"key"}]`
		tmpfs   = `"Mounts":[{"Type":"tmpfs","Target":"/t"}]`
		open    = `"UID":5,"Mounts":[{"Target":"/t","Mode":2147484159}]`
		itself  = `"Backlog":1,"Awaited":["127.0.0.1:8080"]`
	)
	for name, c := range map[string]struct{ spec, state, evidence, statuses, log, want string }{
		"proxy":               {spec: proxied + "]", log: "Error: status 503", want: "problem proxy $"},
		"proxy, maybe unused": {spec: proxied + "]", want: "advice proxy $"},
		"no_proxy":            {spec: proxied + `,"no_proxy=db,api"]`, log: "Error: status 503"},
		"proxy to outside":    {spec: `"Env":["API=http://b.test/","http_proxy=http://proxy.test"]`, log: "Error: status 503"},
		"own backend":         {spec: `"Env":["TO=http://web:8080"]`, statuses: `"431":9`, want: "problem calls-itself $"},
		"own address":         {spec: `"Env":["TO=http://web:8080"]`},
		"large cookies":       {spec: `"Env":["TO=http://localhost:9000"]`, statuses: `"431":9`},
		"waits for itself":    {evidence: itself, want: "problem calls-itself $"},
		"health check waits":  {state: `"Health":{}`, evidence: itself, want: "problem backlog $"},
		"host":                {log: "Blocked hosts: a.test", want: "problem host $"},
		"another host":        {log: "Invalid HTTP_HOST header: '10.0.0.2'"},
		"line break":          {spec: secret, log: "Access denied for user 'ann\n'@'h'", want: "problem line-break $"},
		"escaped line break":  {spec: secret, log: `Invalid header value b'Bearer x\n'`, want: "problem line-break $"},
		"quotes on two lines": {spec: secret, log: "error in \"a\"\n\"b\" is next"},
		"log in JSON":         {spec: secret, log: `{"level": "error", "msg": "it broke\n", "n": 1}`},
		"local ports":         {log: "connect EADDRNOTAVAIL 10.0.0.2:80", want: "problem local-ports $"},
		"no IPv6":             {log: "dial tcp [::1]:80: cannot assign requested address"},
		"closed connection":   {log: "MySQL server has gone away", want: "problem closed-connection $"},
		"client has left":     {log: "client closed connection"},
		"noexec":              {spec: tmpfs, evidence: open, log: "/t/a.so: failed to map segment", want: "problem mount-noexec $"},
		"exec":                {spec: `"Labels":{"skein.run":"--tmpfs /t:exec"}`, evidence: open, log: "/t/a: Permission denied"},
		"mode of a tmpfs":     {spec: tmpfs, evidence: `"UID":5,"Mounts":[{"Target":"/t","Mode":2147484141}]`, log: "/t/a: Permission denied", want: "problem mount-permission $"},
		"unmounted":           {log: "open /media/a: no such file", want: "problem mount-missing $"},
		"another file":        {log: "open /etc/a: no such file"},
		"read-only, no log":   {spec: `"Mounts":[{"Type":"volume","Source":"v","Target":"/v","ReadOnly":true}]`, want: "advice mount-read-only $"},
	} {
		w, peer := newWorld(), &swarm.Service{}
		set(peer, `{"ID":"api","Spec":{"Name":"api","TaskTemplate":{"Networks":[{"Target":"n"}],"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"m","Target":"/media"}]}}}}`)
		set(&w.web.Spec, `{"Labels":{"skein.routes":"a.test:8080"},"TaskTemplate":{"Networks":[{"Target":"n"}],"ContainerSpec":{"TTY":true}}}`)
		set(w.tasks[0].Spec.ContainerSpec, "{"+c.spec+"}")
		w.paths["/services"], w.paths[checkup.Path+"/id-a/task"], w.paths["/tasks/t0/logs"] = []*swarm.Service{&w.web, peer}, "{"+c.evidence+"}", strings.Repeat(c.log+"\n", often)
		w.paths["/skein/apps"] = `[{"Services":[{"ID":"web","Reasons":[{"Code":"requests"},{"Code":"slow"}],"Traffic":{"Statuses":{` + c.statuses + `}}}]}]`
		w.paths["/containers//json"] = `{"State":{` + c.state + `}}`
		a, err := Why(t.Context(), w.get, nil, "web")
		causes := where(a.Findings, func(f Finding) bool { return !hasCheck([]Finding{f}, "requests", "slow", "status", "log") })
		if got := summary(causes[:min(1, len(causes))]); got != c.want || err != nil {
			t.Errorf("%s: %q, want %q: %v", name, got, c.want, err)
		}
	}
}

func TestHealthCheckCallsAnotherAddress(t *testing.T) {
	for socket, want := range map[string]string{"10.0.0.2:80": "health-address", "0.0.0.0:80": "", "10.0.0.2:81": ""} {
		w := newWorld()
		set(w.web.Spec.TaskTemplate.ContainerSpec, `{"Healthcheck":{"Test":["CMD","curl","localhost:80"]}}`)
		w.tasks[0].Status.State, w.tasks[0].Reason.Code = swarm.TaskStateFailed, reason.Unhealthy
		w.task(swarm.TaskStateStarting, "", time.Second)
		w.paths[checkup.Path+"/id-a"] = []string{socket}
		if got := w.first(t, nil, "web"); !strings.HasPrefix(got, "problem "+cmp.Or(want, "unhealthy")) {
			t.Errorf("%s: %q", socket, got)
		}
	}
}

func TestRedirectsAddThePrefix(t *testing.T) {
	for path, want := range map[string]string{
		strings.Repeat("/shop", maxRedirects+1): "problem redirect $ skein service update --route a.test/shop,strip-path web",
		"/shop/login":                           "problem redirect $",
	} {
		w := newWorld()
		s := newCluster(t.Context(), w.get).service(w.web, w.tasks)
		if got := summary(s.judgeProbes(route.Route{Host: "a.test", Path: "/shop"}, []outcome{{status: 302, redirects: maxRedirects, location: &url.URL{Path: path}}})); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
}
