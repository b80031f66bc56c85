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

	"skein/manager/decision"
	"skein/manager/feature"
	"skein/manager/outbound"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

type transport func(*http.Request) int

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: f(r), Body: http.NoBody, Request: r}, nil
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
		lead := sender{s, &http.Client{Transport: transport(func(r *http.Request) int {
			if r.URL.Host == "down" || time.Since(began) < time.Minute {
				return http.StatusBadGateway
			}
			body, _ := io.ReadAll(r.Body)
			got += string(body)
			return http.StatusOK
		})}}.lead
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
		s := storetest.NewCluster(t, map[string]string{outbound.LabelAllow: allow})
		storetest.Commit(t, s, Enqueue(Message{URL: receiver.URL + "/token", Body: []byte("{}"), Time: time.Now()}))
		lost := drain(t, s, New(feature.Env{Store: s}).Lead, time.Minute)
		if int(requests.Load()) != want || strings.Contains(lost, outbound.LabelAllow) != (want == 0) || strings.Contains(lost, "token") {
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
		lead := sender{s, &http.Client{Transport: transport(func(*http.Request) int {
			time.Sleep(10 * time.Second)
			return http.StatusGatewayTimeout
		})}}.lead
		if lost := strings.Count(drain(t, s, lead, giveUpAfter+2*maxPause), "drop-webhook"); lost != 100 {
			t.Errorf("%d of 100 messages were given up in time", lost)
		}
	})
}
