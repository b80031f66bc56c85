// This file records which tokens are in use, without making a request wait for it.

package users

import (
	"context"
	"log/slog"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	// tokensInUse has an empty document for each token that is in use, by its id.
	// A field of the token would change the version of the cluster's record, and so fail somebody's "swarm update".
	tokensInUse store.Collection[struct{}] = "tokens-in-use"

	// maxQueuedUses is generous: a use that finds the queue full is dropped, and only the token's next request makes up for it.
	maxQueuedUses = 1024
	retryUseAfter = time.Minute
)

func isInUse(tx store.ReadTx, tokenID string) bool {
	return tx.Document(tokensInUse.ID(tokenID)) != nil
}

// noteUse queues a token that has authenticated a request for RecordUses, if that is news. It never waits for a write.
func (s *Server) noteUse(t *api.UserToken) {
	if !countsAsUse(t, time.Now()) {
		return
	}

	var isNews bool
	s.store.View(func(tx store.ReadTx) { isNews = !isInUse(tx, t.Id) })
	if !isNews {
		return
	}

	select {
	case s.queuedUses <- t.Id:
	default:
	}
}

// RecordUses stores which tokens are in use, until ctx is done. The leader runs it.
func (s *Server) RecordUses(ctx context.Context, log *slog.Logger) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case tokenID := <-s.queuedUses:
			s.recordUseWithRetries(ctx, log, tokenID)
		}
	}
}

// recordUseWithRetries does not count on a further request, because a pipeline may not run again before its token expires.
func (s *Server) recordUseWithRetries(ctx context.Context, log *slog.Logger, tokenID string) {
	for {
		err := s.recordUse(ctx, tokenID)
		if err == nil || ctx.Err() != nil {
			return
		}
		log.Warn("cannot record that a token is in use, trying again", "id", tokenID, "err", err)

		select {
		case <-ctx.Done():
			return
		case <-time.After(retryUseAfter):
		}
	}
}

// recordUse marks a token as in use. It also drops the marks of tokens that are gone, which bounds their number.
func (s *Server) recordUse(ctx context.Context, tokenID string) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	_, err := s.store.Update(ctx, func(tx store.WriteTx) error {
		if isInUse(tx, tokenID) { // Several requests came before the first write.
			return nil
		}

		exists := map[string]bool{}
		for _, t := range tx.Cluster().GetAccess().GetTokens() {
			exists[t.Id] = true
		}
		for _, id := range tokensInUse.Names(tx, "") {
			if !exists[id] {
				tx.Add(tokensInUse.Delete(id))
			}
		}

		tx.Add(tokensInUse.Put(tokenID, struct{}{}))
		return nil
	})
	return err
}
