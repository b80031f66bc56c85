package feature

import (
	"context"
	"log/slog"

	"skein/manager/store"
)

// Follow calls written with each document of the collections that is stored from now on, until ctx is done. That includes those of the log
// that a manager replays at its start, but none that come with a snapshot.
func Follow[T any](ctx context.Context, s *store.Store, written func(T), collections ...store.Collection[T]) {
	w := s.Watch(store.KindDocument)
	defer w.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.C():
		}
		keys, _ := w.Take()
		for _, k := range keys {
			for _, c := range collections {
				name, ok := c.Name(k)
				if !ok {
					continue
				}
				var doc store.Document[T]
				if err := s.View(func(tx store.ReadTx) { doc = c.Get(tx, name) }); err != nil {
					slog.Error("a document is not followed", "err", err)
				}
				if doc.Version != 0 {
					written(doc.Value)
				}
			}
		}
	}
}
