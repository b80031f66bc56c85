package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/manager/api/setting"
)

const pollStep = 50 * time.Millisecond // of API and service, while something is waited for

func (s *show) up(ctx context.Context) (string, error) {
	c, err := dev.Up(ctx, dev.Options{Name: s.name, Managers: 3, OnFailure: s.keepLogs})
	if err != nil {
		return "", err
	}
	s.cluster = c
	s.api, err = c.Nodes[0].Client()
	return fmt.Sprintf("%d nodes on %s", len(c.Nodes), c.Subnet), err
}

func (s *show) prepare(context.Context) (string, error) {
	imgs, err := webImages(s.app)
	if err != nil {
		return "", err
	}
	if s.images, err = serveImages(s.cluster, imgs); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s and %s", s.images.ref(versions[0]), s.images.ref(versions[1])), nil
}

func (s *show) deploy(ctx context.Context) (string, error) {
	replicas, delay := uint64(3), time.Duration(0)
	_, err := s.api.ServiceCreate(ctx, client.ServiceCreateOptions{Spec: swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: serviceName},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: s.images.ref(versions[0])}, RestartPolicy: &swarm.RestartPolicy{Delay: &delay}},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &replicas}},
		UpdateConfig: &swarm.UpdateConfig{Parallelism: 2, Order: swarm.UpdateOrderStartFirst, Monitor: time.Second, FailureAction: swarm.UpdateFailureActionRollback},
		EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{Protocol: "tcp", TargetPort: 8080, PublishedPort: publishedPort, PublishMode: swarm.PortConfigPublishModeIngress}}},
	}})
	if err != nil {
		return "", err
	}
	return s.awaitRunning(ctx, 3, nil)
}

