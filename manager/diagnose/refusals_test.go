package diagnose

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/route"
)

func TestAdviceAgreesWithVisitors(t *testing.T) {
	const twoRoutes = "a.test:8080/api,b.test:8080"
	type statuses = map[int]uint64
	served := health.Traffic{Requests: 20, Succeeded: 20}
	notFound, badRequest := outcome{status: 404}, outcome{status: 400}
	toHTTPS := outcome{last: &url.URL{Scheme: "https"}}

	tests := []struct {
		name   string
		routes string
		probe  outcome
		seen   health.Traffic
		want   string // "none", "no hint", or a part of the hint
	}{
		{"no visitors lately", "", notFound, health.Traffic{}, "no hint"},
		{"visitors get 404 too", "", notFound, health.Traffic{Requests: 20, Errors: 1, Statuses: statuses{404: 19, 502: 1}}, "no hint"},
		{"visitors succeed", "", notFound, served, "none"},
		{"visitors succeed beside a scanner", "", notFound, health.Traffic{Requests: 20, Succeeded: 18, Statuses: statuses{404: 2}}, "none"},
		{"half of them succeed", "", notFound, health.Traffic{Requests: 20, Succeeded: 10, Statuses: statuses{404: 10}}, "no hint"},
		{"the handlers fail", "", notFound, health.Traffic{Requests: 20, Errors: 20}, "none"},
		{"visitors of one of two routes succeed", twoRoutes, notFound, served, "no hint"},
		{"a host without visitors", "", badRequest, health.Traffic{}, "allowed hosts"},
		{"a host that is allowed", "", badRequest, served, "none"},
		{"another host is allowed", twoRoutes, badRequest, served, "allowed hosts"},
		{"visitors loop behind a proxy", "", toHTTPS, health.Traffic{Requests: 20}, "X-Forwarded-Proto"},
		{"visitors succeed behind a proxy", "", toHTTPS, served, "none"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld()
			w.web.Spec.Labels = map[string]string{"skein.routes": cmp.Or(test.routes, "a.test:8080/api")}
			w.paths[endpoint.ListApps.Path] = []health.App{{Services: []health.Service{{ID: "web", Traffic: test.seen}}}}
			s := newCluster(t.Context(), w.get).service(w.web, w.tasks)
			r := route.OfSpec(&s.Spec)[0]
			set(&r, `{"TrustedProxies":["192.0.2.0/24"]}`)

			got := "none"
			if found := s.judgeProbes(r, []outcome{test.probe}); len(found) > 0 {
				got = cmp.Or(found[0].Fix.Note, "no hint")
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestStripPathIsOnlyForARouteThatHasNeverWorked(t *testing.T) {
	created := time.Now().Add(-time.Hour)
	counted := func(statuses ...int) *route.Traffic {
		traffic := &route.Traffic{Since: created.Add(-time.Hour), Complete: true}
		for _, status := range statuses {
			traffic.Total.Observe(status, time.Millisecond, false)
		}
		return traffic
	}

	tests := []struct {
		name      string
		traffic   *route.Traffic
		isAdvised bool
	}{
		{name: "it has had no visitors", traffic: counted(), isAdvised: true},
		{name: "its visitors have got 404, or no task", traffic: counted(404, 404, 502), isAdvised: true},
		{name: "a success before the last release", traffic: counted(200, 404, 404)},
		{name: "a handler has failed before the last release", traffic: counted(500, 404)},
		{name: "the leader is younger than the service", traffic: &route.Traffic{Since: created.Add(time.Minute), Complete: true}},
		{name: "a node has not reported", traffic: &route.Traffic{Since: created.Add(-time.Hour)}},
		{name: "no counts"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld()
			w.web.CreatedAt = created
			w.web.Spec.Labels = map[string]string{"skein.routes": "a.test:8080/api"}
			w.paths["/skein/routes"] = []route.Status{{ServiceID: "web", Traffic: test.traffic}}
			s := newCluster(t.Context(), w.get).service(w.web, w.tasks)

			found := s.judgeProbes(route.OfSpec(&s.Spec)[0], []outcome{{status: 404}})

			if len(found) != 1 || strings.Contains(found[0].Fix.Note, "strip-path") != test.isAdvised {
				t.Errorf("got %+v, want one finding, with the advice: %v", found, test.isAdvised)
			}
		})
	}
}

func TestTestRequestsAreNotQuoted(t *testing.T) {
	const (
		fastify = `{"level":30,"msg":"Route GET:/api not found"}`
		nginx   = `[error] 7#7: *1 open() "/srv/api" failed (2: No such file or directory), client: 10.0.0.2`
		cause   = "error: password authentication failed"
		missing = "error: template not found"
	)
	tests := []struct {
		name      string
		condition health.Code
		first     string // The line of the test requests follows it.
		last      string
		want      string // the last line that is quoted
	}{
		{"a healthy API", "", "ready", fastify, ""},
		{"a healthy app of Express", "", "ready", "Error: Not Found", ""},
		{"a failing app of Koa", health.Requests, cause, "NotFoundError: Not Found", cause},
		{"a failing API", health.Requests, cause, fastify, cause},
		{"a failing site", health.Requests, cause, nginx, cause},
		{"an error about something missing", health.Requests, missing, fastify, missing},
		{"an API that refuses its visitors", health.Refuses, "ready", fastify, fastify},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			log := []string{test.first, test.last, test.last, test.last}
			state := health.Service{ID: "web"}
			if test.condition != "" {
				state.Reasons = []health.Reason{{Code: test.condition}}
			}

			w := newWorld()
			w.tasks[0].Spec.ContainerSpec.TTY = true // Its log is plain text.
			w.paths[checkup.Path+"/id-a/task"] = "{}"
			w.paths["/tasks/t0/logs"] = fmt.Sprintln(strings.Join(log, "\n"))
			w.paths[endpoint.ListApps.Path] = []health.App{{Services: []health.Service{state}}}

			answer, err := Why(t.Context(), w.get, nil, "web")
			if err != nil {
				t.Fatal(err)
			}
			var quoted []string
			for _, f := range answer.Findings {
				quoted = append(quoted, f.Logs...)
			}

			if got := strings.Join(quoted, "\n"); got != test.want {
				t.Errorf("why quotes %q, want %q", got, test.want)
			}
			if got := TellingLine(log, state); got != test.want {
				t.Errorf("an alert quotes %q, want %q", got, test.want)
			}
		})
	}
}

func TestNotFoundExplainsACrash(t *testing.T) {
	const cause = "sh: 1: gunicorn: not found"
	crashes := health.Service{Reasons: []health.Reason{{Code: health.CrashLoop}}}

	if got := TellingLine([]string{cause, "bye"}, crashes); got != cause {
		t.Errorf("got %q, want %q", got, cause)
	}
}
