package rules

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Rule names a promise.
type Rule string

// The promises.
const (
	KeepsServing Rule = "rule 1 (serving tasks stay)"
	RollsBack    Rule = "rule 2 (rollbacks)"
	FairVerdict  Rule = "rule 3 (judged for what it caused)"
	Evidence     Rule = "rule 4 (success needs evidence)"
	KeepsSpread  Rule = "rule 5 (spread)"
	KeepsRows    Rule = "acknowledged rows stay"
	OnlyAsked    Rule = "settings change only when asked"
	Settles      Rule = "the cluster settles"
	Works        Rule = "operations work"
)

// An outage is this many unanswered requests in a row, sent over this time. It takes both, so that a machine that stalls is no outage.
const (
	outageRequests = 50
	outageTime     = 10 * time.Second
)

const exitRolledBack = 2

// Violation is a broken promise.
type Violation struct {
	Rule   Rule
	Detail string
}

type judge struct {
	*Round
	violations []Violation
}

// Judge returns the promises that a round has broken.
func Judge(round *Round) []Violation {
	j := &judge{Round: round}
	j.checkRequests()
	j.checkVerdicts()
	j.checkOtherCommands()
	j.checkRows()
	for service := range round.After {
		j.checkKeptTasks(service)
		j.checkOutcome(service)
		j.checkSpread(service)
	}
	return j.violations
}

func (j *judge) report(rule Rule, format string, args ...any) {
	j.violations = append(j.violations, Violation{Rule: rule, Detail: fmt.Sprintf(format, args...)})
}

// tried reports whether the round rolled out a version of the service with one of the behaviors.
func (j *judge) tried(service string, behaviors ...Behavior) bool {
	return slices.ContainsFunc(j.Rollouts, func(rollout Rollout) bool {
		return rollout.Service == service && slices.Contains(behaviors, rollout.Behavior)
	})
}

func (j *judge) checkRequests() {
	byEntrance := map[string][]Request{}
	for _, request := range j.Requests {
		if !j.Disturbed[request.Node] {
			byEntrance[request.Entrance] = append(byEntrance[request.Entrance], request)
		}
	}
	for entrance, requests := range byEntrance {
		slices.SortFunc(requests, func(a, b Request) int { return a.Sent.Compare(b.Sent) })
		service := requests[0].Service
		badVersionServed := j.tried(service, CrashesLate, AnswersErrors)
		if len(j.Disturbed) == 0 && !badVersionServed {
			j.checkNoFailure(entrance, requests)
		} else if !j.faultExplainsOutage(service) {
			j.checkNoOutage(entrance, requests)
		}
	}
}

// faultExplainsOutage reports whether a fault may have hit every task of the service that could answer.
func (j *judge) faultExplainsOutage(service string) bool {
	if !j.Calm() && j.tried(service, CrashesLate) {
		// Only one old task has to outlast the monitor time, and it may be on any node.
		return true
	}
	spared := func(task Task) bool { return !j.Disturbed[task.Node] }
	return !slices.ContainsFunc(j.Before[service].Tasks, spared)
}

func (j *judge) checkNoFailure(entrance string, requests []Request) {
	var failed []Request
	for _, request := range requests {
		if request.Failure != "" {
			failed = append(failed, request)
		}
	}
	if len(failed) > 0 {
		j.report(KeepsServing, "%d of %d requests to %s failed without a fault; %s", len(failed), len(requests), entrance, describeFirst(failed))
	}
}

func (j *judge) checkNoOutage(entrance string, requests []Request) {
	var unanswered []Request
	for _, request := range requests {
		if request.Answer.Version != "" {
			unanswered = nil
			continue
		}
		unanswered = append(unanswered, request)
		if len(unanswered) >= outageRequests && request.Sent.Sub(unanswered[0].Sent) >= outageTime {
			j.report(KeepsServing, "no task answered %s for %v or more; %s", entrance, outageTime, describeFirst(unanswered))
			return
		}
	}
}

func describeFirst(failed []Request) string {
	first := failed[0]
	return fmt.Sprintf("the first failure was at %s through %s: %s", first.Sent.Format(time.TimeOnly), first.Node, first.Failure)
}

func (j *judge) checkVerdicts() {
	for _, rollout := range j.Rollouts {
		good := rollout.Behavior == Good
		succeeded := rollout.ExitCode == 0
		// A version that fits nowhere may be refused.
		mustRollBack := !good && rollout.Behavior != TooLarge

		var broken Rule
		switch {
		case rollout.Command == Rollback && !succeeded:
			broken = RollsBack
		case good && !succeeded:
			broken = FairVerdict
		case !good && succeeded:
			broken = Evidence
		case mustRollBack && rollout.ExitCode != exitRolledBack:
			broken = RollsBack
		default:
			continue
		}
		j.report(broken, "the %s of %s (%s) exited with %d", rollout.Command, rollout.Service, rollout.Behavior, rollout.ExitCode)
	}
}

