package skeinapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Member is what the node's membership does beyond Docker's verbs.
type Member interface {
	// SwarmBackup writes the cluster's state, encrypted to a public recovery key.
	SwarmBackup(ctx context.Context, key string, w io.Writer) error
	// ReadBackup writes what a target has of a volume.
	ReadBackup(ctx context.Context, r backup.Get, w io.Writer) error
	// SwarmRestore makes this node the only manager of the cluster that a decrypted backup holds; of the request it takes the addresses.
	// It returns when the newest change in the backup was made.
	SwarmRestore(ctx context.Context, content io.Reader, req swarm.InitRequest) (newest time.Time, err error)
	// SwarmNetCheck has nodes (ids or hostnames; none: all) compare their networks in the kernel with the record, and with repair mend
	// them. Every node answers it, also one that is in no cluster, for itself.
	SwarmNetCheck(ctx context.Context, r *api.NetCheckRequest) ([]*api.NetCheckNode, error)
	// SwarmNetStatus tells which node applied which version of which endpoint table. Every node of a cluster answers it.
	SwarmNetStatus(ctx context.Context) (*api.NetStatusReply, error)
	// SwarmRelayedPaths lists this node's relayed paths to the managers, if it reaches none of them directly. It asks no other node.
	SwarmRelayedPaths(ctx context.Context) ([]endpoint.NetPath, error)
}

func (s *server) clusterRoutes() []Route {
	return []Route{
		endpoint.Bind(endpoint.BackUpCluster, s.backUpCluster),
		endpoint.Bind(endpoint.RestoreCluster, s.restoreCluster),
		endpoint.Bind(endpoint.GetUpgrade, s.getUpgrade),
		endpoint.BindBody(endpoint.FinishUpgrade, s.upgrade),
		endpoint.Bind(endpoint.ListJoinTokens, s.listJoinTokens),
		endpoint.BindBody(endpoint.CreateJoinToken, s.createJoinToken),
		endpoint.Bind(endpoint.RemoveJoinToken, s.removeJoinToken),
		endpoint.Bind(endpoint.GetNetStatus, s.netStatus),
		endpoint.Bind(endpoint.GetNetPaths, s.netPaths),
		endpoint.Bind(endpoint.GetRelayedPaths, s.relayedPaths),
		endpoint.Bind(endpoint.CheckNet, s.checkNet),
		endpoint.Bind(endpoint.RepairNet, s.checkNet),
	}
}

func (s *server) backUpCluster(ctx context.Context, r Request) (endpoint.Bytes, error) {
	return endpoint.Bytes{}, s.Member.SwarmBackup(ctx, r.Query.Get("key"), r.stream())
}

func (s *server) restoreCluster(ctx context.Context, r Request) (time.Time, error) {
	return s.Member.SwarmRestore(ctx, r.HTTP.Body, swarm.InitRequest{
		ListenAddr: r.Query.Get("listen-addr"), AdvertiseAddr: r.Query.Get("advertise-addr"), DataPathAddr: r.Query.Get("data-path-addr"),
	})
}

func (s *server) getUpgrade(ctx context.Context, r Request) (endpoint.UpgradeStatus, error) {
	return s.upgrade(ctx, r, endpoint.UpgradeRequest{})
}

func (s *server) upgrade(ctx context.Context, _ Request, req endpoint.UpgradeRequest) (out endpoint.UpgradeStatus, _ error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return out, err
	}
	st, err := ctl.Upgrade(ctx, &api.UpgradeRequest{Finish: req.Finish, AfterNanos: int64(req.After)})
	if errdefs.IsNotImplemented(err) {
		return out, errkind.Precondition("the managers' leader runs an older version of Skein, which cannot tell of " +
			"upgrades: install the new one on all managers first; \"skein node ls\" shows their versions")
	}
	out = endpoint.UpgradeStatus{Level: st.GetLevel(), Known: st.GetKnown(), RisesAt: timeOrNil(st.GetUntil()), Nodes: []endpoint.NodeBuild{}}
	for _, n := range st.GetNodes() {
		out.Nodes = append(out.Nodes, endpoint.NodeBuild{NodeID: n.NodeId, Hostname: n.Hostname, Role: n.Role, Version: n.Version, Level: n.Level})
	}
	return out, err
}

func timeOrNil(unixNanos int64) *time.Time {
	if unixNanos == 0 {
		return nil
	}
	return new(time.Unix(0, unixNanos).UTC())
}

func joinToken(t *api.TokenInfo) endpoint.JoinToken {
	return endpoint.JoinToken{
		ID: t.GetId(), Token: t.GetToken(), Role: t.GetRole(), Description: t.GetDescription(), Uses: t.GetUses(), Used: t.GetUsed(),
		CreatedAt: time.Unix(0, t.GetCreated()).UTC(), ExpiresAt: timeOrNil(t.GetExpires()), State: t.GetState(),
	}
}

