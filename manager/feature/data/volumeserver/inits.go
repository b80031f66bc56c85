package volumeserver

import (
	"context"

	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/backoff"
)

// settleInits stores how the first starts of databases have gone, until ctx ends. Not every one has a deploy that watches it.
func (s *Server) settleInits(ctx context.Context) error {
	watcher := s.env.Store.Watch(store.KindTask)
	defer watcher.Close()

	for {
		watcher.Discard()
		isUnderWay, err := s.settleInitsOnce(ctx)
		if err != nil {
			s.env.Log.Debug("record the first start of a database", "err", err)
		}

		if err := backoff.Sleep(ctx, searchGap); err != nil {
			return err
		}
		// The end of a deploy can settle a start too, and changes no task.
		if isUnderWay || err != nil {
			continue
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watcher.C():
		}
	}
}

// settleInitsOnce looks before it takes a turn, since claims wait for that.
func (s *Server) settleInitsOnce(ctx context.Context) (isUnderWay bool, _ error) {
	var hasNews bool
	err := s.view(func(_ store.ReadTx, c *volumes.Catalog) {
		isUnderWay = c.SettleInits()
		hasNews = len(c.Changes()) > 0
	})
	if err != nil || !hasNews {
		return isUnderWay, err
	}

	return isUnderWay, s.decide(ctx, func(c *volumes.Catalog) error {
		c.SettleInits()
		return nil
	})
}
