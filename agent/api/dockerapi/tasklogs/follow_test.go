package tasklogs

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// fakeNode is a cluster of one node. All of its tasks have the same state and log.
type fakeNode struct {
	api.AgentClient

	mu       sync.Mutex
	tasks    int
	state    swarm.TaskState
	log      []*api.LogChunk
	rotated  int // lines that are gone
	cutAfter string
	away     bool
	electing bool
	output   []string
}

// play takes steps that are separated by spaces. "+ab" writes two lines with one time, and "/a" cuts a read after that line.
func (n *fakeNode) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		time.Sleep(time.Millisecond)
		n.mu.Lock()
		switch {
		case step[0] == '+':
			for _, letter := range []byte(step[1:]) {
				n.log = append(n.log, &api.LogChunk{Time: time.Now().UnixNano(), Stream: 1, Line: []byte{letter}})
			}
		case step[0] == '/':
			n.cutAfter = step[1:]
		case step == "away", step == "back":
			n.away = step == "away"
		case step == "elect":
			n.electing = true
		case step == "rotate":
			n.rotated = len(n.log)
		case step == "delete":
			n.tasks = 0
		default:
			n.state = swarm.TaskState(step)
		}
		n.mu.Unlock()
	}
}

func (n *fakeNode) list(context.Context) ([]Task, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.electing {
		return nil, errkind.Unavailable("no leader")
	}

	tasks := make([]Task, n.tasks)
	for i := range tasks {
		tasks[i] = Task{ID: fmt.Sprint(i), NodeID: "n"}
		tasks[i].Status.State = n.state
	}
	return tasks, nil
}

func (n *fakeNode) Ping(context.Context, *api.Empty, ...grpc.CallOption) (*api.Pong, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.away {
		return nil, errkind.Unavailable("refused")
	}
	return &api.Pong{}, nil
}

func (n *fakeNode) TaskLogs(ctx context.Context, req *api.TaskLogsRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[api.LogChunk], error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.tasks == 0 {
		return nil, errkind.NotFound("no container")
	}

	read := &fakeRead{ctx: ctx, node: n, req: req, next: n.rotated}
	if req.Tail >= 0 {
		read.next = max(read.next, len(n.log)-int(req.Tail))
	}
	return read, nil
}

type fakeRead struct {
	grpc.ClientStream
	ctx   context.Context
	node  *fakeNode
	req   *api.TaskLogsRequest
	next  int
	isCut bool
}

func (r *fakeRead) Recv() (*api.LogChunk, error) {
	for r.ctx.Err() == nil {
		if c, err := r.poll(); c != nil || err != nil {
			return c, err
		}
		time.Sleep(time.Second)
	}
	return nil, r.ctx.Err()
}

func (r *fakeRead) poll() (*api.LogChunk, error) {
	n := r.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.away || r.isCut {
		return nil, errkind.Unavailable("reset")
	}

	for _, c := range n.log[r.next:] {
		r.next++
		if c.Time < r.req.Since {
			continue
		}
		if string(c.Line) == n.cutAfter {
			r.isCut = true
			n.cutAfter = ""
		}
		return c, nil
	}

	if !r.req.Follow || n.state != swarm.TaskStateRunning || n.tasks == 0 {
		return nil, io.EOF
	}
	return nil, nil
}

var gistOfNotice = regexp.MustCompile("not respond|rotated|to its end|only 500")

func (n *fakeNode) config(tail int64) Config {
	record := func(text string) error {
		n.output = append(n.output, text)
		return nil
	}
	return Config{
		Stdout: true, Tail: tail,
		Agent:  func(context.Context, string) (api.AgentClient, error) { return n, nil },
		Notice: func(_ Task, text string) error { return record("(" + gistOfNotice.FindString(text) + ")") },
		Writer: func(Task) func(*api.LogChunk) error {
			return func(c *api.LogChunk) error { return record(string(c.Line)) }
		},
	}
}

func TestFollow(t *testing.T) {
	const all = -1
	for _, test := range []struct {
		name   string
		story  string // The request comes at the first comma, and time passes at each.
		tail   int64
		tasks  int
		isTask bool
		want   string
	}{
		{name: "a starting task", story: "starting, running +ab", tail: all, want: "ab"},
		{name: "a task that ends between listings", story: "starting, +ab failed", tail: all, want: "ab"},
		{name: "a cut amid one time", story: "+a +bcd /c, +e", tail: all, want: "abcde"},
		{name: "a cut of the last read", story: "+abc /a failed,", tail: all, want: "abc"},
		{name: "each outage is reported once", story: "+a, away +b, back, away", tail: all, tasks: 2, want: "aa(not respond)bb(not respond)"},
		{name: "an election", story: "+a, elect away +b, back", tail: all, want: "a(not respond)b"},
		{name: "a tail amid one time", story: "+abc, away +d, back", tail: 2, want: "bc(not respond)d"},
		{name: "a cut in the tail", story: "+abc /b, +d", tail: 2, want: "bcd"},
		{name: "an empty tail", story: "+a, away +b +c, back", want: "(not respond)bc"},
		{name: "the tail of a node that is away", story: "+a away, +b +c, back", tail: 1, want: "(not respond)bc"},
		{name: "a later task has no tail", story: "pending, +a +b running", want: "ab"},
		{name: "rotation", story: "+a, away +b rotate +c, back", tail: all, want: "a(not respond)(rotated)c"},
		{name: "removal before the end was read", story: "+a, away +b, delete back", tail: all, want: "a(not respond)(to its end)"},
		{name: "removal afterwards", story: "+a, +b delete", tail: all, want: "ab"},
		{name: "ended tasks do not count", story: "+a failed,", tail: all, tasks: 501, want: strings.Repeat("a", 501)},
		{name: "too many tasks", story: "+a, failed", tail: all, tasks: 502, want: strings.Repeat("a", 500) + "(only 500)aa"},
		{name: "a single task", story: "+a, away +b complete, back", tail: all, isTask: true, want: "a(not respond)b"},
		{name: "a single task that is rejected", story: "pending, rejected", isTask: true},
		{name: "a single task that is removed", story: "pending, delete", isTask: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const pause = 10500 * time.Millisecond
				node := &fakeNode{tasks: max(test.tasks, 1), state: swarm.TaskStateRunning}
				acts := strings.Split(test.story, ",")
				node.play(acts[0])
				time.Sleep(pause)

				go func() {
					for _, act := range acts[1:] {
						time.Sleep(pause)
						node.play(act)
					}
				}()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				tasks, _ := node.list(ctx)
				errs := Follow(ctx, node.config(test.tail), Subject{Tasks: tasks, List: node.list, IsTask: test.isTask})

				if got := strings.Join(node.output, ""); got != test.want || len(errs) > 0 {
					t.Errorf("got %q and errors %q, want %q", got, errs, test.want)
				}
				if ended := ctx.Err() == nil; ended != test.isTask {
					t.Errorf("ended by itself: %v", ended)
				}
			})
		})
	}
}
