package gateway

import (
	"net"
	"net/http"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

// Socket is the handler of the node's unix socket. Whoever can open that is root on the node, and on a manager an admin of the cluster.
func (g *Gateway) Socket() http.Handler { return g.handler((*call).fromSocket) }

func (c *call) fromSocket() error {
	c.setAuthor(api.Author{Node: c.Hostname, UID: peerUID(dockerapi.Conn(c.r))})
	if err := c.refuseOldClient(); err != nil {
		return err
	}

	token := c.token()
	switch {
	case c.cluster == nil && token != nil: // nobody can check it
		return dockerapi.ErrNoSwarm
	case c.cluster == nil:
		return c.serveHere()
	case c.cluster.Manager != nil && token != nil:
		return c.serveUser(token)
	case c.cluster.Manager != nil:
		return c.serveManager()
	case !c.needsManager():
		return c.serveHere()
	}
	conn, err := c.cluster.DialManager(c.r.Context())
	switch {
	case err == nil:
		return c.relay(conn, "a manager", http.Header{account.TokenHeader: c.r.Header.Values(account.TokenHeader)})
	case token == nil: // the node's own answers do not depend on managers
		return c.serveHere()
	}
	return errkind.Unavailable("pass the request on to a manager: %v: try again, or ask on a manager", err)
}

// token is the proof of the request's token, nil without one. An empty token is a wrong one: an unset variable must not make an admin.
func (c *call) token() *api.Proof {
	if len(c.r.Header.Values(account.TokenHeader)) == 0 {
		return nil
	}
	return api.NewProof(api.ProofSecret, []byte(c.r.Header.Get(account.TokenHeader)))
}

// needsManager reports whether a worker passes a request on. With a token that includes its own tasks, so that a user has the same
// rights and the same name in events on whichever node a task runs.
func (c *call) needsManager() bool {
	switch {
	case !c.mayBeTask():
		return c.aboutCluster()
	case !c.isHere():
		return true
	case c.token() == nil:
		return false
	case c.route.Kind == "exec":
		author, _ := c.ExecAuthor(c.route.Ref)
		return author.User != ""
	}
	task, _ := c.TaskOf(c.route.Ref)
	return task != ""
}

// aboutCluster reports whether a route is one that managers answer for workers, besides those on containers.
func (c *call) aboutCluster() bool {
	return c.by() == endpoint.Leader || c.by() == endpoint.AnyManager ||
		slices.Contains([]string{"services", "tasks", "secrets", "configs"}, c.route.Kind) || c.route.Kind == "nodes" && c.r.Method == http.MethodGet
}

// peerUID is the account at the other end of a unix socket, "" if that is not known.
func peerUID(conn net.Conn) string {
	if cred := peerCredentials(conn); cred != nil {
		return strconv.FormatUint(uint64(cred.Uid), 10)
	}
	return ""
}

// peerCredentials returns nil for what is no unix socket.
func peerCredentials(conn net.Conn) (cred *unix.Ucred) {
	uc, ok := conn.(*net.UnixConn)
	if !ok {
		return nil
	}
	raw, err := uc.SyscallConn()
	if err != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) {
		if found, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			cred = found
		}
	})
	return cred
}
