package volumesync

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/volumepb"
)

var (
	errDisk        = errors.New("cannot write \xff")
	errUnreachable = status.Error(codes.Unavailable, "unreachable")
	errOlderLeader = status.Error(codes.Unimplemented, "unknown method")
)

// world is the disk, the leases and the leader of a Syncer. The disk has the volume "db". A test holds mu except while it lets the Syncer work.
type world struct {
	Disk
	volumepb.VolumesClient
	syncer *Syncer
	mu     sync.Mutex

	generation uint64
	absent     bool
	empty      bool
	holders    map[string]bool // The task "stopping" was told to stop, and "forgotten" is not assigned.
	switched   int
	diskErr    error
	leaseErr   error

	assignments []*api.Assignment
	running     []string // the tasks that a report lists

	// stamp and order are repeated until the node reports their generation.
	stamp      *volumepb.Stamp
	order      *volumepb.Switch
	wait       string
	unused     bool
	onClaim    func()
	reportTime time.Duration // how long the leader takes for a report
	leaderErr  error
	sessionErr error
	reports    []*volumepb.ReportRequest
}

// inWorld runs a test on a fake clock, after the node's first report.
func inWorld(t *testing.T, name string, test func(*testing.T, *world)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{generation: 1, onClaim: func() {}}
			w.syncer = New(w, w, slog.New(slog.DiscardHandler))
			cluster := Cluster{
				NodeID: "a",
				Leader: func() (volumepb.VolumesClient, func(), error) {
					defer w.lock()()
					return w, func() {}, w.sessionErr
				},
				Stopping: func(id string) (bool, bool) { return id == "stopping", id != "forgotten" },
				Assignments: func() []*api.Assignment {
					defer w.lock()()
					return w.assignments
				},
			}
			defer w.lock()()
			go func() { _ = w.syncer.Run(t.Context(), cluster) }() // It ends with the test.
			w.settle()
			test(t, w)
		})
	})
}

func (w *world) lock() (unlock func()) {
	w.mu.Lock()
	return w.mu.Unlock
}

func (w *world) unlocked(work func()) {
	w.mu.Unlock()
	defer w.mu.Lock()
	work()
	synctest.Wait()
}

// settle gives the Syncer time for several retries.
func (w *world) settle() { w.unlocked(func() { time.Sleep(4 * retryGap) }) }

func (w *world) lastReport() *volumepb.ReportRequest { return w.reports[len(w.reports)-1] }

func (w *world) found() *volumepb.Found {
	defer w.lock()()
	return &volumepb.Found{Name: "db", Generation: w.generation, Absent: w.absent, Empty: w.empty, Tasks: w.running}
}

func (w *world) List(_, _ bool) []*volumepb.Found     { return []*volumepb.Found{w.found()} }
func (w *world) Find(string) (*volumepb.Found, error) { return w.found(), nil }
func (w *world) Cleared() []*volumepb.Stamp           { return nil }
func (w *world) Untracked() *volumepb.Untracked       { return nil }
func (w *world) Anonymous() []string                  { return nil }
func (w *world) Check([]string) error                 { return w.leaseErr }

func (*world) BoundFolders(string) []string { return nil }

func (w *world) Holders(string) map[string]bool {
	defer w.lock()()
	return w.holders
}

func (w *world) Stamp(s *volumepb.Stamp) error {
	defer w.lock()()
	if w.diskErr == nil {
		w.generation = s.Generation
	}
	return w.diskErr
}

func (w *world) Switch(order *volumepb.Switch) (string, error) {
	if err := w.Stamp(order.Stamp); err != nil {
		return "", err
	}
	defer w.lock()()
	w.switched++
	return "aside-by-node", nil
}

