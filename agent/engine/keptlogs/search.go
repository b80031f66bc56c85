package keptlogs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"skein/manager/api/logspb"
	"skein/runtime/logs"
)

const (
	maxSearches = 2 // at once: the node is there for its tasks
	searchTime  = 20 * time.Second
)

// Search returns the newest lines that match; after 20 s, those found by then.
func (s *Store) Search(ctx context.Context, q *logspb.Query) (*logspb.Found, error) {
	pattern, err := regexp.Compile(q.Pattern)
	if err != nil {
		return nil, err
	}
	matches := pattern.Match
	if q.Audit {
		matches = func(line []byte) bool { return s.matchesAuditEntry(pattern, line) }
	}

	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	select {
	case s.searching <- struct{}{}:
		defer func() { <-s.searching }()
	case <-ctx.Done():
		return &logspb.Found{Problem: "other searches keep it busy: try again"}, nil
	}
	found := &logspb.Found{Oldest: new(int64)}
	for _, t := range s.sources(q) {
		err := search(ctx, t, q, matches, found)
		if ctx.Err() != nil {
			found.Problem = fmt.Sprintf("not all logs were read within %v: name a service, or a shorter time", searchTime)
			break
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			found.Problem = err.Error()
		}
	}
	found.Trim(q.Limit)
	return found, nil
}

func search(ctx context.Context, t Task, q *logspb.Query, matches func([]byte) bool, found *logspb.Found) error {
	o := logs.Options{Since: time.Unix(0, q.Since)}
	if found.More && len(found.Matches) > 0 { // older lines would not be kept
		o.Since = time.Unix(0, found.Matches[0].Time)
	}
	if q.Until != 0 {
		o.Until = time.Unix(0, q.Until)
	} else if q.Pattern == "" {
		o.Tail = int(q.Limit) + 1
	}
	return logs.Read(ctx, t.Path, o, func(l logs.Line) error {
		found.NoteRead(l.Time.UnixNano())
		if text := bytes.TrimRight(l.Text, "\r\n"); matches(text) {
			found.Matches = append(found.Matches, &logspb.Match{
				Time: l.Time.UnixNano(), Text: bytes.Clone(text), Stderr: l.Stream == "stderr", Task: t.Name, Service: t.Service, ServiceId: t.ServiceID, Stack: t.Stack,
			})
		}
		if len(found.Matches) > 2*int(q.Limit) {
			found.Trim(q.Limit)
		}
		return ctx.Err()
	})
}

// sources lists the logs that a query is about, each once.
func (s *Store) sources(q *logspb.Query) (tasks []Task) {
	if q.Audit {
		for _, name := range auditFiles {
			tasks = append(tasks, Task{Path: filepath.Join(s.cfg.AuditDir, name)})
		}
		return tasks
	}
	here := s.cfg.Tasks() // first: a task that is removed meanwhile is in the next list
	for _, k := range s.list() {
		if k.removed < q.Since {
			break
		}
		t := Task{Path: filepath.Join(k.dir, logFile)}
		if b, err := os.ReadFile(filepath.Join(k.dir, taskFile)); err == nil && json.Unmarshal(b, &t) == nil {
			tasks = append(tasks, t)
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(append(here, tasks...), func(t Task) bool {
		twice := seen[t.ID]
		seen[t.ID] = true
		return twice || t.Path == "" || !isAbout(q, t)
	})
}

func isAbout(q *logspb.Query, t Task) bool {
	isTask := q.Task == "" || q.Task == t.ID
	isOfService := q.Services == nil || slices.Contains(q.Services, t.Service)
	isOfStack := q.Stacks == nil || slices.Contains(q.Stacks, t.Stack) || slices.Contains(q.StackServices, t.ServiceID)
	return isTask && isOfService && isOfStack
}