func (s *server) createJoinToken(ctx context.Context, _ Request, req endpoint.JoinTokenRequest) (endpoint.JoinToken, error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return endpoint.JoinToken{}, err
	}
	t, err := ctl.CreateJoinToken(ctx, &api.JoinTokenRequest{
		Role: req.Role, TtlNanos: int64(req.TTL), Uses: req.Uses, Description: req.Description,
	})
	return joinToken(t), err
}

func (s *server) listJoinTokens(ctx context.Context, _ Request) ([]endpoint.JoinToken, error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return nil, err
	}
	list, err := ctl.ListJoinTokens(ctx, &api.Empty{})
	out := []endpoint.JoinToken{}
	for _, t := range list.GetTokens() {
		out = append(out, joinToken(t))
	}
	return out, err
}

func (s *server) removeJoinToken(ctx context.Context, r Request) (endpoint.None, error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err == nil {
		_, err = ctl.RemoveJoinToken(ctx, &api.GetRequest{Ref: r.Ref})
	}
	return endpoint.None{}, err
}

func (s *server) netStatus(ctx context.Context, _ Request) ([]endpoint.NetStatusRow, error) {
	reply, err := s.Member.SwarmNetStatus(ctx)
	nodes := map[string]*api.NetStatusNode{}
	for _, n := range reply.GetNodes() {
		nodes[n.GetNodeId()] = n
	}
	rows := []endpoint.NetStatusRow{}
	for _, row := range reply.GetRows() {
		n := nodes[row.GetNodeId()]
		out := endpoint.NetStatusRow{
			NodeID: row.GetNodeId(), Hostname: n.GetHostname(), Addr: n.GetAddr(), Table: row.GetTable(), Network: row.GetNetwork(),
			Desired: row.GetDesired(), Applied: row.GetApplied(), Behind: time.Duration(row.GetBehindNanos()).Seconds(), Live: row.GetLive(),
			Reason: n.GetReason(), Silent: -1, Err: row.GetErr(),
		}
		if silent := n.GetSilentNanos(); silent >= 0 {
			out.Silent = time.Duration(silent).Seconds()
		}
		if row.GetTable() == api.MeshTable {
			out.Notes, out.Site, out.PlainSite, out.BehindNAT = n.GetNotes(), n.GetSite(), n.GetPlainSite(), n.GetBehindNat()
			out.DelayMillis = n.GetDelayMillis()
			out.OwnAddrs = n.GetOwnAddrs()
			out.Encryption, out.CannotEncrypt, out.WaitsFor = reply.GetEncryption(), n.GetCannotEncrypt(), n.GetWaitsFor()
		}
		rows = append(rows, out)
	}
	return rows, err
}

func (s *server) checkNet(ctx context.Context, r Request) ([]endpoint.NetCheckNode, error) {
	nodes, err := s.Member.SwarmNetCheck(ctx, &api.NetCheckRequest{Repair: r.HTTP.Method == http.MethodPost, Nodes: r.Query["node"]})
	out := []endpoint.NetCheckNode{}
	for _, n := range nodes {
		c := endpoint.NetCheckNode{
			NodeID: n.GetNodeId(), Hostname: n.GetHostname(), Differences: []endpoint.NetDifference{}, More: n.GetMore(), Err: n.GetErr(),
			Took: time.Duration(n.GetTookNanos()).Seconds(), Mended: n.GetMended(),
		}
		for _, f := range n.GetDifferences() {
			c.Differences = append(c.Differences, endpoint.NetDifference{
				Table: f.GetTable(), Kind: f.GetKind(), Object: f.GetObject(), State: f.GetState(), Mended: f.GetMended(), Err: f.GetErr(),
				Reason: reason.Decode(f.GetReason()),
			})
		}
		out = append(out, c)
	}
	return out, err
}

func (s *server) netPaths(ctx context.Context, r Request) ([]endpoint.NetPath, error) {
	nodes, err := s.Member.SwarmNetCheck(ctx, &api.NetCheckRequest{Paths: true, Nodes: r.Query["node"]})
	out := []endpoint.NetPath{}
	for _, n := range nodes {
		if n.GetErr() != "" {
			out = append(out, endpoint.NetPath{From: n.Hostname, Err: n.Err})
		}
		for _, p := range n.GetPaths() {
			out = append(out, endpoint.NetPath{From: n.Hostname, To: p.PeerName, Addr: p.Addr, Relay: p.RelayName, Encrypted: p.Encrypted, Kernel: p.Encrypted && p.Kernel,
				Delay: time.Duration(p.DelayNanos).Seconds(), Sent: p.Sent, Lost: p.Sent - min(p.Sent, p.Answered), MTU: p.Mtu})
		}
	}
	return out, err
}

func (s *server) relayedPaths(ctx context.Context, _ Request) ([]endpoint.NetPath, error) {
	paths, err := s.Member.SwarmRelayedPaths(ctx)
	return append([]endpoint.NetPath{}, paths...), err
}
