package downtime

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"text/template"
	"time"
)

const (
	scenarioPatience   = 8 * time.Minute
	firstPublishedPort = 8100

	// The traffic around the command is counted in requests, so that a busy machine yields as much evidence as a quiet one.
	requestsBefore   = 12 * requestsPerSecond
	minRequestsAfter = 3 * requestsPerSecond
	maxRequestsAfter = 15 * requestsPerSecond // while an old task that should serve has not responded
)

var composeTemplate = template.Must(template.ParseFS(files, "testdata/compose.yaml.tmpl"))

// stack is a scenario on a cluster.
type stack struct {
	Scenario
	cluster *Cluster
	users   *client
	port    int
}

// Play deploys the old version, ships the scenario's release under traffic, and removes the stack.
// An error means that the scenario could not be played. A release that fails is a Result.
func (c *Cluster) Play(ctx context.Context, scenario Scenario) (Result, error) {
	s := &stack{Scenario: scenario, cluster: c, port: firstPublishedPort + int(c.stackCount.Add(1))}
	s.users = &client{
		url:         "http://" + c.Address,
		host:        s.Name() + ".test",
		loadsScript: s.Access == Route,
		callsAPI:    s.Release == BrokenAPI,
	}
	if s.Access == Port {
		s.users.url += fmt.Sprint(":", s.port)
	}

	result, err := s.play(ctx)
	_, removeErr := c.skein(ctx, "stack", "rm", s.Name())
	return result, errors.Join(err, removeErr)
}

func (s *stack) play(ctx context.Context) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, scenarioPatience)
	defer cancel()

	oldProcesses, err := s.startOldVersion(ctx)
	if err != nil {
		return Result{}, err
	}

	began := time.Now()
	stopTraffic := s.users.start(ctx)
	defer stopTraffic()
	if err := s.warmUp(ctx, began); err != nil {
		return Result{}, err
	}

	result, err := s.ship(ctx)
	if err != nil {
		return Result{}, err
	}

	returned := time.Now()
	err = s.users.await(ctx, returned, func(responses []response) bool {
		if countSurvivors(oldProcesses, responses) < s.minSurvivors() {
			return len(responses) >= maxRequestsAfter
		}
		return len(responses) >= minRequestsAfter
	})
	if err != nil {
		return Result{}, fmt.Errorf("send requests after the release: %w", err)
	}
	stopTraffic()

	afterwards := s.users.responsesSince(returned)
	result.Survivors = countSurvivors(oldProcesses, afterwards)
	result.ServedAfterwards = onlyRelease(afterwards)
	result.countRequests(s.users.responsesSince(began))
	return result, nil
}

// startOldVersion returns the process of each replica, once all have responded.
func (s *stack) startOldVersion(ctx context.Context) (map[string]bool, error) {
	if _, err := s.deploy(ctx, Old); err != nil {
		return nil, err
	}

	processes := map[string]bool{}
	for len(processes) < s.Replicas {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("only %d of %d old tasks respond: %w", len(processes), s.Replicas, err)
		}
		if got := s.users.get(ctx, "/"); got.failure == "" {
			processes[got.process] = true
		} else {
			time.Sleep(time.Second)
		}
	}
	return processes, nil
}

// warmUp lets Skein see the old version's error rate, and checks that this version carries the traffic.
func (s *stack) warmUp(ctx context.Context, began time.Time) error {
	err := s.users.await(ctx, began, func(responses []response) bool { return len(responses) >= requestsBefore })
	if err != nil {
		return fmt.Errorf("send requests before the release: %w", err)
	}

	var before Result
	before.countRequests(s.users.responsesSince(began))
	if before.Failed > 0 {
		return fmt.Errorf("%d of %d requests failed before the release: %v", before.Failed, before.Requests, before.Failures)
	}
	return nil
}

// ship runs the scenario's command.
func (s *stack) ship(ctx context.Context) (result Result, err error) {
	began := time.Now()
	if s.Command == Deploy {
		result.Output, err = s.deploy(ctx, s.Release)
	} else {
		result.Output, err = s.cluster.skein(ctx, "service", "update", "--quiet", "--image", s.Release.image(), s.Name()+"_app")
	}
	result.Took = time.Since(began)

	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		result.ExitCode = exit.ExitCode()
		return result, nil
	}
	return result, errors.Join(ctx.Err(), err)
}

func (s *stack) deploy(ctx context.Context, release Release) (output string, err error) {
	var compose bytes.Buffer
	err = composeTemplate.Execute(&compose, struct {
		Scenario
		Image, Host    string
		Port           int
		RequestSeconds float64
	}{s.Scenario, release.image(), s.users.host, s.port, s.requestSeconds()})
	if err != nil {
		return "", err
	}

	file := filepath.Join(s.cluster.Dir, s.Name()+".yaml")
	if err := os.WriteFile(file, compose.Bytes(), 0o644); err != nil {
		return "", err
	}
	return s.cluster.skein(ctx, "deploy", "-f", file, s.Name())
}
