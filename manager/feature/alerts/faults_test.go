package alerts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/health"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/apps"
	"skein/manager/store"
	"skein/runtime/reason"
)

var (
	users     = clients{every: 2, status: 200, front: true}
	apiUsers  = clients{every: 2, status: 200}
	scanner   = clients{every: 1, status: 404}
	frontPage = diagnose.TestAnswer{Status: 200}
	well      = behaviour{clients: []clients{users}, test: frontPage}
)

// answering is a site that gives everybody one status.
func answering(status int, log string) behaviour {
	return behaviour{clients: []clients{{every: 2, status: status, front: true}}, test: diagnose.TestAnswer{Status: status}, log: log}
}

// crashing is a site whose requests fail because the tasks of a service do.
func crashing(service string, why reason.Reason, log string) behaviour {
	b := answering(503, log)
	b.failures = map[string]reason.Reason{service: why}
	return b
}

func kindsAndStates(list []alert.Alert) string {
	var words []string
	for _, a := range list {
		words = append(words, a.State+" "+a.Kind)
	}
	return strings.Join(words, ", ")
}

// Each fault is a condition in all views for as long as it lasts, and gives one alert, also across a change of leader.
// test/apps has the first fifteen with real programs.
func TestFaults(t *testing.T) {
	exited := reason.Reason{Code: reason.Exited}
	leaving := []clients{{every: 2, status: route.ClientGone, took: 40 * time.Second}}
	for _, c := range []struct {
		name string
		code health.Code
		says string
		behaviour
	}{
		{"ALLOWED_HOSTS", health.Refuses, "HTTP_HOST", answering(400, "Invalid HTTP_HOST header: 'shop.test'.")},
		{"redirect loop", health.RedirectLoop, "loop", behaviour{clients: []clients{{every: 1, status: 301}}, test: diagnose.TestAnswer{Status: 301, Loops: true}}},
		{"wrong root", health.Refuses, "/srv/index.html", answering(404, `[error] "/srv/index.html" is not found (2: No such file or directory), client: 10.0.0.2`)},
		{"worker lacks a network", health.NoNetwork, "shop_db", behaviour{clients: well.clients, lookups: []string{"wpad", "db"}}},
		{"uploads belong to root", health.Requests, "/uploads", behaviour{clients: []clients{{every: 2, status: 200, failRate: 0.12}}, log: "PermissionError: /uploads\nNot Found: /.env"}},
		{"table lock", health.Hangs, "hang", behaviour{clients: leaving}},
		{"migration forgotten", health.Requests, "orders", answering(500, "django.db.utils.ProgrammingError: relation \"orders\" does not exist\nLINE 1: SELECT")},
		{"wrong password", health.Requests, "authentication", answering(500, "OperationalError: authentication with "+dbPassword+" failed \x1b[2J")},
		{"connections used up", health.Requests, "too many clients", answering(500, "FATAL: sorry, too many clients already")},
		{"Redis is full", health.Requests, "maxmemory", answering(500, "redis.exceptions.ResponseError: OOM command not allowed when used memory > 'maxmemory'")},
		{"variable missing", health.CrashLoop, "SECRET_KEY", crashing("shop_web", exited, "KeyError: 'SECRET_KEY'\n[ERROR] Worker failed to boot.")},
		{"database at localhost", health.Requests, "localhost", answering(500, "OperationalError: postgres://app:"+dbPassword+"@localhost: Connection refused")},
		{"listens on 127.0.0.1", health.Requests, "127.0.0.1", crashing("shop_web", reason.Reason{Code: reason.RouteUnreachable}, "")},
		{"workers killed", health.Memory, "memory", behaviour{clients: []clients{{every: 2, status: 200, failRate: 0.3}}, killed: true}},
		{"CRLF", health.CrashLoop, "CRLF", crashing("shop_web", reason.CommandNotFound.About(`/bin/sh\r`), "")},
		{"dead metric", health.NoMetric, "refused", behaviour{clients: well.clients, metricErr: errors.New("connection refused")}},
		{"database crashes", health.CrashLoop, "shop_db", crashing("shop_db", exited, "")},
	} {
		for _, healthyMinutes := range []int{0, 6} {
			t.Run(fmt.Sprintf("%s after %d minutes", c.name, healthyMinutes), func(t *testing.T) {
				simulate(t, func(w *world) {
					s := newShop(w, 1)
					s.live(phase{well, healthyMinutes, w.isHealthy}, phase{c.behaviour, 4, nil}, phase{c.behaviour, 3, w.has(c.code)})
					listed := w.listed()
					if len(listed) != 1 || !strings.Contains(listed[0].Message, c.says) {
						w.t.Fatalf("alerts %+v, want one that says %q", listed, c.says)
					}
					if text := listed[0].Message; strings.Contains(text, dbPassword) || strings.Contains(text, "\x1b") {
						w.t.Errorf("the alert says %q", text)
					}
					s.live(phase{c.behaviour, 3, nil}, phase{well, 7, nil}, phase{well, 1, w.isHealthy})
					want := fmt.Sprintf("firing %s, resolved %[1]s", c.code.AlertKind())
					if got := kindsAndStates(w.sentTo("chat")); got != want {
						w.t.Errorf("sent: %s; want: %s", got, want)
					}
				})
			})
		}
	}
}

