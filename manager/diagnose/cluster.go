package diagnose

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"golang.org/x/sync/errgroup"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/certificate"
	"skein/manager/api/checkup"
	"skein/manager/api/cronjob"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/logfollow"
	"skein/manager/api/memberset"
	"skein/manager/api/route"
	"skein/manager/api/volume"
)

const (
	answerWait = 2 * time.Minute  // net check may take 90 s
	extraWait  = 15 * time.Second // for logs and registries, without which there is an answer too
	atOnce     = 16
	maxLogs    = 256 << 10
)

// Source sends a GET to the API. Its errors have the kinds of package errdefs, and reasons. It is called concurrently.
type Source func(ctx context.Context, path string) (io.ReadCloser, error)

// Through returns the Source that sends its requests through a transport.
func Through(transport http.RoundTripper) Source {
	return func(ctx context.Context, path string) (io.ReadCloser, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://skein"+path, nil)
		if err != nil {
			return nil, err
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return nil, err
		}
		if resp.StatusCode != http.StatusOK {
			return nil, endpoint.ReadFailure(resp)
		}
		return resp.Body, nil
	}
}

// cluster is what one question has read. The functions ask at their first call.
type cluster struct {
	ctx    context.Context
	src    Source
	dial   Dial
	inside Inside
	asked  string // the route that the question is about, if any
	now    time.Time
	nodes  []swarm.Node // by host name
	byID   map[string]swarm.Node

	tasks        func() []api.Task
	routes       func() []route.Status
	certificates func() []certificate.Status
	volumes      func() []volume.Volume
	jobs         func() []cronjob.Job
	apps         func() []health.App
	judged       func() map[string]health.Service // by id
	decisions    func() []api.Decision
	labels       func() map[string]string
	memberSets   func() []memberset.Set
	allServices  func() []swarm.Service
	backups      func() []backup.Status
	ownAddresses func() map[string][]string // see readOwnAddresses

	mu      sync.Mutex
	reports map[string]func() report // by node id
	unread  []Finding
}

func newCluster(ctx context.Context, src Source) *cluster {
	c := &cluster{ctx: ctx, src: src, now: time.Now(), byID: map[string]swarm.Node{}, reports: map[string]func() report{}}
	c.tasks, c.routes = lazy[api.Task](c, "/tasks"), lazy[route.Status](c, "/skein/routes")
	c.apps, c.allServices = lazy[health.App](c, endpoint.ListApps.Path), lazy[swarm.Service](c, "/services")
	c.judged = sync.OnceValue(func() map[string]health.Service { return byService(c.apps()) })
	c.decisions, c.labels = lazy[api.Decision](c, "/skein/decisions"), sync.OnceValue(c.readLabels)
	c.backups = lazy[backup.Status](c, endpoint.GetBackupStatus.Path)
	c.ownAddresses = sync.OnceValue(c.readOwnAddresses)
	c.memberSets = lazy[memberset.Set](c, endpoint.ListMemberSets.Path)
	c.volumes = lazy[volume.Volume](c, volume.Path)
	c.certificates, c.jobs = lazy[certificate.Status](c, "/skein/certificates"), lazy[cronjob.Job](c, "/skein/cron")
	return c
}

func (s Source) get(ctx context.Context, wait time.Duration, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	body, err := s(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(body).Decode(into)
}

func (c *cluster) get(path string, into any) error { return c.src.get(c.ctx, answerWait, path, into) }

// list reads an array. A failure becomes a finding.
func list[T any](c *cluster, path string) (items []T) {
	err := c.get(path, &items)
	if err == nil {
		return items
	}
	f := problem("unchecked", Fix{}, "%s was not checked: %v", path, err)
	if errdefs.IsPermissionDenied(err) {
		f.Severity = checkup.Advice
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unread = append(c.unread, about("cluster", f)...)
	return nil
}

func lazy[T any](c *cluster, path string) func() []T {
	return sync.OnceValue(func() []T { return list[T](c, path) })
}

// conditions returns the leader's list, as far as the caller may see it.
func (c *cluster) conditions() []health.Condition {
	return list[health.Condition](c, endpoint.ListConditions.Path)
}

func (c *cluster) readNodes() error {
	err := c.get("/nodes", &c.nodes)
	slices.SortFunc(c.nodes, func(a, b swarm.Node) int { return strings.Compare(hostname(a), hostname(b)) })
	for _, n := range c.nodes {
		c.byID[n.ID] = n
	}
	return err
}

func (c *cluster) tasksBy(filter, id string) (tasks []api.Task, err error) {
	query, _ := json.Marshal(map[string]map[string]bool{filter: {id: true}})
	err = c.get("/tasks?filters="+url.QueryEscape(string(query)), &tasks)
	return tasks, err
}

// readLabels returns the cluster's, as far as the caller may see them.
func (c *cluster) readLabels() map[string]string {
	var info system.Info
	_ = c.get("/info", &info)
	return orZero(info.Swarm.Cluster).Spec.Labels
}

func hostname(n swarm.Node) string { return cmp.Or(n.Description.Hostname, n.ID) }

func (c *cluster) hostOf(id string) string { return cmp.Or(hostname(c.byID[id]), id) }

// ref names a node in a command. A node chooses its own host name, which may look like a flag or like another node.
func (c *cluster) ref(n swarm.Node) string {
	name := hostname(n)
	if strings.HasPrefix(name, "-") || name == "self" || slices.ContainsFunc(c.nodes, func(o swarm.Node) bool { return o.ID != n.ID && (hostname(o) == name || o.ID == name) }) {
		return n.ID
	}
	return name
}

// logs returns the last lines of a task, if they can be had. The manager hides credentials in them.
func (c *cluster) logs(t api.Task, query string) []string {
	ctx, cancel := context.WithTimeout(c.ctx, extraWait)
	defer cancel()
	body, err := c.src(ctx, "/tasks/"+t.ID+"/logs?stdout=1&stderr=1&"+logfollow.HideQuery+"=1&"+query)
	if err != nil {
		return nil
	}
	defer body.Close()
	var text strings.Builder
	if in := io.LimitReader(body, maxLogs); orZero(t.Spec.ContainerSpec).TTY {
		_, _ = io.Copy(&text, in)
	} else {
		_, _ = stdcopy.StdCopy(&text, &text, in)
	}
	return strings.FieldsFunc(text.String(), func(r rune) bool { return r == '\n' || r == '\r' })
}

// each checks items side by side, and keeps their order.
func each[T any](items []T, check func(T) []Finding) []Finding {
	found := make([][]Finding, len(items))
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, item := range items {
		g.Go(func() error {
			found[i] = check(item)
			return nil
		})
	}
	_ = g.Wait()
	return slices.Concat(found...)
}

func together(checks ...func() []Finding) []Finding {
	return each(checks, func(check func() []Finding) []Finding { return check() })
}

func where[T any](items []T, keep func(T) bool) (kept []T) {
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
