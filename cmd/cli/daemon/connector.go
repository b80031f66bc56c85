package daemon

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/cli/cli/command"
	endpoints "github.com/docker/cli/cli/context/docker"
	"github.com/moby/moby/client"

	"skein/manager/api/printable"
)

// failureMemory keeps Docker's client, which pings up to four times before a request, from searching five times.
const failureMemory = time.Second

// maxIdleConns lets "logs --follow" keep the connection of each service, on which it has read the past lines.
const maxIdleConns = 64

// connector makes all connections of one command, and hands out only those whose daemon it has checked. It changes the manager between
// connections and never within one, so it sends no request twice.
type connector struct {
	ctx   context.Context // the command's: a search outlives the request that began it
	notes io.Writer
	pool  *http.Transport // for Skein's own requests that may share connections
	load  func() error    // sets search, once
	save  func(change func(*Context)) error

	versions *versionCheck
	spares   spares
	ahead    earlyResponses

	mu       sync.Mutex // held during a search
	search   search
	current  *attempt // the daemon that the command talks to
	lastNote string

	failure atomic.Pointer[connectError] // of the last search, if it failed
}

// connect has Docker's client use a connector. It returns nil for a daemon that is dialled directly.
func connect(ctx context.Context, docker *command.DockerCli, scope Scope, versions *versionCheck) (*connector, error) {
	name := docker.CurrentContext()
	stored, err := readStored(docker, name)
	if err != nil {
		return nil, nil // Docker's client reports that at its first use. Verbs that need no daemon go on.
	}
	host := stored.endpoint.Host
	_, bySSH := machineAt(host)
	address, byTCP := strings.CutPrefix(host, "tcp://")
	behindProxyPath := byTCP && strings.Contains(strings.TrimSuffix(address, "/"), "/")
	if behindProxyPath || name == command.DefaultContextName && !bySSH {
		return nil, nil
	}
	c := &connector{ctx: ctx, notes: docker.Err(), versions: versions}
	c.save = func(change func(*Context)) error { return UpdateContext(docker, name, change) }
	c.load = sync.OnceValue(func() (err error) {
		c.search, err = newSearch(docker, name, scope)
		return err
	})
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if err := c.load(); err != nil {
			return nil, c.fail(&connectError{text: err.Error()})
		}
		return c.dial(ctx)
	}
	// The transport has no TLS, because the connections have it already.
	transport := &http.Transport{DialContext: dial, IdleConnTimeout: 30 * time.Second, MaxIdleConnsPerHost: maxIdleConns}
	c.pool = transport.Clone()
	c.pool.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		limitUnacknowledged(conn, silenceLimit)
		return conn, err
	}

	return c, command.WithAPIClientOptions(
		client.WithHTTPClient(&http.Client{Transport: transport, CheckRedirect: client.CheckRedirect}),
		client.WithHTTPRequestHook(func(req *http.Request) error {
			c.ahead.dropAtWrite(req)
			return nil
		}),
	)(docker)
}

func newSearch(docker command.Cli, name string, scope Scope) (search, error) {
	stored, err := readStored(docker, name)
	if err != nil {
		return search{}, err
	}
	record, err := stored.record()
	if err != nil {
		return search{}, err
	}
	endpoint, err := endpoints.WithTLSData(docker.ContextStore(), name, stored.endpoint)
	if err != nil {
		return search{}, err
	}
	token, _ := Token(docker)
	dial := func(ctx context.Context, host string) (net.Conn, error) {
		if machine, ok := machineAt(host); ok {
			return machine.Dial(ctx, "", "")
		}
		return dialEndpoint(ctx, endpoint, host)
	}
	unverified := strings.HasPrefix(record.Host, "tcp://") && (endpoint.TLSData == nil || endpoint.SkipTLSVerify)
	return search{record: record, scope: scope, token: token, dial: dial, costsLogin: costsLogin, unverified: unverified}, nil
}