// A test request cannot show these faults. What gives them away is that good traffic has turned into them.
func TestSuddenFaults(t *testing.T) {
	for code, bad := range map[health.Code]clients{
		health.Refuses: {every: 2, status: 401},
		health.Hangs:   {every: 2, status: route.ClientGone, took: 10 * time.Second},
		health.Slow:    {every: 2, status: 200, took: 10 * time.Second},
	} {
		simulate(t, func(w *world) {
			broken := behaviour{clients: []clients{bad}, test: frontPage}
			newShop(w, 1).live(phase{well, 6, nil}, phase{broken, 2, nil}, phase{broken, 15, w.has(code)}, phase{well, 3, nil}, phase{well, 1, w.isHealthy})
		})
	}
}

func TestHealthyAppsGiveNoFinding(t *testing.T) {
	answeredPolls := clients{every: 1, status: 200, took: 25 * time.Second}
	abandonedPolls := clients{every: 1, status: route.ClientGone, took: 30 * time.Second}
	strangers := clients{every: 1, status: 401, front: true}
	for name, c := range map[string]struct {
		day, night []clients
		front      int
	}{
		"scanners at night":         {[]clients{users}, []clients{scanner}, 200},
		"a flood of scanners":       {[]clients{apiUsers}, append(slices.Repeat([]clients{scanner}, 50), apiUsers), 404},
		"an API with no front page": {[]clients{apiUsers, scanner}, []clients{scanner, {every: 10, status: 404, front: true}}, 404},
		"long polls":                {[]clients{users, answeredPolls}, []clients{answeredPolls}, 200},
		"polls that clients end":    {[]clients{users, abandonedPolls}, []clients{abandonedPolls}, 200},
		"always wants a login":      {[]clients{strangers}, []clients{strangers}, 401},
		"users log out":             {[]clients{users, strangers}, []clients{strangers}, 401},
		"a link shortener":          {[]clients{{every: 1, status: 302}}, nil, 302},
		"a rare error":              {[]clients{{every: 2, status: 200, failRate: 0.005}}, nil, 200},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				during := func(traffic []clients, minutes int) phase {
					return phase{behaviour{clients: traffic, test: diagnose.TestAnswer{Status: c.front}, lookups: []string{"wpad"}}, minutes, w.isHealthy}
				}
				newShop(w, 1).live(during(c.night, 5), during(c.day, 10), during(c.night, 15))
				if sent := w.sentTo("chat"); len(sent) > 0 {
					w.t.Errorf("sent %+v", sent)
				}
			})
		})
	}
}

func TestRequestsBeyondALimitDegradeWithoutAnAlert(t *testing.T) {
	simulate(t, func(w *world) {
		tooLarge := behaviour{clients: []clients{users, {every: 4, status: 413}}}
		newShop(w, 1).live(phase{tooLarge, 1, nil}, phase{tooLarge, 4, w.has(health.Refuses)})
		if sent := w.sentTo("chat"); len(sent) > 0 {
			w.t.Errorf("sent %+v", sent)
		}
	})
}

func TestALowRateOfErrorsDoesNotFlap(t *testing.T) {
	for seed := range uint64(10) {
		simulate(t, func(w *world) {
			failing := behaviour{clients: []clients{{every: 2, status: 200, failRate: 0.12}}}
			newShop(w, seed).live(phase{failing, 5, nil}, phase{failing, 15, w.has(health.Requests)})
		})
	}
}

func TestAHealthySiteIsLeftAlone(t *testing.T) {
	simulate(t, func(w *world) {
		s := newShop(w, 1)
		s.live(phase{well, 10, w.isHealthy})
		if s.asked != 0 {
			w.t.Errorf("%d test requests and reads of logs", s.asked)
		}
	})
}

func TestEachReceiverHearsOfACauseOnce(t *testing.T) {
	simulate(t, func(w *world) {
		cases := map[string]struct {
			alert.Receiver
			want string
		}{
			"all":      {alert.Receiver{}, "firing disk, firing crash-loop"},
			"pager":    {alert.Receiver{Kinds: []string{alert.ServiceDown}}, "firing service-down"},
			"team":     {alert.Receiver{Stacks: []string{"blog", "shop"}}, "firing crash-loop"},
			"stacks":   {alert.Receiver{Stacks: []string{"*"}}, "firing crash-loop"},
			"previews": {alert.Receiver{Stacks: []string{"shop--*"}}, ""},
		}
		for name, c := range cases {
			c.URL = "https://" + name + ".test"
			w.commit(receivers.Put(name, c.Receiver))
		}
		w.diskPercent.Store(99)
		newShop(w, 1).live(phase{well, 1, w.has(health.Disk)}, phase{crashing("shop_web", reason.Reason{Code: reason.Exited}, ""), 5, nil})
		for name, c := range cases {
			if got := kindsAndStates(w.sentTo(name)); got != c.want {
				w.t.Errorf("%s got %q, want %q", name, got, c.want)
			}
		}
	})
}