// awaitRunning polls until n tasks run and nothing else is wanted, and says where. Tasks on nodes in dead do not count.
func (s *show) awaitRunning(ctx context.Context, n int, dead map[string]bool) (string, error) {
	tick := time.NewTicker(pollStep)
	defer tick.Stop()
	last := ""
	for {
		tasks, err := s.api.TaskList(ctx, client.TaskListOptions{Filters: make(client.Filters).Add("service", serviceName)})
		if err == nil {
			perNode := map[string]int{}
			running := 0
			for _, t := range tasks.Items {
				if t.DesiredState == swarm.TaskStateRunning && t.Status.State == swarm.TaskStateRunning && !dead[t.NodeID] {
					perNode[t.NodeID]++
					running++
				}
			}
			if last = spreadText(perNode); running == n {
				return last, nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return "", fmt.Errorf("%d tasks did not run in time: %s", n, last)
		}
	}
}

func spreadText(perNode map[string]int) string {
	if len(perNode) == 0 {
		return "none runs"
	}

	counts := slices.Sorted(maps.Values(perNode))
	slices.Reverse(counts)
	return "tasks per node: " + strings.Trim(strings.Join(strings.Fields(fmt.Sprint(counts)), " + "), "[]")
}

func (s *show) scale(ctx context.Context) (string, error) {
	if err := s.update(ctx, func(spec *swarm.ServiceSpec) { *spec.Mode.Replicated.Replicas = 10 }); err != nil {
		return "", err
	}
	return s.awaitRunning(ctx, 10, nil)
}

func (s *show) update(ctx context.Context, change func(*swarm.ServiceSpec)) error {
	in, err := s.api.ServiceInspect(ctx, serviceName, client.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	spec := in.Service.Spec
	change(&spec)
	_, err = s.api.ServiceUpdate(ctx, in.Service.ID, client.ServiceUpdateOptions{Version: in.Service.Version, Spec: spec})
	return err
}

// roll updates to version 2 while clients keep asking all nodes.
func (s *show) roll(ctx context.Context) (string, error) {
	load := startLoad(s.addresses())
	err := s.update(ctx, func(spec *swarm.ServiceSpec) { spec.TaskTemplate.ContainerSpec.Image = s.images.ref(versions[1]) })
	if err == nil {
		err = s.awaitUpdated(ctx)
	}
	report := load.stop()
	if err != nil {
		return "", err
	}
	if report.failed > 0 {
		return "", fmt.Errorf("%d of %d requests failed, the first with: %w", report.failed, report.sent, report.first)
	}
	if report.seen[versions[1]] == 0 {
		return "", errors.New("version 2 never answered")
	}
	return fmt.Sprintf("%d requests, 0 failed. v1 served %d, v2 served %d.", report.sent, report.seen[versions[0]], report.seen[versions[1]]), nil
}

func (s *show) awaitUpdated(ctx context.Context) error {
	tick := time.NewTicker(pollStep)
	defer tick.Stop()
	for {
		in, err := s.api.ServiceInspect(ctx, serviceName, client.ServiceInspectOptions{})
		if err == nil && in.Service.UpdateStatus != nil {
			switch u := in.Service.UpdateStatus; u.State {
			case swarm.UpdateStateCompleted:
				return nil
			case swarm.UpdateStatePaused, swarm.UpdateStateRollbackStarted, swarm.UpdateStateRollbackPaused, swarm.UpdateStateRollbackCompleted:
				return fmt.Errorf("the update ended as %s: %s", u.State, u.Message)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the update did not complete in time: %w", ctx.Err())
		}
	}
}

// killNode kills everything of the last node.
func (s *show) killNode(ctx context.Context) (string, error) {
	victim := s.cluster.Nodes[len(s.cluster.Nodes)-1]
	id, err := s.nodeID(ctx, victim)
	if err != nil {
		return "", err
	}
	if err := s.cluster.Kill(victim); err != nil {
		return "", err
	}
	where, err := s.awaitRunning(ctx, 10, map[string]bool{id: true})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s killed; %s\n    A real cluster waits %s longer, in case the node has only paused.", victim.Name, where, setting.DownGrace.Default), nil
}

func (s *show) nodeID(ctx context.Context, n *dev.Node) (string, error) {
	api, err := n.Client()
	if err != nil {
		return "", err
	}
	defer api.Close()
	info, err := api.Info(ctx, client.InfoOptions{})
	return info.Info.Swarm.NodeID, err
}

// addresses are the published port on every living node.
func (s *show) addresses() []string {
	var out []string
	for _, n := range s.cluster.Nodes {
		if n.PID != 0 {
			out = append(out, fmt.Sprintf("http://%s:%d/", n.Address, publishedPort))
		}
	}
	return out
}

// everybodyAnswers asks each node's port until every running task has answered there.
func (s *show) everybodyAnswers(ctx context.Context) (string, error) {
	in, err := s.api.ServiceInspect(ctx, serviceName, client.ServiceInspectOptions{})
	if err != nil {
		return "", err
	}
	want := int(*in.Service.Spec.Mode.Replicated.Replicas)
	all := map[string]bool{}
	for _, url := range s.addresses() {
		seen := map[string]bool{}
		for len(seen) < want {
			host, _, err := ask(ctx, url, true)
			if ctx.Err() != nil {
				return "", fmt.Errorf("%s: only %d of %d replicas answered: %s", url, len(seen), want, names(seen))
			}
			if len(seen) == 0 && errors.Is(err, syscall.ECONNREFUSED) { // a node hears of the tasks a moment after the managers
				time.Sleep(pollStep)
				continue
			}
			if err != nil {
				return "", fmt.Errorf("%s: %w", url, err)
			}
			seen[host], all[host] = true, true
		}
	}
	if len(all) > 3 {
		return fmt.Sprintf("%d host names on each of %d nodes", len(all), len(s.addresses())), nil
	}
	return names(all), nil
}

func names(m map[string]bool) string { return strings.Join(slices.Sorted(maps.Keys(m)), " ") }

// direct ignores HTTP_PROXY, because no proxy reaches the cluster's network.
var direct = &http.Client{Transport: &http.Transport{}}

// ask does one request and returns the web app's host name and version.
func ask(ctx context.Context, url string, fresh bool) (host, version string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", "", err
	}
	req.Close = fresh
	resp, err := direct.Do(req)
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 4096))
	if err != nil {
		return "", "", err
	}
	f := strings.Fields(string(b))
	if resp.StatusCode != http.StatusOK || len(f) < 2 {
		return "", "", fmt.Errorf("status %s: %q", resp.Status, b)
	}
	return f[0], f[1], nil
}
