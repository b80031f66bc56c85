package gateway

import (
	"cmp"
	"encoding/json"
	"net"
	"net/http"

	"github.com/containerd/errdefs"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
)

// Headers of a request that a manager has allowed.
const (
	taskHeader    = "X-Skein-Task"
	authorHeader  = "X-Skein-Author"  // JSON of api.Author
	volumesHeader = "X-Skein-Volumes" // JSON of stackvolume.Condition
)

// Peers returns listener and handler for other nodes. The connections of l are a Conn with the method Peer() api.NodeIdentity.
func (g *Gateway) Peers(l net.Listener) (net.Listener, http.Handler) {
	return tlsListener{l}, g.handler((*call).fromPeer)
}

func (c *call) fromPeer() error {
	// One request a connection: what a client sends into a stream can never be read as a further request of the node that relays it.
	c.w.Header().Set("Connection", "close")
	c.r = c.r.WithContext(dockerapi.Relayed(c.r.Context()))
	if c.cluster == nil {
		return dockerapi.ErrNotPartOfSwarm
	}
	peer := dockerapi.Conn(c.r).(tlsConn).Conn.(interface{ Peer() api.NodeIdentity }).Peer()
	role, err := c.cluster.Role(c.r.Context(), peer)
	if err != nil {
		return err
	}
	task, fromManager := c.r.Header.Get(taskHeader), role == api.RoleManager && peer.Role == api.RoleManager
	switch {
	case c.r.ProtoMajor != 1:
		return errkind.Denied("nodes relay requests in HTTP/1.1 only")
	case fromManager && c.by() == endpoint.NodeInPath: // needs neither author nor task
		return c.answerRow()
	case fromManager && c.by() == endpoint.NodeInQuery: // needs the author, and no task
	case task == "":
		return c.fromWorker(peer.NodeID)
	case !fromManager:
		return errkind.Denied("node %s is no manager: only managers open containers of other nodes", peer.NodeID)
	}
	var author api.Author
	if err := json.Unmarshal([]byte(c.r.Header.Get(authorHeader)), &author); err != nil {
		return errkind.Invalid("header %s: %v", authorHeader, err)
	}
	if err := json.Unmarshal([]byte(cmp.Or(c.r.Header.Get(volumesHeader), "null")), &c.volumes); err != nil {
		return errkind.Invalid("header %s: %v", volumesHeader, err)
	}
	c.setAuthor(author)
	if c.by() == endpoint.NodeInQuery {
		return c.answerRow()
	}
	return c.serveTask(task)
}

// fromWorker answers a client of a worker's socket, as the user of its token, or else as the user that the worker may act as.
func (c *call) fromWorker(node string) error {
	if !c.route.OnContainer() && !c.aboutCluster() {
		return errkind.Denied("%s %.200s is not answered for other nodes: ask on a manager", c.r.Method, c.r.URL.Path)
	}
	if _, err := c.manager(); err != nil {
		return err
	}
	c.via = node

	// A worker that is too old itself passes on the requests of old clients.
	if err := c.refuseOldClient(); err != nil {
		return err
	}

	c.route.Apply(c.r)
	if token := c.token(); token != nil {
		return c.serveUser(token)
	}
	if c.route.OnContainer() { // what is nowhere else is not found, with rights or without
		if t, err := c.locate(); errdefs.IsNotFound(err) || err == nil && t.NodeID == node {
			return c.notFound()
		}
	}
	err := c.serveUser(&api.Proof{Kind: api.ProofNode, Value: node})
	switch {
	case !errdefs.IsUnauthorized(err):
		return err
	case c.route.OnContainer() || c.route.Row != nil && c.route.Kind != "skein/services": // those answer as Docker's routes of services do
		// The code tells this from a wrong token, so that the web UI shows the worker's own machine.
		return reason.NotManager.Mark(errkind.Denied("a worker reaches other nodes only with a user's token: set SKEIN_TOKEN (for docker: DOCKER_CUSTOM_HEADERS=%s=TOKEN), "+
			"or have an admin run: skein token create USER --node %s", account.TokenHeader, shellquote.Word(node)))
	}
	return dockerapi.ErrNotManager
}

// serveTask answers a request that a manager allowed for one task of this node.
func (c *call) serveTask(task string) error {
	if !c.route.OnContainer() {
		return errkind.Denied("%s %.200s is not about a container", c.r.Method, c.r.URL.Path)
	}
	if c.route.Kind == "exec" {
		// Events show the ids of execs, and somebody else's may be privileged.
		author, ok := c.ExecAuthor(c.route.Ref)
		if !ok || api.TaskOfExec(c.route.Ref) != task || author.User != api.AuthorFrom(c.r.Context()).User {
			return c.notFound()
		}
	} else if has, _ := c.TaskOf(c.route.Ref); has != task {
		return c.notFound()
	} else if c.volumes != nil {
		if err := c.CheckVolumes(c.route.Ref, *c.volumes); err != nil {
			return err
		}
	}
	c.route.Apply(c.r)
	return c.serveHere()
}