func TestAnEarlierAlertHidesNoNews(t *testing.T) {
	killed := behaviour{clients: well.clients, killed: true}
	killedAndDown := answering(500, "")
	killedAndDown.killed = true
	for want, phases := range map[string][]phase{
		"firing memory, firing requests":                  {{killed, 1, nil}, {killedAndDown, 4, nil}},
		"firing memory, resolved memory, firing requests": {{answering(500, ""), 1, nil}, {killedAndDown, 3, nil}, {answering(500, ""), 4, nil}},
	} {
		simulate(t, func(w *world) {
			newShop(w, 1).live(phases...)
			if got := kindsAndStates(w.sentTo("chat")); got != want {
				w.t.Errorf("sent %q, want %q", got, want)
			}
		})
	}
}

func TestAnEndingAlertKeepsItsLatestText(t *testing.T) {
	simulate(t, func(w *world) {
		failing := func(text string) behaviour { return behaviour{metricErr: errors.New(text)} }
		isLatest := func() {
			for _, a := range slices.Concat(w.listed(), w.sentTo("chat")[1:]) {
				if !strings.Contains(a.Message, "second cause") {
					w.t.Errorf("%s: %s", a.State, a.Message)
				}
			}
		}
		newShop(w, 1).live(phase{failing("first cause"), 3, nil}, phase{failing("second cause"), 1, nil}, phase{well, 2, isLatest})
		if sent := w.sentTo("chat"); len(sent) != 2 {
			w.t.Errorf("sent %+v", sent)
		}
	})
}

func TestSecretsAreHiddenInTheLogLine(t *testing.T) {
	simulate(t, func(w *world) {
		s := newShop(w, 1)
		secret := &api.DependencyRecord{Id: "key", Kind: store.KindSecret, Name: "key", SpecJson: []byte(`{"Name":"key"}`), Data: []byte("sesame\n")}
		w.commit(&api.Change{Kind: &api.Change_PutDependency{PutDependency: secret}})
		w.putService("vault", `{"Name":"vault","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Secrets":[{"SecretID":"key","SecretName":"key"}]}}}`)
		s.live(phase{behaviour{failures: map[string]reason.Reason{"vault": {Code: reason.Exited}}, log: "sesame does not open it"}, 2, nil})
		if sent := fmt.Sprint(w.sentTo("chat")); strings.Contains(sent, "sesame") || !strings.Contains(sent, "does not open it") {
			w.t.Error(sent)
		}
	})
}

func TestTasksOnAnUnfitNode(t *testing.T) {
	const agent = `{"Name":"agent","Mode":{"Global":{}},"TaskTemplate":{"ContainerSpec":{"Image":"agent:%d"}}}`
	simulate(t, func(w *world) {
		w.putService("agent", fmt.Sprintf(agent, 1))
		w.putService("db", `{"Name":"db","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}]}}}`)
		w.term(time.Minute)
		w.isHealthy()
		hung := &api.NodeStatus{NodeId: "n", State: "ready", Conditions: api.Conditions{{Kind: api.NodeCondition_DISK_STALLED}}}
		w.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: hung}})
		w.putService("agent", fmt.Sprintf(agent, 2))
		w.term(2*time.Minute, "firing node-unfit")
		var got []string
		for _, c := range w.agreed() {
			got = append(got, c.Object+" "+string(c.Code))
		}
		if want := []string{"n node-unfit", "agent outdated", "db bad-disk"}; !slices.Equal(got, want) {
			w.t.Errorf("conditions %q, want %q", got, want)
		}
	})
}

func TestStuckMemberSet(t *testing.T) {
	const member = `{"Name":%q,"Labels":{"skein.member-of":"etcd"},"Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"etcd:%d"}}}`
	simulate(t, func(w *world) {
		w.putService("first", fmt.Sprintf(member, "first", 1))
		w.term(time.Minute)
		w.putService("second", fmt.Sprintf(member, "second", 1)) // It finds no node of its own.
		w.term(2*time.Minute, "firing service-down")
		w.putService("first", fmt.Sprintf(member, "first", 2))
		w.term(2 * time.Minute)
		w.has(health.MemberWaits)()
	})
}

// No view has a list of its own, so a code that is added later is covered too.
func TestEveryCodeReachesDoctorAndEveryKindHasACode(t *testing.T) {
	simulate(t, func(w *world) {
		unused := alert.Kinds()
		for _, code := range health.Codes() {
			c := health.Condition{Reason: health.Reason{Code: code, State: health.Degraded, Alert: code.AlertKind()}, ObjectType: "node", Object: "n"}
			report := apps.Report{Conditions: []health.Condition{c}}
			examined, err := diagnose.Doctor(w.t.Context(), w.apiWith(report), true, false)
			w.compare("doctor", examined.Findings, err, report.Conditions)
			for _, a := range findingsOf(report, time.Now()).raised {
				unused = slices.DeleteFunc(unused, func(kind string) bool { return kind == a.Kind })
			}
		}
		if len(unused) > 0 {
			w.t.Errorf("no condition raises %q", unused)
		}
	})
}
