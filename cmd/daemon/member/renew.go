package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"skein/agent/cluster/identity"
	"skein/manager/api"
	"skein/manager/auth/ca"
	"skein/manager/store"
	"skein/runtime/aligned"
	"skein/runtime/errkind"
)

// loadIdentity reads the node's identity. A manager renews an expired certificate from its own log: it could reach no other manager
// with it, and they may have been off for as long.
func (d files) loadIdentity() (*identity.Identity, error) {
	var vault identity.Vault
	if d.keys != nil {
		vault = d.keys
	}
	id, err := identity.Load(d.dir, vault)
	expired, ok := errors.AsType[*identity.ExpiredError](err)
	if !ok || expired.Identity.Role() != api.RoleManager {
		return id, err
	}
	state, err := d.readState()
	if err == nil {
		err = renew(context.Background(), state.Store, expired.Identity)
	}
	if err != nil {
		return nil, errkind.Reword(expired, "%v; %v: %s", expired, err, seeManual)
	}
	d.log.Warn("this manager's certificate had expired: it has renewed it from its own state")
	return expired.Identity, nil
}

// keepValid does the same for a manager that runs, until ctx is done: its machine may be suspended, or its clock set.
func keepValid(ctx context.Context, st *store.Store, id *identity.Identity, renewed func(), log *slog.Logger) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-aligned.After(time.Minute):
		}
		from, until := id.Validity()
		if time.Now().After(from) && time.Now().Before(until) {
			continue
		}
		err := renew(ctx, st, id)
		if err != nil {
			log.Error("this manager's certificate is not valid now", "from", from, "until", until, "err", err)
			continue
		}
		log.Warn("this manager's certificate was not valid: it has renewed it from its own state", "from", from, "until", until)
		renewed()
	}
}

// renew has the authority in a manager's own store sign its next certificate.
func renew(ctx context.Context, st *store.Store, id *identity.Identity) error {
	authority := ca.NewServer(st, nil, nil)
	authority.AskWith(ca.NewExternal(id.Certificate))
	since, _ := id.Validity()
	err := id.RenewWith(func(csrPEM []byte) (*api.IssueReply, error) {
		return authority.Reissue(ctx, csrPEM, id.NodeID(), since)
	})
	if err != nil {
		return fmt.Errorf("renew this manager's certificate: %w", err)
	}
	return nil
}
