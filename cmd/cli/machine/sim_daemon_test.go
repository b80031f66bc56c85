package machine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/site"
	"skein/manager/api/volume"
)

// simDaemon refuses what a real daemon refuses, and nothing more.
type simDaemon struct{ simLink }

var (
	errSimStopped  = errors.New("the daemon does not run")
	errSimNoQuorum = errors.New("this node is no manager, or has no leader")
)

func readSim[T any](ctx context.Context, d simDaemon, read func(*simCluster) T) (T, error) {
	return answer(ctx, d.simLink, func(s *server) (nothing T, _ error) {
		if !s.hasQuorum() {
			return nothing, errSimNoQuorum
		}
		return read(s.cluster), nil
	})
}

func (d simDaemon) write(ctx context.Context, request func(*simCluster) error) error {
	return d.call(ctx, writes, func(s *server) error {
		if !s.hasQuorum() {
			return errSimNoQuorum
		}
		err := request(s.cluster)
		if err == nil && s.cluster != d.ours {
			d.violate(onlyNamedMachines, "a write to the cluster of machine %s", s)
		}
		return err
	})
}

func (d simDaemon) writeNode(ctx context.Context, id string, request func(*simCluster, *simNode) error) error {
	return d.write(ctx, func(c *simCluster) error {
		if n := c.node(id); n != nil {
			return request(c, n)
		}
		return fmt.Errorf("node %s not found", id)
	})
}

func (d simDaemon) identify(ctx context.Context) (identity, error) {
	return answer(ctx, d.simLink, func(s *server) (identity, error) {
		if !s.serves() {
			return identity{}, errSimStopped
		}
		return s.identity(), nil
	})
}

// mayEnter says why a machine cannot become a node at an address.
func (s *server) mayEnter(address netip.Addr) error {
	switch {
	case !s.serves():
		return errSimStopped
	case s.cluster != nil:
		return errors.New("this node is already part of a swarm")
	case address != s.address && address != s.natAddress:
		return fmt.Errorf("%s is not an address of this machine", address)
	}
	return nil
}

func (w *simWorld) newCluster(first *server) *simCluster {
	c := &simCluster{id: w.newID("cluster"), labels: map[string]string{}}
	c.enrollFirst(first, w.newID(first.name))
	return c
}

func (d simDaemon) found(ctx context.Context, address netip.Addr, labels map[string]string) error {
	return d.change(ctx, "found a cluster", func(s *server) error {
		if err := s.mayEnter(address); err != nil {
			return err
		}
		if d.ours != nil {
			d.violate(oneCluster, "machine %s founds a second one", s)
		}
		s.choose(address)
		d.ours = d.newCluster(s)
		d.clusters = append(d.clusters, d.ours)
		maps.Copy(d.ours.labels, labels)
		wanted := labels[site.LabelEncryption] != encryptionOff
		d.ours.encrypted = wanted && !s.lacksTun && d.defect != onlyClaimsEncryption
		return nil
	})
}

func (d simDaemon) join(ctx context.Context, address, manager netip.Addr, token string) error {
	return d.change(ctx, "join", func(s *server) error {
		if err := s.mayEnter(address); err != nil {
			return err
		}
		to := d.serverAt(s, manager)
		if !s.calls(to) || !to.hasQuorum() || token != to.cluster.id {
			return fmt.Errorf("no manager at %s takes the token", manager)
		}
		if to.cluster != d.ours {
			d.violate(oneCluster, "machine %s joins the cluster of %s", s, to)
		}
		s.choose(address)
		to.cluster.enroll(s, d.newID(s.name))
		return nil
	})
}

func (d simDaemon) leave(ctx context.Context) error {
	return d.change(ctx, "leave", func(s *server) error {
		if !s.serves() || s.cluster == nil || s.manages() {
			return errors.New("only a running worker can leave")
		}
		if n := s.cluster.node(s.nodeID); n != nil && n.hasOnlyImage() && !n.mayLoseImage {
			d.violate(imagesStay, "node %s leaves", n.id)
		}
		s.cluster, s.nodeID = nil, ""
		return nil
	})
}

func (d simDaemon) inspect(ctx context.Context) (swarm.Swarm, error) {
	return readSim(ctx, d, func(c *simCluster) (shown swarm.Swarm) {
		shown.ID = c.id
		shown.Spec.Labels = maps.Clone(c.labels)
		shown.Version.Index = c.version
		if d.defect == sharesNoLock {
			shown = withLabel(shown, labelLock, c.labels[labelLock+terminalOf(ctx)])
		}
		shown.JoinTokens.Worker = c.id
		return shown
	})
}

