package daemon

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/manager/api/account"
	"skein/manager/api/endpoint"
	"skein/manager/api/recoverypb"
	"skein/manager/api/whois"
)

// Cluster names one copy of a cluster. A restored or forced cluster keeps the id of its original.
type Cluster struct {
	ID        string `json:",omitempty"`
	Recovered string `json:",omitempty"` // NeverRecovered or a time; empty if it is not known
}

// NeverRecovered marks an original cluster.
const NeverRecovered = "never"

func recoveredAt(when time.Time) string {
	if when.Unix() <= 0 {
		return NeverRecovered
	}
	return when.UTC().Format(time.RFC3339)
}

// Identity is what a daemon says of itself.
type Identity struct {
	Cluster Cluster // A daemon of a former release tells it only as a manager that has a leader, and only to admins.
	NodeID  string
	State   swarm.LocalNodeState
	Manager bool
	Server  string   // that header of its ping
	Peers   []string // the node ids of its managers, from a daemon of a former release
}

// Identify asks the daemon of a machine who it is.
func Identify(ctx context.Context, machine remote.Machine) (Identity, error) {
	conn, err := machine.Dial(ctx, "", "")
	if err != nil {
		return Identity{}, err
	}
	defer conn.Close()
	return probe{conn: conn}.identify(ctx)
}

// probe asks questions on a connection and leaves it open, so that the request which follows reaches the very daemon that was checked.
type probe struct {
	conn  net.Conn
	token string
}

// refusal is an error that the daemon has answered with. The connection still works.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func (p probe) get(ctx context.Context, path string, into any) (_ http.Header, err error) {
	stop := context.AfterFunc(ctx, func() { _ = p.conn.Close() })
	defer func() {
		if !stop() {
			err = context.Cause(ctx)
		}
	}()
	req, err := http.NewRequest(http.MethodGet, "http://skein"+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", UserAgent())
	if p.token != "" {
		req.Header.Set(account.TokenHeader, p.token)
	}
	if err := req.Write(p.conn); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(p.conn, MaxAnswer)), req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, refusal{endpoint.ReadFailure(resp)}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || into == nil {
		return resp.Header, err
	}
	return resp.Header, json.Unmarshal(body, into)
}

func (p probe) identify(ctx context.Context) (Identity, error) {
	headers, err := p.get(ctx, "/_ping", nil)
	if err != nil {
		return Identity{}, err
	}
	node, told := whois.Read(headers)
	if !told {
		id, err := p.identifyFormerRelease(ctx)
		id.Server = headers.Get("Server")
		return id, err
	}
	state, role, _ := strings.Cut(headers.Get("Swarm"), "/")
	id := Identity{Cluster: Cluster{ID: node.ClusterID}, NodeID: node.ID, State: swarm.LocalNodeState(state), Manager: role == "manager"}
	id.Server = headers.Get("Server")

	// A worker has no state of the cluster: it is the same machine whichever copy it follows.
	if id.Manager {
		id.Cluster.Recovered = recoveredAt(recoverypb.TimeOf(node.Generation))
	}
	return id, nil
}

// identifyFormerRelease is for a daemon whose ping does not name its node. "skein upgrade" and Docker's verbs must reach that one too.
func (p probe) identifyFormerRelease(ctx context.Context) (Identity, error) {
	var info struct{ Swarm swarm.Info }
	if _, err := p.get(ctx, "/info", &info); err != nil {
		return Identity{}, err
	}
	id := Identity{NodeID: info.Swarm.NodeID, State: info.Swarm.LocalNodeState, Manager: info.Swarm.ControlAvailable}
	for _, peer := range info.Swarm.RemoteManagers {
		id.Peers = append(id.Peers, peer.NodeID)
	}
	if info.Swarm.Cluster == nil {
		return id, nil
	}
	id.Cluster.ID = info.Swarm.Cluster.ID
	var recovery recoverypb.Status
	_, err := p.get(ctx, endpoint.GetRecovery.Path, &recovery)
	if _, refused := err.(refusal); refused { // The oldest releases lack the route.
		return id, nil
	}
	id.Cluster.Recovered = recoveredAt(recovery.Recovered)
	return id, err
}
