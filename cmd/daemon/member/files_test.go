package member

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/agent/cluster/identity"
	"skein/manager/api"
	"skein/manager/auth/ca"
	"skein/manager/consensus/keyring"
	"skein/manager/consensus/recovery"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// stoppedManager has the files of the only manager of a cluster.
func stoppedManager(t *testing.T) (*Member, *identity.Identity) {
	st := storetest.NewCluster(t, nil)
	var c *api.ClusterRecord
	st.View(func(tx store.ReadTx) { c = proto.CloneOf(tx.Cluster()) })
	root := must(ca.NewRoot(c.Id, time.Now()))
	c.CaCertPem, c.CaKeyPem = root.CertPEM(), must(root.KeyPEM())
	storetest.Commit(t, st, &api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
	var snapshot bytes.Buffer
	must(0, st.Snapshot()(&snapshot))

	m := idle(t, Config{})
	must(0, os.Mkdir(m.dir, 0o700))
	id, _, err := m.restoreState(t.Context(), &snapshot, settings{RPCAddr: "192.0.2.1:2377", Underlay: "192.0.2.1"})
	must(0, err)
	must(0, m.useKeys(id))
	return m, id
}

func TestManagerRenewsItsExpiredCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, before := stoppedManager(t)
		time.Sleep(ca.NodeCertLife + time.Hour)
		must(m.files().loadIdentity())
		id, err := identity.Load(m.dir, m.keys)
		if err != nil || id.NodeID() != before.NodeID() || id.Role() != api.RoleManager {
			t.Fatalf("the stored identity after the renewal: %v", err)
		}
		was, _ := before.Validity()
		from, _ := id.Validity()
		if from.After(was) {
			t.Errorf("it is good from %v, not %v: if the clock is wrong, no other node takes it", from, was)
		}

		time.Sleep(ca.NodeCertLife + time.Hour)
		must(recovery.PutLogAside(m.dir, time.Now()))
		_, err = m.files().loadIdentity()
		if err == nil || !strings.Contains(err.Error(), "expired") || strings.Contains(err.Error()+m.files().advice(), "leave") {
			t.Errorf("a manager that cannot renew it: %v; advice: %s", err, m.files().advice())
		}
	})
}

// TestLogsArePutAside: a manager comes back as a worker of a recovered cluster, and then leaves.
func TestLogsArePutAside(t *testing.T) {
	m, _ := stoppedManager(t)
	must(recovery.PutLogAside(m.dir, time.Unix(5, 0)))
	must(0, os.Remove(keyring.Path(m.dir)))
	must(0, m.files().putAside())
	must(0, m.forget())
	kept := must(filepath.Glob(filepath.Join(filepath.Dir(m.dir), "cluster.before-*", "raft.before-5")))
	if len(kept) != 1 {
		t.Fatalf("logs that are left: %v", kept)
	}
	dir := t.TempDir()
	keys := must(keyring.Open(kept[0]))
	must(0, os.Rename(kept[0], filepath.Join(dir, "raft")))
	_, err := recovery.Read(dir, keys, m.log)
	if err != nil {
		t.Errorf("the log does not open with the keys in it: %v", err)
	}
}
