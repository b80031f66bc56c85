package proxy

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

// twoVersions makes revision 1 of "web" a former version.
func (r *rig) twoVersions() {
	record := proto.CloneOf(r.mesh.Services.Get("web"))
	record.RoutesJson = append([]byte(`{"FormerVersions":{"1":1},`), record.RoutesJson[1:]...)
	r.mesh.Services = r.mesh.Services.With("web", record)
	r.apply()
}

// lastPageIn sets the time of the last page of a draining task. One in the future keeps the window open on a slow machine.
func (r *rig) lastPageIn(d time.Duration) {
	r.table.Load().services["web"].lastDrainingPage.at.Store(new(time.Now().Add(d)))
}

func TestMissingAssetIsAskedOfTheOtherVersion(t *testing.T) {
	hidden := &route.Split{Revisions: []uint64{1}}
	drain := func(r *rig) {
		r.state("other", stateDraining)
		r.lastPageIn(time.Hour)
	}
	for _, tc := range []struct {
		name, method, path, body, agent string

		split      *route.Split
		oneVersion bool
		then       func(*rig)
		other      http.HandlerFunc
		asked      int32
		served     bool
	}{
		{name: "a script", asked: 1, served: true},
		{name: "HEAD with a query", method: "HEAD", path: "/a.CSS?v=1", asked: 1, served: true},
		{name: "a page", path: "/orders?file=a.js"},
		{name: "DELETE", method: "DELETE"},
		{name: "a body", body: "text"},
		{name: "a test request", agent: checkup.ProbeAgent},
		{name: "only scaled", oneVersion: true},
		{name: "recalled", split: &route.Split{Revisions: []uint64{1}, Recall: true}, asked: 1, served: true},
		{name: "blue/green after the switch", split: &route.Split{Revisions: []uint64{2}, Percent: 100}, asked: 1, served: true},
		{name: "never public", split: hidden},
		{name: "never public and aborted", split: hidden, then: func(r *rig) {
			drain(r)
			r.service("web", "a.test sticky=on", nil)
			r.twoVersions()
		}},
		{name: "stands by", then: drain, asked: 1, served: true},
		{name: "stands by beside stopped tasks", asked: 1, served: true, then: func(r *rig) {
			for _, id := range []string{"a", "b", "c"} {
				r.closedTask("web", id)
				r.state(id, stateDraining)
			}
			drain(r)
		}},
		{name: "stands by beside tasks that reset connections as they stop", asked: 1, served: true, then: func(r *rig) {
			for _, id := range []string{"a", "b", "c"} {
				r.task("web", id, 1, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
				r.state(id, stateDraining)
			}
			drain(r)
		}},
		{name: "no task is ready", asked: 1, served: true, then: func(r *rig) {
			r.state("first", "starting")
			drain(r)
		}},
		{name: "left rotation long ago", then: func(r *rig) {
			drain(r)
			r.lastPageIn(-assetWindow)
		}},
		{name: "missing in both", other: http.NotFound, asked: 1},
		{name: "the other has only its index.html", other: serveFile("index.html", "other"), asked: 1},
		{name: "the other fails", other: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }, asked: 1},
		{name: "the other breaks off", other: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, asked: 1},
		{name: "the other hangs", other: func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() }, asked: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "a.test sticky=on", tc.split)
			if !tc.oneVersion {
				r.twoVersions()
			}
			var asked atomic.Int32
			r.task("web", "first", 2, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "first", http.StatusNotFound) })
			r.task("web", "other", 1, func(w http.ResponseWriter, req *http.Request) {
				asked.Add(1)
				if tc.other != nil {
					tc.other(w, req)
				}
			})
			if tc.then != nil {
				tc.then(r)
			}

			req, err := http.NewRequest(tc.method, "http://a.test"+cmp.Or(tc.path, "/app.js"), strings.NewReader(tc.body))
			r.must(err)
			req.Header.Set("User-Agent", tc.agent)
			req.AddCookie(&http.Cookie{Name: cookiePrefix + "web", Value: newBackend(backendKey{task: "first"}, nil, &task{}).cookie})
			resp, err := r.client.Do(req)
			r.must(err)
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			r.must(err)

			gotFirst404 := resp.StatusCode == http.StatusNotFound && string(body) == "first\n"
			if tc.served && resp.StatusCode != http.StatusOK || !tc.served && !gotFirst404 {
				t.Errorf("got %d %q, want the file: %v", resp.StatusCode, body, tc.served)
			}
			if asked.Load() != tc.asked {
				t.Errorf("the other version got %d requests, want %d", asked.Load(), tc.asked)
			}
			if report, _ := r.traffic("web").take(); tc.asked > 0 && len(report.Revisions)+len(resp.Cookies()) > 0 {
				t.Errorf("counted %v and set %v, want neither", report.Revisions, resp.Cookies())
			}
		})
	}
}

