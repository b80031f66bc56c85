package proxy

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

// setStreamGrace changes the record of the service "web".
func (r *rig) setStreamGrace(grace time.Duration) {
	r.editWebRecord(func(s *route.Service) { s.StreamGrace = grace })
}

// awaitEnd returns what else the proxy has sent.
func (o openedResponse) awaitEnd() string {
	rest, _ := io.ReadAll(o.rest)
	return string(rest)
}

func TestHeldRequestEndsTheOnlyReplicasResponses(t *testing.T) {
	for _, options := range []string{"", "max-concurrency=8 compress=true"} {
		t.Run(options, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test "+options, nil)
			r.setStreamGrace(time.Hour)
			r.task("web", "old", 1, streamingTask("old"))

			socket := r.openResponse("GET /", upgradeLines)
			events := r.openResponse("GET /?text/event-stream", eventsLine)
			download := r.openResponse("GET /?text/csv", "")
			payment := r.openResponse("POST /?text/event-stream", "")

			r.state("old", stateDraining)
			held := r.post("http://shop.test/")

			socket.awaitEnd()
			for _, cut := range []openedResponse{events, download} {
				if rest := cut.awaitEnd(); strings.HasSuffix(rest, "0\r\n\r\n") {
					t.Errorf("a response that was cut has a clean end: %q", rest)
				}
			}

			r.await("all but the POST and the held request to end", func() bool { return r.open.Load() == 2 })
			report, _ := r.traffic("web").take()
			if report.Revisions[1].Errors > 0 || !report.AwaitsDrain {
				t.Errorf("reported %+v, want no error and a request that waits for the drain", report)
			}

			r.task("web", "new", 2, nil)
			r.want(<-held, "200 new")
			if report, _ := r.traffic("web").take(); report.AwaitsDrain {
				t.Error("the node still says that a request waits for the drain")
			}
			payment.Close()
		})
	}
}

func TestWhatHurriesADrain(t *testing.T) {
	holdRequest := func(lines string) func(*rig) {
		return func(r *rig) {
			r.raw("GET / HTTP/1.1\r\nHost: shop.test\r\n" + lines + "\r\n")
			r.await("the hold", func() bool { return r.traffic("web").held.Load() == 1 })
			r.task("web", "new", 2, nil)
			r.await("the end of the hold", func() bool { return r.traffic("web").held.Load() == 0 })
		}
	}
	adviceOfLeader := func(r *rig) { r.hurryDrainsOf([]string{"gone", "web"}) }

	for _, c := range []struct {
		name       string
		hasSibling bool
		event      func(*rig)
		want       bool
	}{
		{name: "a held request", event: holdRequest(""), want: true},
		{name: "one that another node holds", event: adviceOfLeader, want: true},
		{name: "a test request", event: holdRequest("User-Agent: " + checkup.ProbeAgent + "\r\n")},
		{name: "late advice, while a task is ready", hasSibling: true, event: adviceOfLeader},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test", nil)
			r.setStreamGrace(time.Hour)
			r.task("web", "old", 1, streamingTask("old"))
			socket := r.openResponse("GET /", upgradeLines)
			if c.hasSibling {
				r.task("web", "sibling", 1, nil)
			}

			r.state("old", stateDraining)
			draining := r.table.Load().find("shop.test", "/").rotation.Load()
			if asksOften := r.table.Load().mayHoldUpOthers(); asksOften == c.hasSibling {
				t.Errorf("the node asks the leader more often: %v", asksOften)
			}
			c.event(r)

			if got := draining.isHurried.Load(); got != c.want {
				t.Fatalf("the drain is hurried: %v, want %v", got, c.want)
			}
			if r.table.Load().mayHoldUpOthers() {
				t.Error("the node goes on asking the leader more often")
			}
			if c.want {
				socket.awaitEnd()
			}
		})
	}
}

func TestCutEventStreamLeavesNoHalfOpenConnection(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	r.setStreamGrace(time.Nanosecond)

	ended := make(chan error, 1)
	r.task("web", "old", 1, func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := http.NewResponseController(w).Hijack()
		defer c.Close()

		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n")
		_, err := c.Read(make([]byte, 1))
		ended <- err
	})
	r.openResponse("GET /", eventsLine)

	r.state("old", stateDraining)
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the task's connection has ended with %v, want a reset", err)
	}
}

func TestReturningTaskKeepsItsStreams(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test", nil)
	r.setStreamGrace(time.Hour)
	r.task("web", "old", 1, streamingTask("old"))
	r.openResponses(4, "GET /", upgradeLines)

	r.task("web", "other", 1, streamingTask("other"))
	r.state("old", stateDraining)
	r.state("old", stateReady)

	if r.builder.tasks["web"].byID["old"].drain.HasBegun() {
		t.Error("the ends of its streams are still planned")
	}
	if got := r.openResponses(4, "GET /", upgradeLines); got["other"] != 4 {
		t.Errorf("the tasks got %v, as if the old one had no streams", got)
	}
}
