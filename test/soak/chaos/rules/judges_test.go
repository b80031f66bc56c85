package rules

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

const web = "web"

func second(n int) time.Time { return time.Unix(int64(n), 0) }

// change makes a round differ from one in which nothing happened.
type change func(*Round)

// service has a task on each of the nodes. Their IDs begin with the prefix.
func service(prefix string, nodes ...string) Service {
	s := Service{Answers: []Answer{{Version: "v1", Secret: "s1"}}}
	for i, node := range nodes {
		s.Tasks = append(s.Tasks, Task{ID: fmt.Sprint(prefix, i), Node: node, Version: "v1"})
	}
	return s
}

func quietRound() *Round {
	return &Round{
		Nodes:     3,
		Disturbed: map[string]bool{},
		Emptied:   map[string]bool{},
		Before:    map[string]Service{web: service("old", "a", "b")},
		After:     map[string]Service{web: service("old", "a", "b")},
	}
}

func cut(node string) change     { return func(r *Round) { r.Disturbed[node] = true } }
func emptied(node string) change { return func(r *Round) { r.Emptied[node] = true } }
func oneReplaced(r *Round)       { r.After[web].Tasks[0].ID = "new" }
func adjusted(r *Round)          { r.Adjusted = map[string]bool{web: true} }
func pinned(r *Round)            { r.Before[web] = Service{Tasks: r.Before[web].Tasks, Pinned: true} }
func rollbackWaited(r *Round)    { r.RollbackWaited = true }
func staleAnswer(r *Round)       { r.After[web].Answers[0].Version = "v0" }
func failedOver(r *Round)        { r.Failovers = []Failover{{CopiedAt: second(10), At: second(30)}} }

func startedOn(nodes ...string) change {
	return func(r *Round) { r.Before[web] = service("old", nodes...) }
}

func replacedOn(nodes ...string) change {
	return func(r *Round) { r.After[web] = service("new", nodes...) }
}

func ran(command Command, behavior Behavior, exitCode int) change {
	return func(r *Round) { r.Rollouts = append(r.Rollouts, Rollout{command, web, behavior, exitCode}) }
}

func expected(version string, replicas int, secrets ...string) change {
	return func(r *Round) { r.Expected = map[string]Expectation{web: {version, replicas, secrets}} }
}

// failures adds failed requests through the node c, spread evenly over some seconds.
func failures(count, seconds int) change {
	return func(r *Round) {
		for i := range count {
			r.Requests = append(r.Requests, Request{Service: web, Node: "c", Sent: second(i * seconds / count), Failure: "refused"})
		}
	}
}

func answeredAt(n int) change {
	return func(r *Round) {
		r.Requests = append(r.Requests, Request{Service: web, Node: "c", Sent: second(n), Answer: Answer{Version: "v1"}})
	}
}

func drainPrinted(output string) change {
	return func(r *Round) { r.Drains = []Drain{{Output: output, Stranded: []string{web}}} }
}

func converged(wanted, running int) change {
	return func(r *Round) { r.Scalings = []Scaling{{wanted, running}} }
}

func lostRowOf(n int) change {
	return func(r *Round) { r.MissingRows = []Row{{Sent: second(n), Acknowledged: second(n)}} }
}

