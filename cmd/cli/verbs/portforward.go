package verbs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/portforward"
	"skein/manager/api/printable"
)

// maxForwarded bounds the open connections of one port; further ones wait. Each takes one of the daemon's, which all its clients share.
const maxForwarded = 256

// ForwardCommand is "port-forward".
func ForwardCommand(c daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use:   "port-forward SERVICE|TASK|CONTAINER [LOCAL:]PORT...",
		Short: "Reach TCP ports of a service from this machine",
		Long: "Listen on 127.0.0.1 and pass each connection to a port of a healthy task, until interrupted. The port need not be published.\n" +
			"LOCAL is PORT unless given; 0 takes a free one. It needs the rights of exec.",
		Example:           "  skein port-forward shop_db 5432\n  skein port-forward shop_web.2 8080:80 0:9090",
		Args:              dockercli.RequiresMinArgs(2),
		ValidArgsFunction: c.CompleteSpecs("/services"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return (&forwarder{Client: c, cmd: cmd, name: args[0]}).run(args[1:])
		},
	}
}

type forwarder struct {
	daemon.Client
	cmd  *cobra.Command
	name string

	mu        sync.Mutex // guards container and the output
	container string     // gets all connections for as long as it answers
}

type portPair struct{ local, remote uint16 }

func parsePair(text string) (portPair, error) {
	first, second, two := strings.Cut(strings.TrimSuffix(text, "/tcp"), ":")
	if !two {
		second = first
	} else if first == "" {
		first = "0"
	}
	local, err1 := strconv.ParseUint(first, 10, 16)
	remote, err2 := strconv.ParseUint(second, 10, 16)
	if err1 != nil || err2 != nil || remote == 0 {
		return portPair{}, fmt.Errorf("invalid port %.100q: want PORT or LOCAL:PORT, of TCP and up to 65535", text)
	}
	return portPair{uint16(local), uint16(remote)}, nil
}

func (f *forwarder) run(args []string) (err error) {
	pairs := make([]portPair, len(args))
	for i, text := range args {
		if pairs[i], err = parsePair(text); err != nil {
			return err
		}
	}
	if f.container, err = f.find(); err != nil {
		return err
	}
	listeners := make([]*net.TCPListener, len(pairs))
	for i, p := range pairs {
		if err := f.Ask(f.cmd, http.MethodPost, forwardPath(f.container, p.remote), nil, nil); errdefs.IsNotFound(err) {
			return fmt.Errorf("%w: container %s is gone", err, f.container)
		} else if err != nil {
			return err
		}
		at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), p.local)
		if listeners[i], err = net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(at)); err != nil {
			return fmt.Errorf("%w: choose another local port with LOCAL:%d", err, p.remote)
		}
		defer listeners[i].Close()
	}
	for i, l := range listeners {
		fmt.Fprintf(f.cmd.OutOrStdout(), "Forwarding %s to port %d of %s\n", l.Addr(), pairs[i].remote, printable.Line(f.container))
	}
	g, ctx := errgroup.WithContext(f.cmd.Context())
	for i, l := range listeners {
		g.Go(func() error { return f.accept(ctx, l, pairs[i].remote) })
	}
	if err := g.Wait(); f.cmd.Context().Err() == nil {
		return err
	}
	return f.cmd.Context().Err()
}

func forwardPath(container string, port uint16) string {
	return fmt.Sprintf("/containers/%s%s?port=%d", url.PathEscape(container), portforward.Verb, port)
}

// slotName is a task's name as "service ps" shows it: the service, and a slot or a node's id.
var slotName = regexp.MustCompile(`^([^.]+)\.[0-9a-z]+$`)

// find returns the name of a container: of a healthy task of the service, of the running task of a slot, or the one that was named.
func (f *forwarder) find() (string, error) {
	service, slot := f.name, false
	if m := slotName.FindStringSubmatch(f.name); m != nil {
		service, slot = m[1], true
	}
	var tasks []api.TaskContainer
	err := f.Get(f.cmd, "/skein/containers?"+url.Values{"service": {service}}.Encode(), &tasks)
	if err != nil || service == "" {
		var c struct{ Name string }
		if f.Get(f.cmd, "/containers/"+url.PathEscape(f.name)+"/json", &c) == nil && c.Name != "" {
			return strings.TrimPrefix(c.Name, "/"), nil
		}
		return "", errors.Join(fmt.Errorf("no service or container %.200q can be reached", f.name), err)
	}
	starting := ""
	for _, t := range tasks {
		switch named := slot && strings.HasPrefix(t.Name, f.name+"."); {
		case t.Ready && (named || !slot):
			return t.Name, nil
		case named && t.ID != "":
			starting = t.Name
		}
	}
	if starting == "" {
		return "", fmt.Errorf(`%s has no healthy task that you may see: look at "skein service ps %s", and name a task to reach one that is starting`, f.name, service)
	}
	return starting, nil
}

// accept serves a listener until ctx is done.
func (f *forwarder) accept(ctx context.Context, l *net.TCPListener, port uint16) error {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { l.Close() })
	var open errgroup.Group
	open.SetLimit(maxForwarded)
	for {
		conn, err := l.AcceptTCP()
		if err != nil {
			cancel()
			return errors.Join(err, open.Wait())
		}
		open.Go(func() error {
			if err := f.serve(ctx, conn, port); err != nil && ctx.Err() == nil {
				f.say(err.Error())
			}
			return nil
		})
	}
}

func (f *forwarder) serve(ctx context.Context, conn *net.TCPConn, port uint16) error {
	reset := func() {
		_ = conn.SetLinger(0)
		conn.Close()
	}
	stream, err := f.connect(port)
	if err != nil {
		reset()
		return err
	}
	defer context.AfterFunc(ctx, func() {
		reset()
		stream.Close()
	})()
	if err := portforward.Join(conn, stream); errors.Is(err, portforward.ErrCut) { // other errors are the local program's own doing
		return fmt.Errorf("port %d: %w", port, err)
	}
	return nil
}

// connect opens a stream to the container, or else to the one that has taken its place.
func (f *forwarder) connect(port uint16) (io.ReadWriteCloser, error) {
	f.mu.Lock()
	last := f.container
	f.mu.Unlock()
	stream, err := f.upgrade(last, port)
	if err == nil {
		return stream, nil
	}
	next, _ := f.find() // the first error says more
	if next == "" || next == last {
		return nil, err
	}
	f.mu.Lock()
	f.container = next
	f.mu.Unlock()
	f.say("Forwarding to " + next)
	return f.upgrade(next, port)
}

func (f *forwarder) upgrade(container string, port uint16) (io.ReadWriteCloser, error) {
	body, err := f.Request(f.cmd, http.MethodPost, forwardPath(container, port), http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}, nil)
	if err != nil {
		return nil, err
	}
	stream, ok := body.(io.ReadWriteCloser)
	if !ok {
		body.Close()
		return nil, errors.New("the daemon did not upgrade the connection: a proxy before it must pass upgrades on")
	}
	return stream, nil
}

func (f *forwarder) say(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fmt.Fprintln(f.cmd.ErrOrStderr(), printable.Line(text))
}
