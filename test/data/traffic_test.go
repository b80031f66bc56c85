package data

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"skein/cmd/dev"
	"skein/test/lib/lab"
)

// The ports at which each node serves the service site.
const (
	sitePort  = "8080"
	routePort = "80"
)

// callOfAnotherTask has a task of the site call the site by its name, which tries the encrypted network. Traffic does not use it:
// without WireGuard in the kernel, that network pauses with each daemon.
const callOfAnotherTask = "/fetch?url=http://site:8080/"

// createSite runs a web app on every node, on an encrypted network and with a published port. Every release can do that.
func (s *shop) createSite(flags ...string) {
	s.t.Helper()
	s.do(manager, "", "network", "create", "--driver", "overlay", "--opt", "encrypted", "inner")
	create := []string{"service", "create", "--quiet", "--name", "site", "--mode", "global", "--network", "inner", "--publish", sitePort + ":8080",
		"--update-monitor", "1s", "--label", "skein.node.down-grace=5m"}
	s.do(manager, "", slices.Concat(create, flags, []string{s.Image("v1")})...)
	s.awaitSite(s.Nodes, sitePort)
}

// awaitSite waits until the nodes serve the site at some ports, by whichever task.
func (s *shop) awaitSite(nodes []*dev.Node, ports ...string) {
	s.t.Helper()
	for _, n := range nodes {
		for _, port := range ports {
			s.Eventually(lab.Patience, n.Name+" serves the site at port "+port, func() (bool, string) {
				for range 2 * len(s.Nodes) {
					if err := requestSite(n, port, callOfAnotherTask); err != nil {
						return false, err.Error()
					}
				}
				return true, ""
			})
		}
	}
}

// sendTraffic requests the site at some ports of some nodes until stop is called. The test fails if a request does.
func (s *shop) sendTraffic(nodes []*dev.Node, ports ...string) (stop func()) {
	s.t.Helper()
	s.awaitSite(nodes, ports...)

	ctx, cancel := context.WithCancel(s.t.Context())
	var visitors sync.WaitGroup
	for _, n := range nodes {
		for _, port := range ports {
			visitors.Go(func() { s.visitSite(ctx, n, port) })
		}
	}

	stop = func() {
		cancel()
		visitors.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

func (s *shop) visitSite(ctx context.Context, n *dev.Node, port string) {
	sent := 0
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		sent++
		if err := requestSite(n, port, "/"); err != nil {
			s.t.Errorf("request %d to port %s of %s has failed at %s: %v", sent, port, n.Name, time.Now().Format(time.StampMilli), err)
			return
		}
	}
	s.t.Logf("%d requests to port %s of %s have succeeded", sent, port, n.Name)
}

func requestSite(n *dev.Node, port, path string) error {
	request, err := http.NewRequest(http.MethodGet, "http://"+net.JoinHostPort(n.Address, port)+path, nil)
	if err != nil {
		return err
	}
	request.Host = "site.test"

	browser := http.Client{Timeout: lab.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := browser.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}
