package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"skein/test/soak/chaos/rules"
)

// accountClock is the format of times in an account. They are in UTC, to be compared with the daemons' logs.
const accountClock = "15:04:05.000"

// note adds an entry to the round's account.
func (r *rolloutRound) note(format string, args ...any) {
	r.noteAt(time.Now(), format, args...)
}

func (r *rolloutRound) noteAt(at time.Time, format string, args ...any) {
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	text = strings.ReplaceAll(text, "\n", "\n                   | ")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.account = append(r.account, "    "+at.UTC().Format(accountClock)+" "+text+"\n")
}

func (r *rolloutRound) accountText() string {
	return strings.Join(r.account, "")
}

// summarize ends the account with what the clients received and which promises were broken, and adds the round to the totals.
func (r *rolloutRound) summarize() {
	r.noteRequests()
	for _, service := range slices.Sorted(maps.Keys(r.seen.Before)) {
		before := r.seen.Before[service].Tasks
		after := r.seen.After[service].Tasks
		if r.seen.After != nil && !slices.Equal(before, after) {
			r.note("the tasks of %s\nbefore: %v\nafter:  %v", service, before, after)
		}
	}
	for _, violation := range r.violations {
		r.note("BROKEN: %s: %s", violation.Rule, violation.Detail)
		r.violate("%s (%s): %s: %s", r.name, r.plan, violation.Rule, violation.Detail)
		r.totals["violations of: "+string(violation.Rule)]++
	}
	r.totals["requests"] += len(r.seen.Requests)
	r.totals["verdicts"] += len(r.seen.Rollouts)
	if r.seen.Calm() {
		r.totals["rounds in which no node was disturbed or drained"]++
	}
}

// noteRequests writes one entry for each kind of answer at each entrance, in the order in which they first came.
func (r *rolloutRound) noteRequests() {
	slices.SortFunc(r.seen.Requests, func(a, b rules.Request) int { return a.Sent.Compare(b.Sent) })
	var outcomes []string
	times := map[string][]time.Time{}
	for _, request := range r.seen.Requests {
		if r.seen.Disturbed[request.Node] {
			continue
		}
		outcome := fmt.Sprintf("%s: %s %v", request.Entrance, cmp.Or(request.Failure, "ok"), request.Answer)
		if times[outcome] == nil {
			outcomes = append(outcomes, outcome)
		}
		times[outcome] = append(times[outcome], request.Sent)
	}
	r.note("clients of undisturbed nodes received:")
	for _, outcome := range outcomes {
		sent := times[outcome]
		last := sent[len(sent)-1].UTC().Format(accountClock)
		r.noteAt(sent[0], "to %s: %d× %s", last, len(sent), outcome)
	}
}

// keepEvidence prints the account, and saves it with the cluster's state and the daemons' logs.
func (r *rolloutRound) keepEvidence(ctx context.Context) error {
	fmt.Print(r.accountText())
	return r.saveEvidence(ctx)
}

func (r *rolloutRound) saveEvidence(ctx context.Context) error {
	for _, command := range []string{"node ls", "stack ps --no-trunc shop", "stack ps --no-trunc blog", "deploy ls", "decision ls", "volume ls --cluster"} {
		r.skein(ctx, strings.Fields(command)...)
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(r.out, fmt.Sprintf("chaos-seed-%d-%s-", r.opts.seed, r.name))
	if err != nil {
		return err
	}
	r.say("the account and the logs are in %s", dir)
	errs := []error{os.WriteFile(filepath.Join(dir, "account.txt"), []byte(r.accountText()), 0o600)}
	for _, node := range r.Nodes {
		log, err := os.ReadFile(filepath.Join(filepath.Dir(node.StateDir), "daemon.log"))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, node.Name+".log"), log, 0o600)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
