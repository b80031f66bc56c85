// Package logsearch searches the logs of tasks, and the audit logs, of all nodes. Each node filters its own.
package logsearch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/logfollow"
	"skein/manager/api/logspb"
	"skein/manager/feature"
	"skein/manager/store"
)

const (
	nodesAtOnce = 32
	nodeTimeout = 30 * time.Second
)

// New returns the feature.
func New(env feature.Env) feature.Feature {
	return feature.Feature{Name: "log search", Routes: feature.Routes(
		endpoint.Bind(endpoint.SearchLogs, handler(env, false, (*logspb.Found).Lines)),
		endpoint.Bind(endpoint.SearchAudit, handler(env, true, (*logspb.Found).AuditEntries)),
	)}
}

func handler[T any](env feature.Env, audit bool, answer func(*logspb.Found, []string) T) func(context.Context, feature.Request) (T, error) {
	return func(ctx context.Context, r feature.Request) (none T, _ error) {
		q, err := logspb.ParseQuery(r.Query, audit)
		if err != nil {
			return none, err
		}
		s := search{query: q, stacks: map[string]string{}}
		var nodes []*store.Node
		env.Store.View(func(tx store.ReadTx) {
			nodes = tx.Nodes()
			for _, svc := range tx.Services() {
				if s.stacks[svc.Id] = svc.Spec.Labels[api.StackLabel]; slices.Contains(q.Stacks, s.stacks[svc.Id]) {
					q.StackServices = append(q.StackServices, svc.Id)
				}
			}
		})
		var calls errgroup.Group
		calls.SetLimit(nodesAtOnce)
		for _, n := range nodes {
			calls.Go(func() error {
				found, err := ask(ctx, env, n, q)
				if err != nil {
					found = &logspb.Found{Problem: err.Error()}
				}
				s.merge(n, found)
				return nil
			})
		}
		_ = calls.Wait() // errors are in the answer
		s.finish()

		if !audit && r.Query.Has(logfollow.HideQuery) {
			if err := s.hideCredentials(env.Store, r.Query[logfollow.UnhiddenStackQuery]); err != nil {
				return none, err
			}
		}
		return answer(&s.found, s.problems), nil
	}
}

type search struct {
	query  *logspb.Query
	stacks map[string]string // by the id of a service

	mu       sync.Mutex
	found    logspb.Found
	problems []string
	// lacksOldest is set if a node of 0.16.0 was searched, whose logs may begin earlier than all others.
	lacksOldest bool
}

func (s *search) merge(n *store.Node, found *logspb.Found) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if found.Problem != "" {
		s.problems = append(s.problems, fmt.Sprintf("node %s: %.200s", n.Hostname, found.Problem))
	}
	for _, m := range found.Matches {
		if stack, ok := s.stacks[m.ServiceId]; ok { // rights follow the service while it exists
			m.Stack = stack
		}
		m.Node = n.Hostname

		isOfStack := s.query.Stacks == nil || slices.Contains(s.query.Stacks, m.Stack)
		isOfTask := s.query.Task == "" || strings.HasSuffix(m.Task, "."+s.query.Task) // A node of 0.16.0 has searched the others too.
		if isOfStack && isOfTask {
			s.found.Matches = append(s.found.Matches, m)
		}
	}
	s.found.More = s.found.More || found.More
	s.found.Trim(s.query.Limit)

	s.found.NoteRead(found.GetOldest())
	hasSearched := found.Problem == "" || len(found.Matches) > 0
	if hasSearched && found.Oldest == nil {
		s.lacksOldest = true
	}
}

// finish follows the last merge.
func (s *search) finish() {
	slices.Sort(s.problems)
	if s.lacksOldest {
		s.found.Oldest = nil
	}
}

func ask(ctx context.Context, env feature.Env, n *store.Node, q *logspb.Query) (found *logspb.Found, err error) {
	nodes := feature.NodesOf(env, logspb.NewLogsClient)
	err = nodes.Ask(ctx, n, nodeTimeout, func(ctx context.Context, c logspb.LogsClient) (err error) {
		found, err = c.Search(ctx, q)
		return err
	})
	return found, err
}