// serveFile responds to every path with one file, whose name gives its type. Its first five bytes are its ETag.
func serveFile(name, content string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Etag", `"`+content[:5]+`"`)
		http.ServeContent(w, req, name, time.Time{}, strings.NewReader(content))
	}
}

func TestHTMLInPlaceOfAnAsset(t *testing.T) {
	page := strings.Repeat("first page ", 20_000) // more than any buffer of the proxy
	script := serveFile("app.js", "other script")
	otherPage := serveFile("index.html", "other page")
	cached := http.Header{"If-None-Match": {`"other"`}}
	ranged := http.Header{"Range": {"bytes=0-4"}}

	for _, tc := range []struct {
		name, method, path string

		header     http.Header
		oneVersion bool
		other      http.HandlerFunc
		from, body string
	}{
		{name: "a script", other: script, from: "other", body: "other script"},
		{name: "HEAD", method: "HEAD", other: script, from: "other"},
		{name: "a range", header: ranged, other: script, from: "other", body: "other"},
		{name: "a cached script", header: cached, other: script, from: "other", body: "other script"},
		{name: "a real page", other: otherPage, from: "first", body: page},
		{name: "a cached real page", header: cached, other: otherPage, from: "first", body: page},
		{name: "a range of a real page", header: ranged, other: otherPage, from: "first", body: "first"},
		{name: "a real page of one version", other: http.NotFound, from: "first", body: page},
		{name: "the path of no asset", path: "/orders", other: script, from: "first", body: page},
		{name: "only scaled", oneVersion: true, other: script, from: "first", body: page},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "a.test sticky=on", nil)
			if !tc.oneVersion {
				r.twoVersions()
			}
			r.task("web", "first", 2, serveFile("index.html", page))
			r.task("web", "other", 1, tc.other)
			r.state("other", stateDraining)
			r.lastPageIn(time.Hour)

			req, err := http.NewRequest(tc.method, "http://a.test"+cmp.Or(tc.path, "/chart.js"), nil)
			r.must(err)
			maps.Copy(req.Header, tc.header)
			resp, err := r.client.Do(req)
			r.must(err)
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			r.must(err)

			r.want(resp.Header.Get("Etag"), tc.from)
			if string(body) != tc.body {
				t.Errorf("got %d with %d bytes %.20q, want %d bytes %.20q", resp.StatusCode, len(body), body, len(tc.body), tc.body)
			}
			if hasCookie := len(resp.Cookies()) > 0; hasCookie != (tc.from == "first") {
				t.Errorf("got the cookies %v, want one only with the first response", resp.Cookies())
			}

			report, _ := r.traffic("web").take()
			if first := report.Revisions[2]; len(report.Revisions) != 1 || first.Requests != 1 || first.Errors != 0 {
				t.Errorf("counted %+v, want one success of the first task", report.Revisions)
			}
		})
	}
}

func TestOnlyPagesExtendTheTimeForAssets(t *testing.T) {
	r := newRig(t)
	r.service("web", "a.test", nil)
	r.twoVersions()
	arrived, respond := make(chan struct{}), make(chan struct{})
	r.task("web", "old", 1, func(_ http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/" {
			close(arrived)
			<-respond
		}
	})
	lastPage := r.table.Load().services["web"].lastDrainingPage
	page := r.post("http://a.test/")
	<-arrived

	r.task("web", "new", 2, http.NotFound)
	r.state("old", stateDraining)
	left := lastPage.at.Load()
	if left == nil {
		t.Error("leaving rotation has not started the time")
	}

	r.want(r.ask("http://a.test/app.js", nil), "200")
	r.await("the end of the retry", func() bool { return r.traffic("web").inFlight.Load() == 1 })
	if lastPage.at.Load() != left {
		t.Error("a retry has extended the time")
	}

	close(respond)
	r.want(<-page, "200")
	r.await("the page extends the time", func() bool { return lastPage.at.Load() != left })
}
