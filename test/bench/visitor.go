package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"skein/cmd/dev"
)

const siteHost = "shop.test"

// visit asks a node for the routed site.
func visit(node *dev.Node) (string, error) {
	req, _ := http.NewRequest(http.MethodGet, "http://"+node.Address, nil) // an address is a valid host
	req.Host = siteHost
	resp, err := (&http.Client{Timeout: waitTime, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s through %s: %s", resp.Status, node.Name, body)
	}
	return string(body), err
}

// traffic says what became of a client's requests.
type traffic struct {
	sent, failed int
	slowest      time.Duration
	lastErr      error
}

func (t traffic) String() string {
	text := fmt.Sprintf("%d requests, the slowest %s, %d failed", t.sent, ms(t.slowest), t.failed)
	if t.lastErr != nil {
		text += ": " + t.lastErr.Error()
	}
	return text
}

// underTraffic runs f while one client asks the nodes in turn.
func underTraffic(nodes []*dev.Node, f func() error) (requests traffic, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var client sync.WaitGroup
	client.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			began := time.Now()
			if _, err := visit(nodes[requests.sent%len(nodes)]); err != nil {
				requests.failed++
				requests.lastErr = err
			}
			requests.sent++
			requests.slowest = max(requests.slowest, time.Since(began))
		}
	})
	err = f()
	cancel()
	client.Wait()
	return requests, err
}
