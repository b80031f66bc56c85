package overload

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"text/template"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

var composeTemplate = template.Must(template.ParseFS(files, "testdata/compose.yaml.tmpl"))

// Site is a stack with one app. Its page is "/", and an API call takes a third of that page's time.
// Any other path needs a worker too, but takes no time.
type Site struct {
	Cluster *Cluster
	Name    string
	Entries []string // the addresses that visitors use in turn

	HTTP2      bool // page visitors use HTTPS and HTTP/2, for which the cluster needs a certificate of SecureHosts
	WholePages bool // page visitors also request the scripts and API calls that the HTML names
	IsPatient  bool // page visitors wait for LongPatience
	Run        int  // sites with the same number get their page visitors at the same moments

	Server      Server
	Version     int
	Workers     int // of one replica
	RequestTime time.Duration
	StartTime   time.Duration // before the server is started
	WarmUp      time.Duration // for so long after its start, Node takes four times as long
	HasDatabase bool          // all replicas of gunicorn wait for one lock in PostgreSQL, which allows the capacity of one
	CountsOpen  bool          // gunicorn accepts all requests before they wait for a worker, so that Visit.Open has them

	Replicas    int    // 0 if it is autoscaled
	OnNode      string // a hostname, or empty for any
	StopFirst   bool
	Monitor     time.Duration // of a stop-first update, or 0 for the default
	HealthCheck string        // its timing in YAML, or empty for none
	Extension   string        // the entries of x-skein in YAML

	MaxConcurrency int // 0 leaves the option out, so that the proxy may learn a limit
	BufferUploads  bool
	BehindNginx    bool
}

// SecureHosts covers the sites that use HTTP/2.
const SecureHosts = "*" + secureDomain

const secureDomain = ".secure.test"

// Host is that of the site's route.
func (s Site) Host() string {
	if s.HTTP2 {
		return s.Name + secureDomain
	}
	return s.Name + ".test"
}

// Capacity is in pages a second. For an autoscaled site, it is that of one replica.
func (s Site) Capacity() float64 {
	work := s.RequestTime
	if s.WholePages && s.Server != Next { // Next's page makes no API calls
		work *= 2
	}
	return s.capacityFor(work)
}

// capacityFor returns how often in a second the workers can do a piece of work.
func (s Site) capacityFor(work time.Duration) float64 {
	return float64(max(s.Replicas, 1)*s.Workers) / work.Seconds()
}

// Deploy returns what the command printed. If the deploy does not succeed, the error wraps an exec.ExitError.
func (s Site) Deploy(ctx context.Context) (string, error) {
	var compose bytes.Buffer
	if err := composeTemplate.Execute(&compose, s); err != nil {
		return "", err
	}

	file := filepath.Join(s.Cluster.Dir, s.Name+".yaml")
	if err := os.WriteFile(file, compose.Bytes(), 0o644); err != nil {
		return "", err
	}
	return s.Cluster.skein(ctx, "deploy", "-f", file, s.Name)
}

// Remove removes the stack.
func (s Site) Remove(ctx context.Context) error {
	_, err := s.Cluster.skein(ctx, "stack", "rm", s.Name)
	return err
}

// Tasks counts the app's tasks that start or run, and those that have ended or are told to.
func (s Site) Tasks(ctx context.Context) (live, ended int, err error) {
	tasks, err := s.Cluster.API.TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("service", s.Name+"_app")})
	if err != nil {
		return 0, 0, err
	}

	for _, task := range tasks.Items {
		if task.DesiredState == swarm.TaskStateRunning || task.DesiredState == swarm.TaskStateReady {
			live++
		} else {
			ended++
		}
	}
	return live, ended, nil
}

// TaskAddresses waits until each replica has responded.
func (s Site) TaskAddresses(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, LongPatience)
	defer cancel()

	browser := NewBrowser(Patience, nil)
	var addresses []string
	for len(addresses) < s.Replicas {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("only %d replicas of %s respond: %w", len(addresses), s.Name, err)
		}

		visit := s.Get(ctx, browser, 0, "/address")
		if visit.IsServed() && !slices.Contains(addresses, visit.body) {
			addresses = append(addresses, visit.body)
		}
		time.Sleep(100 * time.Millisecond)
	}
	return addresses, nil
}
