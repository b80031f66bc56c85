package machine

import (
	"context"
	_ "embed" // machine.sh
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sync/errgroup"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/manager/api/endpoint"
	"skein/runtime/backoff"
)

//go:embed machine.sh
var script string

// facts are the lines KEY=VALUE of the script, among whatever a login prints.
type facts map[string][]string

func (f facts) get(key string) string {
	if len(f[key]) == 0 {
		return ""
	}
	return f[key][len(f[key])-1]
}

func (f facts) is(key string) bool { return f.get(key) == "yes" }

func parseFacts(text string) facts {
	f := facts{}
	for line := range strings.Lines(text) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			f[key] = append(f[key], value)
		}
	}
	return f
}

// host is a machine, and what is known of it.
type host struct {
	remote.Machine
	facts   facts
	nodeID  string     // empty: it is in no cluster
	manages bool       // it is a manager
	address netip.Addr // under which the other nodes reach it
}

func (h *host) run(ctx context.Context, stdin io.Reader, args ...string) (string, error) {
	return h.Run(ctx, stdin, append([]string{"sh", "-c", strings.ReplaceAll(script, "\r", ""), "skein-machine"}, args...)...) // a checkout on Windows may have CRLF
}

// do runs a verb of the script for its effect.
func (h *host) do(ctx context.Context, what string, args ...string) error {
	_, err := h.run(ctx, nil, args...)
	return h.failed(what, err)
}

func (h *host) failed(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("machine %s: %s: %w", h, what, err)
}

// api returns a client of its daemon.
func (h *host) api() *client.Client {
	c, err := client.New(client.WithHost("http://skein"), client.WithDialContext(h.Dial))
	if err != nil {
		panic(err) // options that cannot fail
	}
	return c
}

// get reads one of Skein's own routes.
func (h *host) get(ctx context.Context, path string, into any) error {
	return h.ask(ctx, http.MethodGet, path, into)
}

func (h *host) ask(ctx context.Context, method, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://skein"+path, nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Transport{DisableKeepAlives: true, DialContext: h.Dial}).RoundTrip(req)
	if err != nil {
		return h.failed("ask its daemon", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return h.failed("ask its daemon", endpoint.ReadFailure(resp))
	}
	return h.failed("read its daemon's answer", json.NewDecoder(io.LimitReader(resp.Body, daemon.MaxAnswer)).Decode(into))
}

func (h *host) readFacts(ctx context.Context) error {
	out, err := h.run(ctx, nil, "facts")
	h.facts = parseFacts(out)
	return h.failed("look at it", err)
}

// readMembership waits for a join that an earlier run has left under way.
func (h *host) readMembership(ctx context.Context) error {
	api := h.api()
	defer api.Close()
	return h.failed("ask its daemon", await(ctx, time.Minute, func(ctx context.Context) error {
		r, err := api.Info(ctx, client.InfoOptions{})
		s := r.Info.Swarm
		if err == nil && s.LocalNodeState != "inactive" && s.LocalNodeState != "active" {
			err = fmt.Errorf(`its part in a cluster is %s: see "skein info" there`, s.LocalNodeState)
		}
		if h.nodeID, h.manages = s.NodeID, s.ControlAvailable; s.NodeAddr != "" {
			h.address, _ = netip.ParseAddr(s.NodeAddr) // checked where it is needed
		}
		return err
	}))
}

// closed returns the addresses that take no TCP connection from the machine.
func (h *host) closed(ctx context.Context, port string, addresses ...string) ([]string, error) {
	out, err := h.run(ctx, nil, append([]string{"reach", port}, addresses...)...)
	return parseFacts(out)["closed"], h.failed("try its paths", err)
}

const (
	minKernelMajor, minKernelMinor = 5, 15
	minFreeKiB                     = 1 << 20
)

func (f facts) arch() string {
	return map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[f.get("arch")]
}

// lacks says what keeps a machine that is in no cluster from becoming a node.
func (f facts) lacks() (problems []string) {
	note := func(wrong bool, format string, args ...any) {
		if wrong {
			problems = append(problems, fmt.Sprintf(format, args...))
		}
	}
	if f.get("system") != "Linux" {
		return []string{fmt.Sprintf("it runs %q, and a node needs Linux", f.get("system"))}
	}
	var major, minor int
	_, _ = fmt.Sscanf(f.get("kernel"), "%d.%d", &major, &minor) // what cannot be read is too old
	// The kernel of Red Hat's family 9 is called 5.14, and has had years of later changes.
	old := major < minKernelMajor || major == minKernelMajor && minor < minKernelMinor && !strings.Contains(f.get("kernel"), ".el9")
	note(old, "its kernel %s is too old: install Linux %d.%d or newer, and reboot", f.get("kernel"), minKernelMajor, minKernelMinor)
	note(f.arch() == "", "its processor is %s: Skein runs on amd64 and arm64", f.get("arch"))
	note(!f.is("systemd"), "it does not run systemd: install Skein there by hand, and join it with \"skein swarm join\"")
	note(f.get("format") == "" && !f.is("installed"), "it has neither dpkg nor rpm: install Skein there from the archive, and add it again")
	free, dir, _ := strings.Cut(f.get("free"), " ")
	kib, _ := strconv.Atoi(free)
	note(kib < minFreeKiB, "the disk of %s is full: it has %d MiB free, and needs %d; delete something, or enlarge it", dir, kib>>10, minFreeKiB>>10)
	note(f.is("member"), "it has the state of a cluster's node, and its daemon does not run: start it with \"systemctl start skein\", or move /var/lib/skein away")
	note(f.is("port2377") && !f.is("member"), "another program has its port 2377, as Docker's Swarm does: have Docker leave that first")
	return problems
}

// each works on all hosts side by side, and returns all errors.
func each(hosts []*host, f func(*host) error) error {
	errs := make([]error, len(hosts))
	var g errgroup.Group
	g.SetLimit(8)
	for i, h := range hosts {
		g.Go(func() error { errs[i] = f(h); return nil })
	}
	return errors.Join(append(errs, g.Wait())...)
}

// await repeats a check until it passes. After the limit it returns why it did not.
func await(ctx context.Context, limit time.Duration, check func(context.Context) error) error {
	for end := time.Now().Add(limit); ; {
		once, cancel := context.WithTimeout(ctx, 30*time.Second)
		err := check(once)
		cancel()
		if err == nil || time.Now().After(end) {
			return err
		}
		if err := backoff.Sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}