func (j *judge) checkOtherCommands() {
	if j.RollbackWaited {
		j.report(RollsBack, "the rollback waited for long requests on the tasks that it replaces")
	}
	for _, scaling := range j.Scalings {
		// A fault or a drain can change the count between the command's end and the look at it.
		if j.Calm() && scaling.Running != scaling.Wanted {
			j.report(Evidence, "scaling to %d converged while %d tasks ran", scaling.Wanted, scaling.Running)
		}
	}
	for _, drain := range j.Drains {
		for _, service := range drain.Stranded {
			// After a fault, the service may have had no replica left to lose.
			if len(j.Disturbed) == 0 && !strings.Contains(drain.Output, service) {
				j.report(KeepsServing, "the drain did not say that %s loses its last replica", service)
			}
		}
	}
}

// checkKeptTasks looks for tasks that were stopped although nothing could take their place.
func (j *judge) checkKeptTasks(service string) {
	before := j.Before[service]
	var stopped []Task
	for _, task := range before.Tasks {
		if !j.Emptied[task.Node] && !slices.Contains(j.After[service].Tasks, task) {
			stopped = append(stopped, task)
		}
	}
	if len(stopped) == 0 {
		return
	}
	otherCause := !j.Calm() || j.Adjusted[service] || j.tried(service, Good)
	switch {
	case before.Pinned:
		j.report(KeepsServing, "%s can run nowhere else, but lost the tasks %v", service, stopped)
	case otherCause:
		return
	case j.tried(service, TooLarge):
		j.report(KeepsServing, "%s lost the tasks %v to a version that fits nowhere", service, stopped)
	case j.tried(service, Crashes, CrashesLate) && len(stopped) == len(before.Tasks):
		j.report(KeepsServing, "%s lost all its tasks to a version that never passed its monitor time", service)
	}
}

// checkOutcome compares a settled service with what the commands asked for and reported.
func (j *judge) checkOutcome(service string) {
	expected, known := j.Expected[service]
	if !known {
		return
	}
	after := j.After[service]
	if len(after.Tasks) != expected.Replicas {
		j.report(RollsBack, "%s has %d replicas, but was scaled to %d", service, len(after.Tasks), expected.Replicas)
	}

	var versions []string
	for _, task := range after.Tasks {
		versions = append(versions, task.Version)
	}
	for _, answer := range after.Answers {
		versions = append(versions, answer.Version)
	}
	slices.Sort(versions)
	versions = slices.Compact(versions)
	if !slices.Equal(versions, []string{expected.Version}) {
		j.report(j.ruleOfVersion(), "%s runs %v instead of %s", service, versions, expected.Version)
	}

	for _, answer := range after.Answers {
		if len(expected.Secrets) > 0 && !slices.Contains(expected.Secrets, answer.Secret) {
			j.report(RollsBack, "%s has the secret %q instead of %q", service, answer.Secret, expected.Secrets)
			break
		}
	}
}

// ruleOfVersion returns the rule that a wrong version breaks: either a rollback went wrong, or a success was none.
func (j *judge) ruleOfVersion() Rule {
	for _, rollout := range j.Rollouts {
		if rollout.Command == Rollback || rollout.ExitCode != 0 {
			return RollsBack
		}
	}
	return Evidence
}

func (j *judge) checkSpread(service string) {
	if !j.Calm() {
		return
	}
	before, mostBefore := tasksPerNode(j.Before[service].Tasks)
	after, mostAfter := tasksPerNode(j.After[service].Tasks)
	replicas := len(j.After[service].Tasks)
	evenShare := (replicas + j.Nodes - 1) / j.Nodes

	moreCrowded := mostAfter > max(mostBefore, evenShare)
	fewerNodes := len(after) < min(len(before), replicas)
	if moreCrowded || fewerNodes {
		j.report(KeepsSpread, "the tasks of %s went from %v to %v", service, before, after)
	}
}

func tasksPerNode(tasks []Task) (counts map[string]int, most int) {
	counts = map[string]int{}
	for _, task := range tasks {
		counts[task.Node]++
		most = max(most, counts[task.Node])
	}
	return counts, most
}

func (j *judge) checkRows() {
	var lost []Row
	for _, row := range j.MissingRows {
		stated := func(failover Failover) bool {
			// The stated times are rounded down to seconds.
			return row.Acknowledged.After(failover.CopiedAt) && row.Sent.Before(failover.At.Add(time.Second))
		}
		if !slices.ContainsFunc(j.Failovers, stated) {
			lost = append(lost, row)
		}
	}
	if len(lost) > 0 {
		j.report(KeepsRows, "%d rows are lost beyond what a failover stated; the first is %s, acknowledged at %s",
			len(lost), lost[0].ID, lost[0].Acknowledged.Format(time.StampMilli))
	}
}