func TestJudge(t *testing.T) {
	const none Rule = ""
	for _, test := range []struct {
		name    string
		changes []change
		want    Rule
	}{
		{"nothing happens", []change{expected("v1", 2, "s1")}, none},

		{"a request fails without a fault", []change{failures(1, 0)}, KeepsServing},
		{"a request fails in a drain", []change{emptied("a"), failures(1, 0)}, KeepsServing},
		{"a request fails in a partition", []change{cut("a"), failures(1, 0)}, none},
		{"a bad version fails a request", []change{ran(Deploy, CrashesLate, 2), failures(1, 0)}, none},
		{"a bad version causes an outage", []change{ran(Deploy, CrashesLate, 2), failures(100, 15)}, KeepsServing},
		{"a fault may have hit the kept task", []change{cut("a"), ran(Deploy, CrashesLate, 2), failures(100, 15)}, none},
		{"an outage beside a healthy task", []change{cut("a"), failures(100, 15)}, KeepsServing},
		{"an answer ends an outage", []change{cut("a"), failures(100, 15), answeredAt(7)}, none},
		{"the machine stalls", []change{cut("a"), failures(5, 60)}, none},
		{"the client's node is cut off", []change{cut("c"), failures(100, 15)}, none},
		{"all tasks are cut off", []change{cut("a"), cut("b"), failures(100, 15)}, none},
		{"a partition ends a pinned task", []change{pinned, cut("a"), oneReplaced}, KeepsServing},
		{"a reboot ends a pinned task", []change{pinned, emptied("a"), oneReplaced}, none},
		{"a task stops for one that cannot fit", []change{ran(Deploy, TooLarge, 2), oneReplaced}, KeepsServing},
		{"a task stops for a new secret", []change{ran(Deploy, TooLarge, 2), adjusted, oneReplaced}, none},
		{"one old task outlasts a late crash", []change{ran(Deploy, CrashesLate, 2), oneReplaced}, none},
		{"no old task outlasts a late crash", []change{ran(Deploy, CrashesLate, 2), replacedOn("a", "b")}, KeepsServing},
		{"a drain names the service", []change{drainPrinted("web will stop")}, none},
		{"a drain is silent", []change{drainPrinted("")}, KeepsServing},

		{"a rollback fails", []change{ran(Rollback, Good, 1)}, RollsBack},
		{"a bad deploy stays", []change{ran(Deploy, Crashes, 1)}, RollsBack},
		{"a rollback skips a version", []change{ran(Rollback, Good, 0), expected("v2", 2)}, RollsBack},
		{"scaling is undone", []change{expected("v1", 3)}, RollsBack},
		{"a rotation is undone", []change{expected("v1", 2, "s2")}, RollsBack},
		{"a failed rotation goes back", []change{expected("v1", 2, "s2", "s1")}, none},
		{"a rollback waits for requests", []change{rollbackWaited}, RollsBack},

		{"a fault fails a good deploy", []change{cut("a"), ran(Deploy, Good, 2)}, FairVerdict},
		{"a good update never ends", []change{ran(Update, Good, -1)}, FairVerdict},

		{"errors succeed", []change{cut("a"), ran(Deploy, AnswersErrors, 0)}, Evidence},
		{"an old version answers after a success", []change{ran(Deploy, Good, 0), expected("v1", 2), staleAnswer}, Evidence},
		{"scaling converges early", []change{converged(0, 2)}, Evidence},
		{"scaling converges", []change{converged(0, 0)}, none},

		{"tasks move but stay apart", []change{replacedOn("b", "c")}, none},
		{"an update crowds a node", []change{startedOn("a", "a", "b", "b"), replacedOn("a", "a", "a", "b")}, KeepsSpread},
		{"a scale-down empties a node", []change{startedOn("a", "a", "b"), replacedOn("a", "a")}, KeepsSpread},
		{"a scale-up has to share a node", []change{replacedOn("a", "a", "b", "c")}, none},
		{"a fault crowds a node", []change{cut("b"), replacedOn("a", "a")}, none},

		{"a row is lost without a failover", []change{lostRowOf(20)}, KeepsRows},
		{"a row is lost as stated", []change{failedOver, lostRowOf(20)}, none},
		{"a row from before the copy is lost", []change{failedOver, lostRowOf(9)}, KeepsRows},
		{"a row from after the failover is lost", []change{failedOver, lostRowOf(31)}, KeepsRows},
	} {
		t.Run(test.name, func(t *testing.T) {
			round := quietRound()
			for _, apply := range test.changes {
				apply(round)
			}
			var want []Rule
			if test.want != none {
				want = []Rule{test.want}
			}
			got := Judge(round)
			if !slices.EqualFunc(got, want, func(v Violation, rule Rule) bool { return v.Rule == rule }) {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}
