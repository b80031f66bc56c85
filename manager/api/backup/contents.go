package backup

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/snapshot"
	"skein/runtime/errkind"
)

// Contents names what a backup holds.
type Contents struct {
	ClusterID string
	Newest    time.Time // when its newest change was made
	// Restorable is false if an external authority has the key of the root certificate: no new manager can get a certificate then.
	Restorable                                  bool
	Nodes, Services, Networks, Secrets, Configs []string
}

// List reads a decrypted backup to its end, which proves that nothing was changed or cut off.
func List(r io.Reader) (Contents, error) {
	var c Contents
	if err := snapshot.Read(r, c.add); err != nil {
		return Contents{}, fmt.Errorf("read the backup: %w", err)
	}
	if c.ClusterID == "" {
		return Contents{}, errors.New("read the backup: there is no cluster in it")
	}
	for _, names := range [][]string{c.Nodes, c.Services, c.Networks, c.Secrets, c.Configs} {
		slices.Sort(names)
	}
	return c, nil
}

func (c *Contents) add(n uint64, m *api.SnapshotChunk) error {
	switch k := m.Kind.(type) {
	case nil:
		return snapshot.Damaged("chunk %d is of an unknown kind", n)
	case *api.SnapshotChunk_Header:
		h := k.Header
		if h.Format != api.FormatV1 || h.Level > api.FeatureLevel {
			return errkind.NotBuilt("it has format %d and feature level %d, this version of skein reads format %d and level %d: use a newer version",
				h.Format, h.Level, api.FormatV1, api.FeatureLevel)
		}
		if h.TimeUnixNano != 0 {
			c.Newest = time.Unix(0, h.TimeUnixNano)
		}
	case *api.SnapshotChunk_Cluster:
		c.ClusterID, c.Restorable = k.Cluster.Id, len(k.Cluster.CaKeyPem) > 0
	case *api.SnapshotChunk_Node:
		c.Nodes = append(c.Nodes, fmt.Sprintf("%s (%s, %s)", k.Node.Hostname, k.Node.Role, k.Node.RpcAddr))
	case *api.SnapshotChunk_Service:
		c.Services = append(c.Services, k.Service.Name)
	case *api.SnapshotChunk_Network:
		c.Networks = append(c.Networks, k.Network.Name)
	case *api.SnapshotChunk_Dependency:
		if k.Dependency.Kind == "secret" {
			c.Secrets = append(c.Secrets, k.Dependency.Name)
		} else {
			c.Configs = append(c.Configs, k.Dependency.Name)
		}
	}
	return nil
}
