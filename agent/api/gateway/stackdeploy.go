package gateway

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
)

const (
	// stackDeployIdle is how long a client that has listed a stack is remembered after its last request.
	stackDeployIdle = 2 * time.Minute
	// maxStackDeploys is the number of clients from which those that have written nothing are forgotten early.
	maxStackDeploys = 1000
)

// stackDeployKinds are the kinds of routes by which docker stack deploy is recognized.
var stackDeployKinds = []string{"services", "networks", "secrets", "configs", "distribution", "_ping"}

// stackDeploys recognizes docker stack deploy, which has no route of its own. It lists the networks or services of its stack and then writes
// objects. No other command of Docker's does that but stack rm, which also lists its secrets and configs.
type stackDeploys struct {
	mu       sync.Mutex
	byClient map[any]stackDeploy // by the result of clientOf
}

// stackDeploy is a command that has listed a stack, and so may be a deploy.
type stackDeploy struct {
	stack       string
	key         string // tells the leader which requests belong to one command
	hasWritten  bool
	lastRequest time.Time
}

func (d stackDeploy) isIdle() bool { return time.Since(d.lastRequest) > stackDeployIdle }

// observe notes a request. If the leader must be told of it, observe returns the deploy that it belongs to, and true.
func (s *stackDeploys) observe(c *call) (stackDeploy, bool) {
	isDockerClient := strings.HasPrefix(c.r.UserAgent(), "Docker-Client/")
	if !isDockerClient || !slices.Contains(stackDeployKinds, c.route.Kind) {
		return stackDeploy{}, false
	}
	client := clientOf(dockerapi.Conn(c.r))
	listedStack := c.listedStack()

	s.mu.Lock()
	defer s.mu.Unlock()

	// The client is put back below only if its command can still be a deploy.
	deploy := s.byClient[client]
	delete(s.byClient, client)

	startsCommand := c.route.Kind == "_ping" && c.r.Method == http.MethodHead
	if startsCommand {
		return deploy, false
	}

	listsOtherStack := listedStack != "" && listedStack != deploy.stack
	if deploy.isIdle() || listsOtherStack {
		s.forgetStaleClients()
		deploy = stackDeploy{stack: listedStack, key: api.NewID()}
	}

	// A proxy may put several commands on one connection. Only service update names where its credentials are from.
	isServiceUpdate := c.r.URL.Query().Has("registryAuthFrom")
	isStackRemoval := listedStack != "" && (c.route.Kind == "secrets" || c.route.Kind == "configs")
	if deploy.stack == "" || isStackRemoval || isServiceUpdate {
		return deploy, false
	}

	writes := c.r.Method == http.MethodPost || c.route.Pattern(c.r.Method) == "DELETE /services/{id}"
	deploy.lastRequest = time.Now()
	deploy.hasWritten = deploy.hasWritten || writes
	s.byClient[client] = deploy

	// A registry may be slow, and the leader must not take that pause between two writes for the end of the command.
	waitsForRegistry := deploy.hasWritten && c.route.Kind == "distribution"
	return deploy, writes || waitsForRegistry
}

// forgetStaleClients keeps the map small, since no request says that a command has ended. The caller holds s.mu.
func (s *stackDeploys) forgetStaleClients() {
	maps.DeleteFunc(s.byClient, func(_ any, deploy stackDeploy) bool {
		isFull := len(s.byClient) >= maxStackDeploys
		return deploy.isIdle() || (isFull && !deploy.hasWritten)
	})
}

// clientOf returns a key that is equal for all requests of one command. That is its process, because a busy client may open another
// connection. If the process is unknown, or may be a proxy for many clients, it is the connection.
func clientOf(conn net.Conn) any {
	peer := peerCredentials(conn)
	if peer == nil {
		return conn
	}

	program, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", peer.Pid)) // A process that cannot be read is unknown.
	if string(program) != "docker\n" {
		return conn
	}
	return peer.Pid
}

// listedStack returns the stack by whose label a request filters, or "".
func (c *call) listedStack() string {
	var filters struct{ Label map[string]bool }
	_ = json.Unmarshal([]byte(c.r.URL.Query().Get("filters")), &filters) // The handler reports a malformed filter.

	for label := range filters.Label {
		if stack, ok := strings.CutPrefix(label, api.StackLabel+"="); ok {
			return stack
		}
	}
	return ""
}
