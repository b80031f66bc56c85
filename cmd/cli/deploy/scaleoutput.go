package deploy

import (
	"bytes"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"

	"skein/manager/api/endpoint"
	"skein/manager/api/health"
)

// noteColocation says so if all replicas of a service must share one machine.
func (r *run) noteColocation(name string) {
	// The service is scaled, so a manager that cannot answer must not fail the command.
	var apps []health.App
	_ = r.Get(r.cmd, survivalPath(name), &apps)

	for _, app := range apps {
		for _, s := range app.Services {
			if s.Name == name && s.Survival != nil && s.Survival.Colocated != "" {
				node := strings.Join(s.Survival.Nodes, ", ")
				r.warn([]string{fmt.Sprintf("note: all replicas of %s must run on one machine, %s: %s", name, node, s.Survival.Colocated)})
			}
		}
	}
}

func survivalPath(name string) string {
	return endpoint.ListApps.Path + "?survival=" + url.QueryEscape(name)
}

// withoutRepeats is for Docker's progress display, which redraws its lines. Without a terminal it would print them again and again.
func withoutRepeats(docker command.Cli) command.Cli {
	if docker.Out().IsTerminal() {
		return docker
	}
	return redirectedCli{Cli: docker, out: streams.NewOut(&distinctLines{to: docker.Out(), seen: map[string]bool{}})}
}

type redirectedCli struct {
	command.Cli
	out *streams.Out
}

func (c redirectedCli) Out() *streams.Out { return c.out }

var countdown = regexp.MustCompile(`\d+ seconds`)

// distinctLines passes each line on once. The steps of a countdown count as one line.
type distinctLines struct {
	to      io.Writer
	seen    map[string]bool
	pending []byte
}

func (d *distinctLines) Write(p []byte) (int, error) {
	d.pending = append(d.pending, p...)
	for {
		line, rest, complete := bytes.Cut(d.pending, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		d.pending = rest

		key := countdown.ReplaceAllString(string(line), "")
		if d.seen[key] {
			continue
		}
		d.seen[key] = true
		if _, err := fmt.Fprintf(d.to, "%s\n", line); err != nil {
			return 0, err
		}
	}
}
