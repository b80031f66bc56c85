package main

import (
	"net/http"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"time"

	"skein/test/soak/chaos/rules"
)

// withSickness lets signals make a handler slow, hanging or failing.
func withSickness(healthy http.Handler) http.Handler {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, rules.BecomeSlow, rules.BecomeHanging, rules.BecomeFailing, rules.BecomeWell)
	var latest atomic.Value
	go func() {
		for received := range signals {
			latest.Store(received)
		}
	}()

	var onlyWorker sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch latest.Load() {
		case rules.BecomeFailing:
			http.Error(w, "this task fails on purpose", http.StatusInternalServerError)
			return
		case rules.BecomeHanging:
			<-r.Context().Done()
			return
		case rules.BecomeSlow:
			onlyWorker.Lock()
			select {
			case <-r.Context().Done():
			case <-time.After(time.Second):
			}
			onlyWorker.Unlock()
		}
		healthy.ServeHTTP(w, r)
	})
}
