package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
)

// socketHAProxy has an admin socket, through which servers are added without a reload. A reload would forget the counts.
var socketHAProxy = peerProxy{"haproxy", "-db -f CONFIG", `global
	stats socket DIR/haproxy.sock level admin
defaults
	mode http
	balance leastconn
	timeout connect 2s
	timeout client 60s
	timeout server 60s
	timeout tunnel 1h
TASK
`}

// scaleBehindHAProxy is scaleThenNewClients with a listener in place of each node. Like a node, each counts only its own sockets.
func (b *bench) scaleBehindHAProxy(ctx context.Context) ([]figure, error) {
	if !installed(socketHAProxy.name) {
		return nil, nil
	}

	site := b.newSocketSite("haproxy", replicasAfterScaling)
	site.OnNode = b.hostname(b.Nodes[0]) // HAProxy reaches only the tasks of its own node.
	return site.whileServing(ctx, func() ([]figure, error) {
		tasks, err := site.awaitReplicas(ctx)
		if err != nil {
			return nil, err
		}

		var config strings.Builder
		var listeners, scaleUp []string
		for i := range b.Nodes {
			port := firstHAProxyPort + i
			listeners = append(listeners, fmt.Sprintf("%s:%d", b.Nodes[0].Address, port))
			fmt.Fprintf(&config, "listen port%d\n\tbind :%d\n", port, port)

			for number, address := range slices.Sorted(maps.Keys(tasks)) {
				state := "enabled"
				if number >= replicasBeforeScaling {
					state = "disabled"
					scaleUp = append(scaleUp, fmt.Sprintf("enable server port%d/task%d", port, number))
				}
				fmt.Fprintf(&config, "\tserver task%d %s %s\n", number, address, state)
			}
		}

		run := &proxyRun{name: socketHAProxy.name, ports: map[string]int{"http": firstHAProxyPort}}
		stop, err := b.startProxy(ctx, run, socketHAProxy, config.String())
		if err != nil {
			return nil, err
		}
		defer stop()

		clients, err := site.startClients(ctx, listeners, 0)
		if err != nil {
			return nil, err
		}
		defer clients.stop()

		if err := clients.connect(ctx, clientsBeforeScaling); err != nil {
			return nil, err
		}
		if err := b.tellHAProxy(scaleUp); err != nil {
			return nil, err
		}
		if err := clients.connect(ctx, 2*clientsBeforeScaling); err != nil {
			return nil, err
		}
		return []figure{{text: evenSpread(clients.history().socketsByReplica(site.Replicas)).text}}, nil
	})
}

// tellHAProxy runs commands that print nothing if they succeed.
func (b *bench) tellHAProxy(commands []string) error {
	admin, err := net.Dial("unix", filepath.Join(b.dir, "haproxy.sock"))
	if err != nil {
		return err
	}
	defer admin.Close()

	if _, err := fmt.Fprintln(admin, strings.Join(commands, "; ")); err != nil {
		return err
	}
	output, err := io.ReadAll(admin)
	if complaint := strings.TrimSpace(string(output)); complaint != "" {
		return fmt.Errorf("HAProxy refuses a command: %s", complaint)
	}
	return err
}