func (d simDaemon) clock(ctx context.Context) (time.Time, error) {
	// The managers' clocks differ from the laptop's.
	return readSim(ctx, d, func(*simCluster) time.Time { return time.Now().Add(-time.Hour) })
}

func (d simDaemon) updateCluster(ctx context.Context, wanted swarm.Swarm) error {
	// Commands that wait for their turn compete for the lock, so this write does not count as a turn.
	return d.write(inTerminal(ctx, ""), func(c *simCluster) error {
		if d.refusesLabels {
			return errors.New("no space left on device")
		}
		if wanted.ID != c.id || wanted.Version.Index != c.version && d.defect != comparesNoVersion {
			return errors.New("update out of sequence")
		}
		labels := maps.Clone(wanted.Spec.Labels)
		switch d.defect {
		case forgetsTheNumber:
			delete(labels, labelManagers)
		case sharesNoLock:
			labels[labelLock+terminalOf(ctx)] = labels[labelLock]
		case renewsNoLock:
			if parseLock(labels[labelLock]).ID == parseLock(c.labels[labelLock]).ID {
				labels[labelLock] = c.labels[labelLock]
			}
		}
		if choice := labels[site.LabelEncryption]; choice != c.labels[site.LabelEncryption] {
			c.encrypted = choice == encryptionOn
		}
		c.labels = labels
		c.version++
		return nil
	})
}

func (d simDaemon) nodes(ctx context.Context) ([]swarm.Node, error) {
	return readSim(ctx, d, func(c *simCluster) []swarm.Node {
		shown := make([]swarm.Node, len(c.nodes))
		for i, n := range c.nodes {
			shown[i] = c.show(n)
		}
		return shown
	})
}

func (d simDaemon) updateNode(ctx context.Context, wanted swarm.Node) error {
	return d.writeNode(ctx, wanted.ID, func(c *simCluster, n *simNode) error {
		switch {
		case wanted.Version.Index != n.revision:
			return errors.New("update out of sequence")
		case wanted.Spec.Role == n.spec.Role:
		case isManager(wanted) && c.encrypted && !c.leader.server.calls(n.server):
			return errors.New("every node must be able to call a manager")
		case !isManager(wanted) && !c.hasMajority(c.leader, n):
			return errors.New("this would result in a loss of quorum")
		default:
			n.roleSetAt = time.Now()
		}
		n.spec = wanted.Spec
		n.spec.Labels = maps.Clone(wanted.Spec.Labels)
		n.revision++
		if n.takesTasks() && !n.pathsPassed {
			d.violate(pathsBeforeTasks, "node %s is active", n.id)
		}
		return nil
	})
}

func (d simDaemon) removeNode(ctx context.Context, id string, force bool) error {
	return d.writeNode(ctx, id, func(c *simCluster, n *simNode) error {
		if n.votes && c.replicates(c.leader, n) {
			return errors.New("it must be demoted to worker before removal")
		}
		if !force && (n.votes || n.ready || len(n.volumes) > 0) {
			return errors.New("it is a manager, is not down or has data")
		}
		if !n.gone() {
			d.violate(unreachableIsNotDead, "node %s is removed while it runs", id)
		}
		c.nodes = slices.DeleteFunc(c.nodes, func(other *simNode) bool { return other == n })
		return nil
	})
}

func (d simDaemon) network(ctx context.Context) ([]endpoint.NetStatusRow, error) {
	return readSim(ctx, d, func(c *simCluster) []endpoint.NetStatusRow {
		rows := make([]endpoint.NetStatusRow, len(c.nodes))
		for i, n := range c.nodes {
			row := endpoint.NetStatusRow{NodeID: n.id, Hostname: n.server.name, Live: n.ready, Encryption: encryptionOff}
			if c.encrypted || d.defect == onlyClaimsEncryption {
				row.Encryption = encryptionOn
				row.BehindNAT = n.server.behindNAT
			}
			if n.server.lacksTun {
				row.CannotEncrypt = "no tun device"
			}
			if !n.reported {
				row.Silent = -1
			}
			rows[i] = row
		}
		return rows
	})
}

