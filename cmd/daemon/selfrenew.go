package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"skein/agent/identity"
	"skein/manager/api"
	"skein/manager/ca"
	"skein/manager/consensus"
	"skein/manager/recovery"
	"skein/manager/store"
	"skein/runtime/aligned"
	"skein/runtime/errkind"
)

// adviceManager stands where a worker is told to leave and join again. A manager's log may be the only one.
const adviceManager = "see \"A manager that cannot take part\" in docs/operations.md"

// advice is what helps a node whose files cannot be restored.
func (m *membership) advice() string {
	if recovery.HasLog(m.clusterDir()) {
		return adviceManager
	}
	return "leave with \"docker swarm leave --force\" and join again"
}

// cipher is what this manager's log is encrypted with, if it is.
func (m *membership) cipher() consensus.Cipher {
	if m.keys == nil {
		return nil
	}
	return m.keys
}

// loadIdentity reads the node's identity. A manager renews an expired certificate from its own log: it could reach no other manager
// with it, and they may have been off for as long.
func (m *membership) loadIdentity() (*identity.Identity, error) {
	id, err := identity.Load(m.identityDir(), m.vault())
	expired, ok := errors.AsType[*identity.ExpiredError](err)
	if !ok || expired.Identity.Role() != api.RoleManager {
		return id, err
	}
	state, err := recovery.Read(m.clusterDir(), m.cipher(), m.log)
	if err == nil {
		err = renewFrom(context.Background(), state.Store, expired.Identity)
	}
	if err != nil {
		return nil, errkind.Reword(expired, "%v, and it cannot renew it: %v: %s", expired, err, adviceManager)
	}
	m.log.Warn("this manager's certificate had expired: it has renewed it from its own state")
	return expired.Identity, nil
}

// renewFrom has the authority in a manager's own store sign its next certificate.
func renewFrom(ctx context.Context, st *store.Store, id *identity.Identity) error {
	authority := ca.NewServer(st, nil, nil)
	authority.AskWith(ca.NewExternal(id.Certificate))
	err := id.RenewWith(func(csrPEM []byte) (*api.IssueReply, error) { return authority.Reissue(ctx, csrPEM, id.NodeID()) })
	if err != nil {
		return fmt.Errorf("renew this manager's certificate: %w", err)
	}
	return nil
}

// keepCertificateValid does the same for a manager that runs: its machine was suspended, or its clock was set.
func (n *clusterNode) keepCertificateValid(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-aligned.After(time.Minute):
		}
		from, until := n.id.Validity()
		if time.Now().After(from) && time.Now().Before(until) {
			continue
		}
		err := renewFrom(ctx, n.manager.Store(), n.id)
		if err != nil {
			n.log.Error("this manager's certificate is not valid now", "from", from, "until", until, "err", err)
			continue
		}
		n.log.Warn("this manager's certificate was not valid: it has renewed it from its own state", "from", from, "until", until)
		n.noteRenewal()
	}
}
