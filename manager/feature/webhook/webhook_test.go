package webhook

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/feature/outbound"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/storetest"
)

// transport answers in this process.
type transport func(http.ResponseWriter, *http.Request) int

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	status := f(w, r)
	return &http.Response{StatusCode: status, Header: w.Header(), Body: io.NopCloser(w.Body), Request: r}, nil
}

func through(s *store.Store, f transport) sender {
	return sender{store: s, client: func(*store.Store, outbound.Options) *http.Client { return &http.Client{Transport: f} }}
}

// drain leads until the outbox is empty or the term is over, and returns the decisions.
func drain(t *testing.T, s *store.Store, lead func(context.Context) error, term time.Duration) (decisions string) {
	ctx, cancel := context.WithTimeout(t.Context(), term)
	go func() {
		defer cancel()
		_ = feature.Await(ctx, s, func(tx store.ReadTx) bool { return outbox.Names(tx, "") == nil }, store.KindDocument)
	}()
	_ = lead(ctx)
	s.View(func(tx store.ReadTx) { decisions = fmt.Sprint(decision.List(tx)) })
	return decisions
}

func TestRetriesInOrderAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began, got := storetest.NewCluster(t, nil), time.Now(), ""
		for i, host := range []string{"down", "late", "late"} {
			storetest.Commit(t, s, Enqueue(Message{URL: "https://" + host + "/token", Body: fmt.Append(nil, i), Time: began.Add(time.Duration(i))}))
		}
		lead := through(s, func(_ http.ResponseWriter, r *http.Request) int {
			if r.URL.Host == "down" || time.Since(began) < time.Minute {
				return http.StatusBadGateway
			}
			body, _ := io.ReadAll(r.Body)
			got += string(body)
			return http.StatusOK
		}).lead
		drain(t, s, lead, 30*time.Second)
		if drain(t, s, lead, 2*time.Minute); got != "12" {
			t.Errorf("delivered %q, want 12 while the other receiver is still tried", got)
		}
		if lost := drain(t, s, lead, time.Hour); !strings.Contains(lost, "down answered with status 502") || strings.Contains(lost, "token") {
			t.Errorf("decisions: %s", lost)
		}
	})
}

func TestInternalAddressNeedsAnAdmin(t *testing.T) {
	var requests atomic.Int32
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer receiver.Close()
	for want, allow := range []string{"", "127.0.0.1"} {
		s := storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: allow})
		storetest.Commit(t, s, Enqueue(Message{URL: receiver.URL + "/token", Body: []byte("{}"), Time: time.Now()}))
		lost := drain(t, s, New(feature.Env{Store: s}).Lead, time.Minute)
		if int(requests.Load()) != want || strings.Contains(lost, api.LabelOutboundAllow) != (want == 0) || strings.Contains(lost, "token") {
			t.Errorf("allowed %q: %d requests, decisions: %s", allow, requests.Load(), lost)
		}
	}
}

func TestSlowReceiverLeavesNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storetest.NewCluster(t, nil)
		for i := range 100 {
			storetest.Commit(t, s, Enqueue(Message{URL: "https://slow/", Time: time.Now().Add(time.Duration(i)), Object: fmt.Sprint(i)}))
		}
		lead := through(s, func(http.ResponseWriter, *http.Request) int {
			time.Sleep(10 * time.Second)
			return http.StatusGatewayTimeout
		}).lead
		if lost := strings.Count(drain(t, s, lead, giveUpAfter+2*maxPause), "drop-webhook"); lost != 100 {
			t.Errorf("%d of 100 messages were given up in time", lost)
		}
	})
}

func TestRetryAfter(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"": time.Second, "NaN": time.Second, "90": 90 * time.Second, "2.5": 2500 * time.Millisecond, "1e30": giveUpAfter,
		"Sat, 01 Jan 2000 00:02:00 GMT": 2 * time.Minute, "Sun, 02 Jan 2000 00:00:00 GMT": giveUpAfter,
	} {
		synctest.Test(t, func(t *testing.T) {
			s, began := storetest.NewCluster(t, nil), time.Now()
			storetest.Commit(t, s, Enqueue(Message{URL: "https://busy/", Time: began}))
			var tries []time.Duration
			drain(t, s, through(s, func(w http.ResponseWriter, _ *http.Request) int {
				if tries = append(tries, time.Since(began)); len(tries) > 1 {
					return http.StatusOK
				}
				w.Header().Set("Retry-After", header)
				return http.StatusTooManyRequests
			}).lead, time.Hour)
			if len(tries) != 2 || tries[1] != want {
				t.Errorf("%q: tried after %v, want %v", header, tries, want)
			}
		})
	}
}

func TestRefusalIsQuotedAsTextWithoutSecrets(t *testing.T) {
	_, err := through(nil, func(w http.ResponseWriter, r *http.Request) int {
		fmt.Fprintf(w, "{\n  \"error\": \"no\x1b[2J %s\"}%s", r.URL.RequestURI(), strings.Repeat("x", 1<<20))
		return http.StatusBadRequest
	}).post(t.Context(), "id", Message{URL: "https://chat/hooks/secret-1234?key=secret_5678"})
	if got := fmt.Sprint(err); !strings.HasPrefix(got, `chat answered with status 400: { "error": "no [2J /hooks/…?key=…"}xx`) || len(got) > 400 {
		t.Errorf("got %.500q", got)
	}
}

func TestOnlyAdminsReadInternalServers(t *testing.T) {
	inner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "inside", http.StatusBadRequest) }))
	defer inner.Close()
	s, m := storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: "127.0.0.1"}), Message{URL: inner.URL, Time: time.Now()}
	storetest.Commit(t, s, Enqueue(m))
	if lost := drain(t, s, New(feature.Env{Store: s}).Lead, time.Minute); !strings.Contains(lost, "status 400") || strings.Contains(lost, "inside") {
		t.Errorf("decisions: %s", lost)
	}
	if err := Try(t.Context(), s, m); !strings.HasSuffix(fmt.Sprint(err), "status 400: inside") {
		t.Errorf("an admin's test: %v", err)
	}
}
