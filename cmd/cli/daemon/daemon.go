// Package daemon is the command line's client of a daemon: which one it is, who asks, and the requests of Skein's own routes.
// Docker's routes go through docker/cli's client, on the same address and with the same token.
package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/flags"
	"github.com/spf13/cobra"

	"skein/manager/api/account"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// MaxAnswer bounds what a daemon may send as one JSON value.
const MaxAnswer = 64 << 20

// Client connects when it is first used. The daemon's errors have the kinds of package errdefs.
type Client struct {
	// Docker has the client for Docker's routes, the terminal and the user's configuration.
	Docker func(cmd *cobra.Command) (command.Cli, error)

	session    *session
	repeatable bool
}

// Repeatable returns a client for JSON requests that are harmless to send again, and whose caller does so after a lost connection.
// They share connections as reads do. The client itself repeats no write.
func (c Client) Repeatable() Client {
	c.repeatable = true
	return c
}

// session is what the copies of a Client share.
type session struct {
	scope     Scope
	connector *connector    // nil before the first use, and for a daemon that is dialled directly
	guard     *contextGuard // nil unless DOCKER_CONTEXT may mislead the user
	versions  versionCheck

	usesCurrentContext bool // no flag or variable names a daemon
}

// SetScope limits which daemons of a context are used. It must come before the client's first use.
func (c Client) SetScope(scope Scope) { c.session.scope = scope }

func (c Client) connector() *connector {
	if c.session == nil {
		return nil
	}
	return c.session.connector
}

// New returns the client of the daemon that the root's flags will name. It reads no file before its first use, so verbs that need no
// daemon start fast and without a home directory.
func New(docker *command.DockerCli, options *flags.ClientOptions) Client {
	var once sync.Once
	var err error
	s := &session{}
	return Client{session: s, Docker: func(cmd *cobra.Command) (command.Cli, error) {
		once.Do(func() { err = s.initialize(cmd, docker, options) })
		return docker, err
	}}
}

func (s *session) initialize(cmd *cobra.Command, docker *command.DockerCli, options *flags.ClientOptions) error {
	if err := passToken(); err != nil {
		return err
	}
	if options.ConfigDir != "" {
		config.SetDir(options.ConfigDir)
	}
	s.usesCurrentContext = len(options.Hosts) == 0 && cmp.Or(options.Context, os.Getenv("SKEIN_HOST"), os.Getenv("DOCKER_HOST")) == ""
	if s.usesCurrentContext {
		options.Context = CurrentContext()
	}
	host, err := chooseHost(options.Hosts, options.Context, os.Getenv)
	if err != nil {
		return err
	}
	if host != "" {
		options.Hosts, options.Context = []string{host}, ""
	}
	options.SetDefaultOptions(cmd.Root().Flags())
	if err := docker.Initialize(options, command.WithBaseContext(cmd.Context()), command.WithUserAgent(UserAgent()), withClaim(), withLostRaces()); err != nil {
		return err
	}

	if s.usesCurrentContext {
		s.guard, err = guardContext(cmd, docker)
		if err != nil {
			return err
		}
	}

	// The verb's own context may have the deadline of one request.
	s.connector, err = connect(cmd.Root().Context(), docker, s.scope, &s.versions)
	if err != nil || s.connector != nil {
		return err
	}
	return s.versions.watchDockerClient(docker)
}

// Get reads the JSON at a path.
func (c Client) Get(cmd *cobra.Command, path string, into any) error {
	return c.Ask(cmd, http.MethodGet, path, nil, into)
}

// Ask sends body, if any, as JSON, and reads the answer into into, if that is not nil.
func (c Client) Ask(cmd *cobra.Command, method, path string, body, into any) error {
	answer, err := c.Request(cmd, method, path, nil, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	if into == nil {
		return nil
	}

	bounded := io.LimitReader(answer, MaxAnswer)
	if err := json.NewDecoder(bounded).Decode(into); err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, bounded) // A connection is reused only after the very end of a response.
	return nil
}