// dialEndpoint connects to a host with the certificates of a context.
func dialEndpoint(ctx context.Context, endpoint endpoints.Endpoint, host string) (net.Conn, error) {
	endpoint.Host = host
	options, err := endpoint.ClientOpts()
	if err != nil {
		return nil, err
	}
	api, err := client.New(options...)
	if err != nil {
		return nil, err
	}
	return dialUntilDone(ctx, api.Dialer())
}

// dial stays with one daemon for as long as it answers, because a build or an exec spans several connections.
func (c *connector) dial(ctx context.Context) (net.Conn, error) {
	conn, _, err := c.dialDaemon(ctx)
	return conn, err
}

// dialDaemon is dial, and also returns the daemon that the connection reaches.
func (c *connector) dialDaemon(ctx context.Context) (net.Conn, *attempt, error) {
	var lost *attempt
	for {
		s, current, conn, err := c.choose(lost)
		if err != nil {
			return nil, nil, err
		}

		c.versions.server.Store(current.identity.Server)
		if err := c.versions.refusal(); err != nil {
			if conn != nil {
				_ = conn.Close()
			}
			return nil, nil, refuseToSend(err)
		}

		if conn != nil {
			return conn, current, nil
		}
		if conn := c.spares.take(ctx, current); conn != nil {
			return conn, current, nil
		}

		again := s.open(ctx, current.host)
		if again.reaches(current) {
			c.failure.Store(nil)
			return again.conn, current, nil
		}
		again.close()
		if ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
		if lost != nil {
			return nil, nil, c.fail(s.failure([]attempt{{host: current.host, err: errNoAnswer}}))
		}
		lost = current
	}
}

// choose returns the current daemon. If there is none or it is the lost one, it searches, and may have a connection left from that.
func (c *connector) choose(lost *attempt) (search, *attempt, net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil && c.current != lost {
		return c.search, c.current, nil, nil
	}
	c.current = nil
	if failure := c.failure.Load(); failure != nil && time.Since(failure.when) < failureMemory {
		return search{}, nil, nil, failure
	}
	// After a signal a command may still have to clean up, as by removing its container.
	ctx := c.ctx
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), leaderLimit)
		defer cancel()
	}
	chosen, all := c.search.run(ctx)
	c.spares.keepOnly(chosen)
	if chosen == nil && c.ctx.Err() != nil {
		return search{}, nil, nil, c.ctx.Err()
	}
	if chosen == nil {
		return search{}, nil, nil, c.fail(c.search.failure(all))
	}
	c.failure.Store(nil)
	c.current = chosen
	if note := c.search.note(*chosen, all[0]); note != "" && note != c.lastNote {
		c.lastNote = note
		fmt.Fprintln(c.notes, printable.Text(note))
	}
	c.remember(*chosen)
	return c.search, chosen, chosen.conn, nil
}

// searchAgain has the next connection look for a better manager, after the current one has lost its leader.
func (c *connector) searchAgain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.search.hosts()) > 1 {
		c.current = nil
		c.pool.CloseIdleConnections()
		c.ahead.replace(nil)
	}
}

func (c *connector) connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current != nil
}

func (c *connector) fail(failure *connectError) error {
	failure.when = time.Now()
	c.failure.Store(failure)
	return failure
}

func (c *connector) remember(chosen attempt) {
	before := c.search.record
	if before.Name == command.DefaultContextName { // -H means that one daemon, whoever it is.
		return
	}
	after := before
	after.Logins = maps.Clone(before.Logins) // Attempts that are still ending read the former map.
	after.absorb(chosen)
	c.search.record = after
	if bytes.Equal(before.encode(), after.encode()) {
		return
	}
	// A read-only configuration must not fail the command, which goes on with what it has learned.
	_ = c.save(func(stored *Context) {
		// Another command may have removed the context since, or given it another home or cluster.
		if stored.Host == before.Host && stored.Check(chosen.identity) == nil {
			stored.absorb(chosen)
		}
	})
}

// absorb records what a search has found.
func (c *Context) absorb(found attempt) {
	c.learn(found.host, found.identity)
	if len(found.nodes) == 0 {
		return
	}
	c.SetNodes(found.nodes)
	if c.EndpointFollows {
		c.Endpoint = found.host
	}
}
