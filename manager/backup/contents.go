package backup

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"skein/manager/store"
)

// Contents names what a backup holds.
type Contents struct {
	ClusterID string
	Newest    time.Time // when its newest change was made
	// Restorable is false if an external authority has the key of the root certificate: no new manager can get a certificate then.
	Restorable                                  bool
	Nodes, Services, Networks, Secrets, Configs []string
}

// List reads a decrypted backup to its end, as a restore would.
func List(r io.Reader) (c Contents, err error) {
	st := store.New(nil)
	err = st.Restore(r)
	if err == nil {
		_, err = io.Copy(io.Discard, r) // the last chunk proves that nothing was cut off
	}
	if err != nil {
		return c, fmt.Errorf("read the backup: %w", err)
	}
	c.Newest = st.Time()
	st.View(func(tx store.ReadTx) {
		c.ClusterID, c.Restorable = tx.Cluster().GetId(), len(tx.Cluster().GetCaKeyPem()) > 0
		c.Nodes = names(tx.Nodes(), func(n *store.Node) string { return fmt.Sprintf("%s (%s, %s)", n.Hostname, n.Role, n.RpcAddr) })
		c.Services = names(tx.Services(), func(s *store.Service) string { return s.Name })
		c.Networks = names(tx.Networks(), func(n *store.Network) string { return n.Name })
		c.Secrets = names(tx.Dependencies("secret"), func(d *store.Dependency) string { return d.Name })
		c.Configs = names(tx.Dependencies("config"), func(d *store.Dependency) string { return d.Name })
	})
	if c.ClusterID == "" {
		return c, errors.New("read the backup: there is no cluster in it")
	}
	return c, nil
}

func names[T any](objects []T, name func(T) string) (list []string) {
	for _, o := range objects {
		list = append(list, name(o))
	}
	slices.Sort(list)
	return list
}