func (d simDaemon) tryTunnels(ctx context.Context, ids []string) error {
	if d.defect == triesNoTunnel {
		return nil
	}
	return await(ctx, 10*time.Second, func(ctx context.Context) error {
		return d.write(ctx, func(c *simCluster) error {
			for _, id := range ids {
				n := c.node(id)
				if n == nil {
					return fmt.Errorf("node %s not found", id)
				}
				for _, other := range c.nodes {
					if other != n && other.ready && !c.tunnels(n, other) {
						return fmt.Errorf("no tunnel between %s and %s", id, other.id)
					}
				}
				n.pathsPassed = true
			}
			return nil
		})
	})
}

func (d simDaemon) paths(ctx context.Context, _ ...string) ([]endpoint.NetPath, error) {
	return readSim(ctx, d, func(*simCluster) []endpoint.NetPath { return nil })
}

func (d simDaemon) drainObstacles(ctx context.Context, _ string) ([]string, error) {
	return readSim(ctx, d, func(*simCluster) []string { return nil })
}

// services returns one global service.
func (d simDaemon) services(ctx context.Context) ([]swarm.Service, error) {
	return readSim(ctx, d, func(c *simCluster) []swarm.Service {
		status := &swarm.ServiceStatus{}
		for _, n := range c.nodes {
			if n.ready && n.takesTasks() {
				status.DesiredTasks++
				status.RunningTasks++
			}
		}
		return []swarm.Service{{ServiceStatus: status}}
	})
}

func (d simDaemon) runningTasks(ctx context.Context, id string) (int, error) {
	return readSim(ctx, d, func(c *simCluster) int {
		if n := c.node(id); n != nil && n.takesTasks() {
			return 1
		}
		return 0
	})
}

// Names of volumes that the simulation treats specially.
const (
	refusedVolume    = "refused"    // The managers know that it cannot move.
	unreadableVolume = "unreadable" // Only its move shows that.
	outsidePath      = "/mnt/media"
	folderSpare      = "/srv/uploads.before-20260101-000000"
)

func (d simDaemon) volumes(ctx context.Context, id string) ([]volume.Volume, error) {
	return readSim(ctx, d, func(c *simCluster) (shown []volume.Volume) {
		if n := c.node(id); n != nil && d.defect != overlooksVolumes {
			for _, name := range n.volumes {
				v := volume.Volume{Name: name, Kind: volume.Named, Copies: []volume.Copy{{NodeID: id}}}
				if name == outsidePath {
					v.Kind = volume.Bind
					v.Copies[0] = volume.Copy{NodeID: id, State: volume.Ready, Users: []string{"web"}, Bound: true}
				}
				if name == folderSpare {
					v.Kind = volume.Bind
					v.Copies[0].State = volume.Spare
				}
				shown = append(shown, v)
			}
		}
		return shown
	})
}

func (simDaemon) volumeHistory(context.Context, string) (volume.History, error) {
	return volume.History{}, nil
}

func (simDaemon) backupTargets(context.Context) ([]backup.Target, error) { return nil, nil }

func (d simDaemon) moveObstacle(ctx context.Context, name, _ string) (string, error) {
	return readSim(ctx, d, func(*simCluster) string {
		if name == refusedVolume {
			return "no node fits"
		}
		return ""
	})
}

// evacuate moves no volume, because no task uses one.
func (simDaemon) evacuate(context.Context, string, bool, func(volume.Volume) string, func(string)) error {
	return nil
}

func (d simDaemon) drain(ctx context.Context, id string) error {
	return d.writeNode(ctx, id, func(_ *simCluster, n *simNode) error {
		n.spec.Availability = swarm.NodeAvailabilityDrain
		n.revision++
		return nil
	})
}

func (d simDaemon) moveVolume(ctx context.Context, name, fromID, toID string) error {
	return d.writeNode(ctx, fromID, func(c *simCluster, from *simNode) error {
		to, i := c.node(toID), slices.Index(from.volumes, name)
		if i < 0 || !c.hears(from) || !c.hears(to) {
			return errors.New("the volume or a node is not there")
		}
		if name == unreadableVolume {
			return errors.New("input/output error")
		}
		if to.spec.Availability == swarm.NodeAvailabilityDrain {
			d.violate(dataStaysUsable, "volume %s moves to the drained node %s", name, to.id)
		}
		from.volumes = slices.Delete(from.volumes, i, i+1)
		to.volumes = append(to.volumes, name)
		return nil
	})
}
