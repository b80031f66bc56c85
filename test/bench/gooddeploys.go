package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// goodDeploys measures what the judging of answers costs a version that works, in turns with the build that -old names.
func (b *bench) goodDeploys(ctx context.Context) error {
	return b.compareTimings(ctx, (*bench).goodDeploysTurn)
}

func (b *bench) goodDeploysTurn(ctx context.Context) error {
	if err := b.up(ctx, 3, 0); err != nil {
		return err
	}
	s, err := b.newShop()
	if err != nil {
		return err
	}
	defer os.RemoveAll(s.folder)
	if _, _, err := s.deployUntilServed(ctx, rolloutCheck); err != nil {
		return err
	}
	if err := s.measureGoodDeploys(ctx, "no visitors"); err != nil {
		return err
	}
	requests, err := underTraffic(s.Nodes, func() error { return s.measureGoodDeploys(ctx, "under traffic") })
	fmt.Printf("  %s\n", requests)
	return err
}

func (s *shop) measureGoodDeploys(ctx context.Context, name string) error {
	const maxRounds = 5
	var verdicts, overlaps []time.Duration
	for range min(s.opts.rounds, maxRounds) {
		verdict, overlap, err := s.deployAndWatch(ctx)
		if err != nil {
			return err
		}
		verdicts = append(verdicts, verdict)
		overlaps = append(overlaps, overlap)
	}
	s.report(name+": the deploy returns", verdicts, 0)
	s.report(name+": two versions side by side", overlaps, 0)
	return nil
}

func (s *shop) deployAndWatch(ctx context.Context) (verdict, overlap time.Duration, err error) {
	if err := s.edit(shopRoute, rolloutCheck, "replicas: 2"); err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, waitTime)
	defer cancel()
	deployed := make(chan error, 1)
	go func() {
		var err error
		verdict, err = s.deploy(ctx)
		deployed <- err
	}()
	overlap, err = s.watchOverlap(ctx)
	err = errors.Join(<-deployed, err)
	return verdict, overlap, err
}

// watchOverlap returns the time from when the first new task runs until the last old one has ended.
func (s *shop) watchOverlap(ctx context.Context) (time.Duration, error) {
	var began time.Time
	for ; ; time.Sleep(pollStep) {
		tasks, err := s.apis[0].TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("service", "shop_web")})
		if err != nil {
			return 0, fmt.Errorf("watch two versions run side by side: %w", err)
		}
		images := map[string]bool{}
		for _, t := range tasks.Items {
			if t.Status.State == swarm.TaskStateRunning {
				images[t.Spec.ContainerSpec.Image] = true
			}
		}
		switch both := len(images) > 1; {
		case both && began.IsZero():
			began = time.Now()
		case !both && !began.IsZero():
			return time.Since(began), nil
		}
	}
}
