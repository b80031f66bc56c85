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

// underTraffic runs f while one client asks the nodes in turn, and says what became of its requests.
func underTraffic(nodes []*dev.Node, f func() error) (report string, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var client sync.WaitGroup
	client.Go(func() {
		var sent, failed int
		var slowest time.Duration
		var last string
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			began := time.Now()
			if _, err := visit(nodes[sent%len(nodes)]); err != nil {
				failed, last = failed+1, ": "+err.Error()
			}
			sent, slowest = sent+1, max(slowest, time.Since(began))
		}
		report = fmt.Sprintf("%d requests, the slowest %s, %d failed%s", sent, ms(slowest), failed, last)
	})
	err = f()
	cancel()
	client.Wait()
	return report, err
}