func (w *world) answer(f *volumepb.Found) *volumepb.Answer {
	answer := &volumepb.Answer{Wait: w.wait}
	if f.Generation < w.stamp.GetGeneration() {
		answer.Stamps = append(answer.Stamps, w.stamp)
	}
	if f.Generation < w.order.GetStamp().GetGeneration() {
		answer.Switches = append(answer.Switches, proto.CloneOf(w.order))
	}
	return answer
}

func (w *world) Report(_ context.Context, r *volumepb.ReportRequest, _ ...grpc.CallOption) (*volumepb.Answer, error) {
	unlock := w.lock()
	reportTime := w.reportTime
	unlock()
	time.Sleep(reportTime)

	defer w.lock()()
	if w.leaderErr != nil {
		return nil, w.leaderErr
	}
	if _, err := proto.Marshal(r); err != nil {
		return nil, err
	}
	w.reports = append(w.reports, r)
	return w.answer(r.Found[0]), nil
}

func (w *world) Claim(_ context.Context, r *volumepb.ClaimRequest, _ ...grpc.CallOption) (*volumepb.Answer, error) {
	defer w.lock()()
	w.onClaim()
	return w.answer(r.Found[0]), w.leaderErr
}

func (w *world) Replace(context.Context, *volumepb.ReplaceRequest, ...grpc.CallOption) (*volumepb.Replaced, error) {
	if w.leaderErr != nil {
		return nil, w.leaderErr
	}
	return &volumepb.Replaced{Aside: "aside-by-leader", Unused: w.unused}, nil
}

func nextStamp() *volumepb.Stamp { return &volumepb.Stamp{Name: "db", Generation: 2} }

func TestOnlyNewsIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		event func(*world)
		want  int
	}{
		"no change":   {func(*world) {}, 0},
		"a change":    {func(w *world) { w.generation++ }, 1},
		"new session": {func(w *world) { w.syncer.Connected() }, 1},
	} {
		inWorld(t, name, func(t *testing.T, w *world) {
			w.reports = nil
			test.event(w)
			w.syncer.Changed()
			w.settle()
			if len(w.reports) != test.want {
				t.Errorf("got %v, want %d reports", w.reports, test.want)
			}
		})
	}
}

func TestFailuresAreRetried(t *testing.T) {
	inWorld(t, "a removal reaches the leader once", func(t *testing.T, w *world) {
		w.leaderErr = errUnreachable
		w.syncer.Removed(&volumepb.Stamp{Name: "old"})
		w.settle()
		w.leaderErr = nil
		w.settle()
		if len(w.lastReport().Removed) != 1 {
			t.Errorf("the removal is not in %v", w.lastReport())
		}
		w.syncer.Connected()
		w.settle()
		if len(w.lastReport().Removed) != 0 {
			t.Errorf("the removal is repeated in %v", w.lastReport())
		}
	})
	inWorld(t, "a stamp is stored when the disk works again", func(t *testing.T, w *world) {
		w.stamp = nextStamp()
		w.diskErr = errDisk
		w.syncer.Connected()
		w.settle()
		w.diskErr = nil
		w.settle()
		if got := w.lastReport().Found[0].Generation; got != 2 {
			t.Errorf("the leader knows of generation %d, want 2", got)
		}
	})
}