// Request is Ask for streams: it returns the answer to read. A body that is a reader is sent as it is.
func (c Client) Request(cmd *cobra.Command, method, path string, header http.Header, body any) (io.ReadCloser, error) {
	docker, err := c.Docker(cmd)
	if err != nil {
		return nil, err
	}
	req, err := newRequest(cmd.Context(), docker, method, path, header, body)
	if err != nil {
		return nil, err
	}
	if err := c.guard().checkRequest(req); err != nil {
		return nil, err
	}

	resp, err := c.send(docker, path, req)
	var unread inputError
	var notSent *connectError
	switch {
	case errors.As(err, &unread):
		return nil, unread.error
	case err != nil && cmd.Context().Err() != nil:
		return nil, cmd.Context().Err() // by a signal
	case errors.As(err, &notSent) && notSent.refusal != nil:
		return nil, notSent
	case notSent != nil:
		return nil, reason.NoDaemon.Mark(notSent)
	case err != nil && c.connector() != nil:
		return nil, reason.NoDaemon.Mark(lostConnection(method, errors.Unwrap(err)))
	case err != nil:
		return nil, reason.NoDaemon.Mark(errors.New(CannotConnect(docker.DockerEndpoint().Host, err.Error())))
	case resp.StatusCode/100 == 2 || resp.StatusCode == http.StatusSwitchingProtocols:
		return resp.Body, nil
	}
	err = endpoint.ReadFailure(resp)
	if reason.Is(err, reason.NoLeader) && c.connector() != nil {
		c.connector().searchAgain()
	}
	return nil, errkind.Reword(err, "Error response from daemon: %v", err)
}

func newRequest(ctx context.Context, docker command.Cli, method, path string, header http.Header, body any) (*http.Request, error) {
	content, contentType, err := encode(body)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://skein"+path, content)
	if err != nil {
		return nil, err
	}

	maps.Copy(req.Header, header)
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("User-Agent", UserAgent())
	req.Header.Set(project.ClaimHeader, OwnClaim())
	if token, ok := Token(docker); ok {
		req.Header.Set(account.TokenHeader, token)
	}
	return req, nil
}

// send returns the response that was read ahead for a request, or else asks the daemon.
func (c Client) send(docker command.Cli, path string, req *http.Request) (*http.Response, error) {
	if connector := c.connector(); connector != nil {
		connector.ahead.dropAtWrite(req)
		if early := connector.ahead.take(path); early != nil {
			return early.Response, nil
		}
	}

	transport := c.transport(docker, req.Method) // This has Docker's client ping a daemon that is dialled directly.
	if err := c.oldDaemonRefusal(); err != nil {
		return nil, refuseToSend(err)
	}
	return (&http.Client{Transport: transport}).Do(req)
}

// transport lets reads share connections, each of which costs a check and, over SSH, a process on the machine. A write gets a new one:
// on a connection that has died while idle, its outcome would be unknown.
func (c Client) transport(docker command.Cli, method string) *http.Transport {
	repeatable := c.repeatable || method == http.MethodGet
	if connector := c.connector(); connector != nil && repeatable {
		return connector.pool
	}
	api := docker.Client()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if c.connector() == nil && strings.HasPrefix(api.DaemonHost(), "tcp://") {
			conn, err := dialTCP(ctx, api.Dialer())
			if repeatable {
				limitUnacknowledged(conn, silenceLimit)
			}
			return conn, err
		}
		return api.Dialer()(ctx)
	}
	return &http.Transport{DisableKeepAlives: true, DialContext: dial}
}

func encode(body any) (content io.Reader, contentType string, err error) {
	switch body := body.(type) {
	case nil:
		return nil, "application/json", nil
	case io.Reader:
		return input{body}, "application/octet-stream", nil
	}
	b, err := json.Marshal(body)
	return bytes.NewReader(b), "application/json", err
}

// input marks the errors of what a request sends, which are not the daemon's.
type input struct{ io.Reader }

type inputError struct{ error }

func (i input) Read(p []byte) (int, error) {
	n, err := i.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = inputError{err}
	}
	return n, err
}
