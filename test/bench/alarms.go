package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/runtime/backoff"
)

// fitnessPause is shorter than a condition lasts, and long enough to add little to the costs that are measured.
const fitnessPause = 5 * time.Second

// watchFitness looks for false alarms until report is called, which returns an error if a node was marked unfit. It asks the managers, who
// judge the tunnels, and reads the nodes' logs, which also have what never reached a manager.
func (c sized) watchFitness(ctx context.Context) (report func() error) {
	ctx, stop := context.WithCancel(ctx)
	unfit := map[string]string{} // the reason, by host name
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ; ctx.Err() == nil; backoff.Sleep(ctx, fitnessPause) {
			nodes, _ := c.apis[0].NodeList(ctx, client.NodeListOptions{}) // The steps fail if the managers stay away.
			for _, node := range nodes.Items {
				if node.Status.State == swarm.NodeStateReady && node.Status.Message != "" {
					unfit[node.Description.Hostname] = node.Status.Message
				}
			}
		}
	})
	return func() error {
		stop()
		watcher.Wait()
		var errs []error
		for _, n := range c.Nodes {
			host := c.hostname(n)
			log, err := os.ReadFile(filepath.Join(filepath.Dir(n.StateDir), "daemon.log"))
			errs = append(errs, err)
			for line := range strings.Lines(string(log)) {
				if strings.Contains(line, "this node is unfit") {
					unfit[host] = strings.TrimSpace(line)
				}
			}
			if why := unfit[host]; why != "" {
				errs = append(errs, fmt.Errorf("the healthy node %s was marked unfit: %s", host, why))
			}
		}
		fmt.Printf("    nodes marked unfit: %d of %d\n", len(unfit), len(c.Nodes))
		return errors.Join(errs...)
	}
}
