package control

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/setting"
	"skein/manager/auth/ca"
	"skein/manager/store"
	"skein/manager/store/encryption"
	"skein/manager/store/removedmanagers"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

const (
	maxLabels      = 1000
	maxLabelLength = 4096
)

// GetNode shows one node.
func (s *Server) GetNode(ctx context.Context, r *api.GetRequest) (*api.Object, error) {
	return s.get(ctx, func(tx store.ReadTx) (any, error) {
		n, err := tx.FindNode(r.Ref)
		if err != nil {
			return nil, err
		}
		return s.nodeObject(tx, n), nil
	})
}

// ListNodes shows the nodes that match all filters.
func (s *Server) ListNodes(ctx context.Context, r *api.ListRequest) (*api.Objects, error) {
	f, err := newFilters(r.Filters, "id", "name", "label", "node.label", "engine.label", "role", "membership")
	if err != nil {
		return nil, err
	}
	if err := f.oneOf("role", api.RoleManager, api.RoleWorker); err != nil {
		return nil, err
	}
	if err := f.oneOf("membership", "accepted", "pending"); err != nil {
		return nil, err
	}
	return s.list(ctx, r.PageBytes, func(tx store.ReadTx, p *page) error {
		for _, n := range behind(tx.Nodes(), r.After, func(n *store.Node) string { return n.Id }) {
			o := s.nodeObject(tx, n)
			names := []string{o.Description.Hostname}
			if n.Name != "" {
				names = append(names, n.Name)
			}
			engine := o.Description.Engine.Labels
			if f.prefix("id", n.Id) && f.prefix("name", names...) && f.labels("label", engine) && f.labels("engine.label", engine) &&
				f.labels("node.label", n.Labels) && f.exact("role", n.Role) && f.exact("membership", "accepted") {
				if p.full() {
					return nil
				}
				if err := p.add(n.Id, o); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// UpdateNode changes a node's availability, labels, name and role. The role is a wish: the leader and the node follow it.
func (s *Server) UpdateNode(ctx context.Context, r *api.UpdateRequest) (*api.Empty, error) {
	var spec swarm.NodeSpec
	if err := decode("node spec", r.SpecJson, &spec); err != nil {
		return nil, err
	}
	if err := validateNode(&spec); err != nil {
		return nil, err
	}
	if err := s.mayPromote(ctx, r.Ref, spec.Role); err != nil {
		return nil, err
	}
	s.roles.Lock() // two demotions side by side could take the last two managers
	defer s.roles.Unlock()
	role := ""
	err := s.write(ctx, func(tx store.WriteTx) error {
		old, err := tx.FindNode(r.Ref)
		if err != nil {
			return err
		}
		if err := checkVersion("node "+old.Hostname, r.Version, old.Meta.GetVersion()); err != nil {
			return err
		}
		role = cmp.Or(string(spec.Role), old.Role)
		if role == api.RoleWorker && old.Role == api.RoleManager {
			if err := s.mayDemote(tx, old); err != nil {
				return err
			}
		}
		isPromoted := role == api.RoleManager && old.Role != role
		if uses := tx.Cluster().GetFeatureLevel(); isPromoted && old.FeatureLevel > 0 && old.FeatureLevel < uses {
			return errkind.Precondition("promote node %s: its version of skein knows feature level %d, the cluster uses level %d: "+
				`run "skein upgrade --node %s" first`, old.Hostname, old.FeatureLevel, uses, old.Hostname)
		}
		n := proto.Clone(old).(*api.NodeRecord)
		n.Name, n.Labels, n.Availability, n.Role = spec.Name, spec.Labels, string(spec.Availability), role
		// Force is meant for one drain.
		if spec.Availability != swarm.NodeAvailabilityDrain {
			delete(n.Labels, memberset.LabelForceDrain)
		}
		if n.Availability != old.Availability && spec.Availability == swarm.NodeAvailabilityActive {
			n.ActiveSince = s.cfg.Now().UnixNano()
		}
		tx.Add(api.Expecting("node", old.Id, r.Version))
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: n}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("node updated", "node", r.Ref, "availability", spec.Availability, "role", role)
	return &api.Empty{}, nil
}

// mayPromote refuses a former manager that has not followed a recovery, and a worker that is reached only through the tunnel.
func (s *Server) mayPromote(ctx context.Context, ref string, role swarm.NodeRole) error {
	var n *store.Node
	var isEncrypted bool
	s.cfg.Store.View(func(tx store.ReadTx) {
		n, _ = tx.FindNode(ref) // the write says that there is none
		isEncrypted = encryption.Of(tx) != api.Encryption_OFF
	})
	if role != swarm.NodeRoleManager || n.GetRole() != api.RoleWorker {
		return nil
	}

	// It puts its old Raft log aside only when it starts as a worker. With that log it would reject this cluster's for ever.
	if n.WasManager {
		return errkind.Precondition("promote node %s: it was a manager before the cluster was recovered, and regains that role by itself "+
			"once it follows this cluster and has the managers' version: see \"skein swarm recovery\"", n.Hostname)
	}

	if !isEncrypted || s.cfg.Reaches == nil || s.cfg.Reaches(ctx, n) {
		return nil
	}
	return errkind.Precondition("promote node %s: it does not answer at %s, and every node must be able to call a manager: "+
		"open or forward that TCP port and advertise the public address, or leave it a worker", n.Hostname, n.RpcAddr)
}

// mayDemote refuses what would leave the cluster without a manager, or without a majority of those that remain.
func (s *Server) mayDemote(tx store.ReadTx, n *store.Node) error {
	rest, up := 0, 0
	for _, o := range tx.Nodes() {
		if o.Id == n.Id || o.Role != api.RoleManager {
			continue
		}
		member, _, reachable := s.cfg.Managers.ManagerStatus(o.Id)
		if member {
			rest++
		}
		if member && reachable {
			up++
		}
	}
	switch {
	case rest == 0:
		return errkind.Precondition("attempting to demote the last manager of the swarm: node %s; promote another node first", n.Hostname)
	case up <= rest/2:
		return errkind.Precondition("can't remove member from the raft: this would result in a loss of quorum: without node %s, %d of the remaining %d managers are reachable", n.Hostname, up, rest)
	}
	return nil
}

func validateNode(spec *swarm.NodeSpec) error {
	a := at{object: "node spec"}
	switch spec.Availability {
	case swarm.NodeAvailabilityActive, swarm.NodeAvailabilityPause, swarm.NodeAvailabilityDrain:
	case "":
		return a.field("Availability").missing("invalid Availability: want active, pause or drain")
	default:
		return a.field("Availability").bad(spec.Availability, "invalid Availability: %q: want active, pause or drain", clip(string(spec.Availability)))
	}
	switch spec.Role {
	case "", swarm.NodeRoleManager, swarm.NodeRoleWorker:
	default:
		return a.field("Role").bad(spec.Role, "invalid Role: %q: want manager or worker", clip(string(spec.Role)))
	}
	if spec.Name != "" && (len(spec.Name) > maxNameLength || !networkName.MatchString(spec.Name)) {
		return a.field("Name").bad(spec.Name, "want at most %d letters, digits, _ . - and a letter or digit first", maxNameLength)
	}
	return validateOptions(a.field("Labels"), setting.Node, spec.Labels)
}

func validateLabels(a at, labels map[string]string) error {
	if len(labels) > maxLabels {
		return a.bad(labels, "more than %d labels", maxLabels)
	}
	for _, k := range sortedKeys(labels) {
		switch v := labels[k]; {
		case k == "" || strings.ContainsFunc(k, func(r rune) bool { return r < ' ' || r == 0x7f }):
			return a.key(k).bad(v, "want a name without control characters")
		case len(k)+len(v) > maxLabelLength:
			return a.key(k).bad(v, "the label has %d bytes with its name, but can have at most %d bytes: shorten it", len(k)+len(v), maxLabelLength)
		}
	}
	return nil
}

// RemoveNode removes a node that is gone. A member of the Raft group, and a node that has data, go only with force.
func (s *Server) RemoveNode(ctx context.Context, r *api.RemoveRequest) (*api.Empty, error) {
	var n *store.Node
	var stranded, advice string
	err := s.read(ctx, func(tx store.ReadTx) (err error) {
		if n, err = tx.FindNode(r.Ref); err == nil {
			catalog := volumes.Open(tx, nil)
			stranded = catalog.Stranded(n.Id)
			advice = catalog.AdviceOnOutsidePath(n.Id)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	member, leader, reachable := s.cfg.Managers.ManagerStatus(n.Id)
	switch up := n.Status.GetState() == "ready"; {
	case leader:
		return nil, errkind.Precondition("node %s is the leader of the raft cluster. It must be demoted to worker before removal (docker node demote)", n.Hostname)
	case member && !r.Force:
		return nil, errkind.Precondition("node %s is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal (docker node demote); if it is lost for good, remove it with --force", n.Hostname)
	case member && reachable:
		return nil, errkind.Precondition("node %s is a cluster manager that is reachable. It must be demoted to worker before removal (docker node demote)", n.Hostname)
	case up && !r.Force:
		return nil, errkind.Precondition("node %s is not down and can't be removed: let it leave the swarm first, or use --force", n.Hostname)
	case stranded != "" && !r.Force:
		return nil, errkind.Precondition("node %s has data that would be out of reach: %s. Move it first (skein volume mv), or use --force: tasks that need it then wait until you restore it%s", n.Hostname, stranded, advice)
	}
	if member {
		if err := s.cfg.Managers.RemoveManager(ctx, n.Id); err != nil {
			return nil, err
		}
	}
	err = s.write(ctx, func(tx store.WriteTx) error {
		tx.Add(api.Expecting("node", n.Id, tx.Node(n.Id).GetMeta().GetVersion()))
		tx.Add(&api.Change{Kind: &api.Change_DeleteNode{DeleteNode: n.Id}})
		return s.shutOut(tx, n.Id)
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("node removed", "node", n.Id, "hostname", n.Hostname, "force", r.Force)
	if stranded != "" {
		s.log.Warn("the removed node has volumes: tasks that need them wait", "hostname", n.Hostname, "volumes", stranded)
	}
	return &api.Empty{}, nil
}

// shutOut lists a removed node until its last certificate has expired, forgets those whose certificates have, and begins to replace the
// gossip key that the node knows.
func (s *Server) shutOut(tx store.WriteTx, nodeID string) error {
	old := tx.Cluster()
	if old == nil {
		return errkind.Unavailable("the cluster's state is not there yet; try again")
	}
	var spec swarm.Spec
	if err := json.Unmarshal(old.SpecJson, &spec); err != nil {
		return errkind.DataLoss("cluster %s: its spec is not JSON: %v", old.Id, err)
	}
	now := s.cfg.Now()
	c := proto.Clone(old).(*api.ClusterRecord)
	c.Removed = slices.DeleteFunc(c.Removed, func(r *api.RemovedNode) bool { return r.Until < now.UnixNano() })
	life := max(spec.CAConfig.NodeCertExpiry, DefaultClusterSpec().CAConfig.NodeCertExpiry) // it may have been shortened since
	c.Removed = append(c.Removed, &api.RemovedNode{NodeId: nodeID, Until: max(now.Add(life).UnixNano(), tx.Node(nodeID).GetTls().GetNotAfter())})
	removedmanagers.ForgetExpired(tx, now)
	removedmanagers.Remember(tx, tx.Node(nodeID))
	fresh := make([]byte, len(c.GossipKey))
	rand.Read(fresh) // never fails: crypto/rand
	ca.RotateGossip(c, fresh, now)
	tx.Add(api.Expecting("cluster", old.Id, old.Meta.GetVersion()))
	tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
	return nil
}