func TestWhenATaskMayStart(t *testing.T) {
	heldBy := func(id string, runs bool) func(*world) {
		return func(w *world) { w.holders = map[string]bool{id: runs} }
	}
	for name, test := range map[string]struct {
		arrange func(*world)
		want    string
	}{
		"the leader agrees":            {func(*world) {}, "starts"},
		"an older leader":              {func(w *world) { w.leaderErr = errOlderLeader }, "starts"},
		"shared with a running task":   {heldBy("sibling", true), "starts"},
		"a leftover that does not run": {heldBy("forgotten", false), "starts"},
		"a leftover that runs":         {heldBy("forgotten", true), "waits"},
		"a task that is stopping":      {heldBy("stopping", true), "waits"},
		"the leader refuses":           {func(w *world) { w.wait = "it is elsewhere" }, "waits"},
		"no leader":                    {func(w *world) { w.leaderErr = errUnreachable }, "waits"},
		"the lease ends meanwhile":     {func(w *world) { w.onClaim = func() { w.leaseErr = errors.New("ended") } }, "waits"},
		"the stamp cannot be stored":   {func(w *world) { w.stamp, w.diskErr = nextStamp(), errDisk }, "waits"},
		"the volume has vanished":      {func(w *world) { w.absent = true }, "fails"},
	} {
		inWorld(t, name, func(t *testing.T, w *world) {
			test.arrange(w)
			var err error
			w.unlocked(func() { err = w.syncer.Start(t.Context(), "new", []string{"db"}, nil) })
			got := "starts"
			if errors.As(err, new(task.Waiting)) {
				got = "waits"
			} else if err != nil {
				got = "fails"
			}
			if got != test.want {
				t.Errorf("the task %s (%v), want: it %s", got, err, test.want)
			}
		})
	}
}

func TestSwitchIsDoneOnceNothingIsInTheWay(t *testing.T) {
	for name, test := range map[string]struct {
		obstruct  func(*world)
		isProblem bool
	}{
		"the leader knows of a writer": {func(w *world) { w.order.TooEarly = true }, false},
		"a writer is stopping":         {func(w *world) { w.holders = map[string]bool{"stopping": true} }, false},
		"a leftover runs":              {func(w *world) { w.holders = map[string]bool{"forgotten": true} }, false},
		"no leader":                    {func(w *world) { w.leaderErr = errUnreachable }, false},
		"the disk fails":               {func(w *world) { w.diskErr = errDisk }, true},
	} {
		inWorld(t, name, func(t *testing.T, w *world) {
			w.order = &volumepb.Switch{Stamp: nextStamp(), Spare: "spare"}
			test.obstruct(w)
			w.syncer.Connected()
			w.settle()
			if problem := w.lastReport().SwitchProblems["db"]; w.switched != 0 || (problem != "") != test.isProblem {
				t.Fatalf("while obstructed: %d switches, and the problem %q", w.switched, problem)
			}

			// Nobody tells the Syncer that the way is free.
			w.order.TooEarly = false
			w.holders, w.leaderErr, w.diskErr = nil, nil, nil
			w.settle()
			if last := w.lastReport(); w.switched != 1 || last.Found[0].Generation != 2 || len(last.SwitchProblems) > 0 {
				t.Fatalf("afterwards: %d switches, and the report %v", w.switched, last)
			}
			w.reports = nil
			w.settle()
			if len(w.reports) > 0 {
				t.Errorf("%d more reports after the switch", len(w.reports))
			}
		})
	}
}

func TestNodeReplacesByItselfOnlyIfNobodyDecides(t *testing.T) {
	for name, test := range map[string]struct {
		arrange  func(*world)
		aside    string // empty: it fails
		switched int
	}{
		"the leader decides": {func(*world) {}, "aside-by-leader", 0},
		"no leader":          {func(w *world) { w.leaderErr = errUnreachable }, "", 0},
		"an unused copy":     {func(w *world) { w.unused = true }, "aside-by-node", 1},
		"an older leader":    {func(w *world) { w.leaderErr = errOlderLeader }, "aside-by-node", 1},
		"no cluster":         {func(w *world) { w.syncer = New(w, w, w.syncer.log) }, "aside-by-node", 1},
	} {
		inWorld(t, name, func(t *testing.T, w *world) {
			test.arrange(w)
			var aside string
			var err error
			w.unlocked(func() { aside, err = w.syncer.Replace(t.Context(), "db", "spare") })
			if aside != test.aside || (err != nil) != (aside == "") || w.switched != test.switched {
				t.Errorf("got %q, %v after %d switches, want %q after %d", aside, err, w.switched, test.aside, test.switched)
			}
		})
	}
}
