package feature

import (
	"context"
	"log/slog"
	"time"

	"skein/manager/store"
	"skein/runtime/backoff"
)

// Each keeps one call of work running for every name that list reads from documents, until ctx is done. Work returns when its name is off
// the list, or with an error, after which it is called again in a second.
func Each(ctx context.Context, s *store.Store, list func(store.ReadTx) []string, work func(ctx context.Context, name string) error) error {
	w := s.Watch(store.KindDocument)
	defer w.Close()
	running, ended := map[string]bool{}, make(chan string)
	run := func(name string) {
		if err := work(ctx, name); err != nil && ctx.Err() == nil {
			slog.Warn("work failed, trying again", "name", name, "err", err)
			_ = backoff.Sleep(ctx, time.Second)
		}
		ended <- name
	}
	for ctx.Err() == nil {
		var names []string
		if err := s.View(func(tx store.ReadTx) { names = list(tx) }); err != nil {
			slog.Warn("list work", "err", err)
		}
		for _, name := range names {
			if !running[name] {
				running[name] = true
				go run(name)
			}
		}
		select {
		case <-ctx.Done():
		case name := <-ended:
			delete(running, name)
		case <-w.C():
			w.Discard()
		}
	}
	for range running {
		<-ended
	}
	return ctx.Err()
}
