package member

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"skein/agent/api/dockerapi"
	"skein/agent/cluster/transport"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/auth/users"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

const (
	probeWait = 5 * time.Second        // for a manager or a site
	headStart = 200 * time.Millisecond // of one manager before the next is tried too
	maxSites  = 50
)

// Page is what the team's web page needs of a node. All of it works without a leader.
type Page struct {
	Cluster *Cluster
	// Probe returns the status of a request for a route.
	Probe func(site string, limit time.Duration) int
}

// DialPage connects to the API of the leader, or else of any manager that answers.
func (c *Cluster) DialPage(ctx context.Context) (net.Conn, error) {
	n := c.current()
	if n == nil {
		return nil, dockerapi.ErrNoSwarm
	}
	addrs := n.managers()
	if st := n.agent.Status(); st.Connected {
		addrs = append([]string{st.Leader}, slices.DeleteFunc(addrs, func(a string) bool { return a == st.Leader })...)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*leaderDial)
	defer cancel()
	first := make(chan net.Conn, 1)
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			conn, err := transport.Dial(ctx, n.reach(addr), api.ALPNAPI, n.id.ClientTLS(api.RoleManager))
			if err != nil {
				return
			}
			select {
			case first <- conn:
				cancel()
			default:
				conn.Close()
			}
		})
		if backoff.Sleep(ctx, headStart) != nil {
			break
		}
	}
	if wg.Wait(); len(first) == 0 {
		return nil, errkind.Unavailable("no manager answers")
	}
	return <-first, nil
}

// manager returns nil on any other node.
func (p Page) manager() *clusterNode {
	if n := p.Cluster.current(); n != nil && n.manages() {
		return n
	}
	return nil
}

// Settings has no host unless this node is to serve the page.
func (p Page) Settings() (settings account.Page) {
	if n := p.manager(); n != nil {
		n.manager.Store().View(func(tx store.ReadTx) { settings = routestate.Page(tx) })
	}
	return settings
}

// Visitor returns the user of a session. The leader is asked only about one that this manager has not heard of.
func (p Page) Visitor(ctx context.Context, session string) (*api.User, error) {
	n, proof := p.manager(), api.NewProof(api.ProofSession, []byte(session))
	if n == nil {
		return nil, dockerapi.ErrNotManager
	}
	if u := (users.Index{Store: n.manager.Store()}).Holder(proof); u != nil {
		return u, nil
	}
	return api.NewUsersClient(n.manager.Local()).Authenticate(ctx, proof)
}

// Standing tries the other managers if none leads, and without a quorum the sites that the user may see.
func (p Page) Standing(ctx context.Context, user *api.User) (s account.Standing, _ error) {
	n := p.manager()
	if n == nil {
		return s, dockerapi.ErrNotManager
	}
	if n.manager.LeaderAddr() != "" {
		return account.Standing{Quorum: true}, nil
	}
	if s.Reached, s.Missing = n.callManagers(ctx); len(s.Reached) > len(s.Missing) { // they are electing
		return account.Standing{Quorum: true}, nil
	}
	sites := routestate.Sites(n.manager.Store(), user)
	s.Sites, s.MoreSites = make([]account.Site, min(len(sites), maxSites)), max(0, len(sites)-maxSites)
	var wg sync.WaitGroup
	for i := range s.Sites {
		wg.Go(func() { s.Sites[i] = account.Site{Name: sites[i], Status: p.Probe(sites[i], probeWait)} })
	}
	wg.Wait()
	return s, nil
}

// callManagers returns host names.
func (n *clusterNode) callManagers(ctx context.Context) (reached, missing []string) {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	peers := n.manager.Managers()
	answers := make([]bool, len(peers))
	var wg sync.WaitGroup
	for i, peer := range peers {
		wg.Go(func() {
			if conn, err := n.dialNodeAPI(ctx, peer.NodeId, peer.RpcAddr); err == nil {
				answers[i] = true
				conn.Close()
			}
		})
	}
	wg.Wait()
	for i, peer := range peers {
		if name := (users.Index{Store: n.manager.Store()}).NameOf("nodes", peer.NodeId); answers[i] {
			reached = append(reached, name)
		} else {
			missing = append(missing, name)
		}
	}
	return reached, missing
}
