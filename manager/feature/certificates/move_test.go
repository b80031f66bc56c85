package certificates

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/certificate"
	"skein/manager/store"
)

// TestLiveSiteMovesIn follows docs/start/from-docker.md: deploy, check the app, and change DNS hours later.
func TestLiveSiteMovesIn(t *testing.T) {
	const beforeTheMove = 5 * time.Hour

	tests := []struct {
		name         string
		checkEvery   time.Duration // somebody visits the new machines before the move
		keepsAddress bool
		newLeader    bool
		wantFailures int
	}{
		{name: "nobody comes before", wantFailures: 7},
		{name: "the address stays, as behind a CDN", keepsAddress: true, wantFailures: 7},
		{name: "a monitor has used up the visitors' orders", checkEvery: 10 * time.Second, wantFailures: 7 + 20},
		{name: "and the leader changes", checkEvery: 10 * time.Second, newLeader: true, wantFailures: 7 + 20},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newInternet(t, false)
			w.ca.AnswerWhenDone()
			w.elsewhere.Store(true)
			w.cfg.DNSHook = "" // with one, the certificate would come before the move

			var lookups atomic.Int64
			w.cfg.LookupHost = func(context.Context, string) ([]string, error) {
				lookups.Add(1)
				if w.elsewhere.Load() || test.keepsAddress {
					return []string{"192.0.2.1"}, nil
				}
				return []string{"192.0.2.2"}, nil
			}

			today := time.Now()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(today)) // the CA dates its certificates by the real clock
				w.startCluster(t)
				w.enable()
				w.route(shop)

				moveAt := time.Now().Add(beforeTheMove)
				for test.checkEvery > 0 && time.Now().Before(moveAt) {
					w.visited <- shop
					time.Sleep(test.checkEvery)
				}
				time.Sleep(time.Until(moveAt))

				status := w.await(shop, certificate.Failed)
				if w.ca.Orders() != test.wantFailures || time.Until(status.NextAttempt) < 4*time.Hour {
					t.Fatalf("%d orders before the move, want %d: %+v", w.ca.Orders(), test.wantFailures, status)
				}
				if most := int64(beforeTheMove / lookupGap); lookups.Load() > most {
					t.Errorf("%d DNS lookups, want at most %d", lookups.Load(), most)
				}

				if test.newLeader {
					w.restart()
				}
				w.elsewhere.Store(false)

				for firstVisit := time.Now(); !w.hasCertificate(shop); time.Sleep(5 * time.Second) {
					if time.Since(firstVisit) >= 2*time.Minute {
						t.Fatal("visitors have had no HTTPS for two minutes")
					}
					w.visited <- shop
				}
				w.issued(shop, test.wantFailures+1)
			})
		})
	}
}

func (w *world) hasCertificate(name string) (has bool) {
	w.check(w.store.View(func(tx store.ReadTx) { has = !records.Get(tx, name).Value.Issued.NotAfter.IsZero() }))
	return has
}
