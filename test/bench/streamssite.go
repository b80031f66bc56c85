package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"text/template"
	"time"
)

// This file has the stack of test/lib/streams/app/web.js.

type socketLibrary string

const (
	libraryWS       socketLibrary = "ws"
	librarySocketIO socketLibrary = "socket.io"
)

// siteFault is a bug that web.js can play.
type siteFault string

const (
	firstSlotCloses siteFault = "first-slot-closes"
	crashOnMessage  siteFault = "crash-on-message"
)

// socketSite leaves all else at Skein's defaults, so it is not sticky, and start-first unless it has a volume.
type socketSite struct {
	cluster *bench

	Name      string
	Library   socketLibrary
	Replicas  int
	Version   int
	StartTime time.Duration
	Fault     siteFault
	HasVolume bool
	OnNode    string // a hostname, or empty for any
}

var socketSiteFile = template.Must(template.New("").Parse(`services:
  web:
    image: streams
    command: [sh, -c, "sleep {{.StartTime.Seconds}}; exec node /app/web.js"]
    environment:
      LIBRARY: {{.Library}}
      VERSION: "{{.Version}}"
      FAULT: "{{.Fault}}"
      SLOT: "{{"{{.Task.Slot}}"}}"
    routes: ["{{.Host}}:8000"]
    deploy:
      replicas: {{.Replicas}}
{{- with .OnNode}}
      placement: {constraints: ["node.hostname=={{.}}"]}
{{- end}}
{{- if .HasVolume}}
    volumes: ["data:/data"]
volumes: {data: {}}
{{- end}}
`))

// replica is what a task of the site says about itself.
type replica struct {
	Task    string
	Version int
	Started time.Time
}

// upWithStreamsImage brings the image to all three nodes, so that no measured start includes its transfer.
func (b *bench) upWithStreamsImage(ctx context.Context) error {
	if err := b.up(ctx, 3, 0); err != nil {
		return err
	}
	if _, err := timed(b.cli(ctx, "import", filepath.Join(streamsPackages(), "streams.tar"), "streams")); err != nil {
		return err
	}

	_, err := b.newSocketSite("warm", len(b.Nodes)).whileServing(ctx, func() ([]figure, error) { return nil, nil })
	return err
}

// entries returns the address of each node's proxy.
func (b *bench) entries() []string {
	var addresses []string
	for _, node := range b.Nodes {
		addresses = append(addresses, node.Address+":80")
	}
	return addresses
}

// deployText deploys a Compose file. If the deploy does not succeed, the error wraps an exec.ExitError.
func (b *bench) deployText(ctx context.Context, stack string, compose []byte) error {
	file := filepath.Join(b.dir, b.Name+"-"+stack+".yaml")
	if err := os.WriteFile(file, compose, 0o644); err != nil {
		return err
	}
	_, err := timed(b.cli(ctx, "deploy", "-f", file, stack))
	return err
}

func (b *bench) removeStack(ctx context.Context, stack string) error {
	_, err := timed(b.cli(ctx, "stack", "rm", stack))
	return err
}

// exitCodeOf takes the error of a command. It passes on only one that is no exit code.
func exitCodeOf(err error) (int, error) {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}

func (b *bench) newSocketSite(name string, replicas int) *socketSite {
	return &socketSite{cluster: b, Name: name, Library: libraryWS, Replicas: replicas, Version: 1}
}

// Host is that of the site's route.
func (s *socketSite) Host() string { return s.Name + ".test" }

func (s *socketSite) service() string { return s.Name + "_web" }

func (s *socketSite) deploy(ctx context.Context) error {
	var compose bytes.Buffer
	if err := socketSiteFile.Execute(&compose, s); err != nil {
		return err
	}
	return s.cluster.deployText(ctx, s.Name, compose.Bytes())
}

func (s *socketSite) deployNextVersion(ctx context.Context) error {
	s.Version++
	return s.deploy(ctx)
}

// whileServing deploys the site, and removes it afterwards.
func (s *socketSite) whileServing(ctx context.Context, measure func() ([]figure, error)) (_ []figure, err error) {
	if err := s.deploy(ctx); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.cluster.removeStack(ctx, s.Name)) }()

	if _, err := s.awaitReplicas(ctx); err != nil {
		return nil, err
	}
	return measure()
}

func (s *socketSite) scale(ctx context.Context, replicas int) error {
	s.Replicas = replicas
	if _, err := timed(s.cluster.cli(ctx, "scale", fmt.Sprintf("%s=%d", s.service(), replicas))); err != nil {
		return err
	}
	_, err := s.awaitReplicas(ctx)
	return err
}

// awaitReplicas waits until every replica has responded through every node, and returns their addresses.
func (s *socketSite) awaitReplicas(ctx context.Context) (map[string]bool, error) {
	var addresses map[string]bool
	for _, entry := range s.cluster.entries() {
		addresses = map[string]bool{}
		haveAllResponded := func() bool {
			if address, err := s.read(ctx, entry, "/address"); err == nil {
				addresses[string(address)] = true
			}
			return len(addresses) >= s.Replicas
		}
		if !eventually(ctx, haveAllResponded) {
			return nil, fmt.Errorf("only %d replicas of %s respond through %s", len(addresses), s.Name, entry)
		}
	}
	return addresses, nil
}

// newVisitors opens a connection for each request.
var newVisitors = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// open returns the body of a response with status 200.
func (s *socketSite) open(ctx context.Context, entry, path string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+entry+path, nil)
	if err != nil {
		return nil, err
	}
	request.Host = s.Host()

	response, err := newVisitors.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("GET %s%s through %s: %s", s.Host(), path, entry, response.Status)
	}
	return response.Body, nil
}

func (s *socketSite) read(ctx context.Context, entry, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, streamsPatience)
	defer cancel()

	body, err := s.open(ctx, entry, path)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// page returns the replica that has served it.
func (s *socketSite) page(ctx context.Context, entry string) (servedBy replica, _ error) {
	body, err := s.read(ctx, entry, "/")
	if err != nil {
		return servedBy, err
	}
	err = json.Unmarshal(body, &servedBy)
	return servedBy, err
}
