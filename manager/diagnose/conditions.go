package diagnose

import (
	"slices"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
)

// The leader says which conditions hold. The checks of this package add the cause and the fix, and test what the leader cannot see.

// checksOf names the checks that explain a condition, where that is not just the one named like its code.
var checksOf = map[health.Code][]string{
	health.Slow:         {"slow", "overloaded"},
	health.Hangs:        {"hangs", "overloaded"},
	health.Memory:       {"memory-kill", "out-of-memory"},
	health.JobHangs:     {"cron-hangs"},
	health.Unhealthy:    {"replicas-unhealthy"},
	health.NodeUnfit:    {"node-unfit", "warning"}, // A node reports its own conditions too, so that they show without a leader.
	health.PortTaken:    {"route"},
	health.PortsClosed:  {"target-port", "loopback"},
	health.RedirectLoop: {"redirect"},
	health.Certificate:  {"certificate", "node-certificate"},
	health.FailedDeploy: {"deploy", "rolled-back", "update-paused"},
}

// ofTasks are the conditions that the state of a task explains, by whichever check.
var ofTasks = []health.Code{health.NoTask, health.FewTasks, health.CrashLoop, health.JobFailed, health.UpdatePaused}

// withConditions makes findings agree with the leader: each condition gets a finding, which is a problem unless the condition is a notice
// or deliberate.
func withConditions(found []Finding, conditions []health.Condition) []Finding {
	for _, c := range conditions {
		if c.Code == health.Starting {
			continue
		}
		i := slices.IndexFunc(found, func(f Finding) bool { return explains(f, c) })
		if i < 0 {
			i = len(found)
			found = append(found, findingOf(c))
		}
		found[i].Conditions = append(found[i].Conditions, string(c.Code))
		if !c.IsAdvice() && !c.Code.IsDeliberate() {
			found[i].Severity = checkup.Problem
		}
		if found[i].Fix.Command == "" && found[i].Fix.Note == "" && !repeatsLastChange(found, c) {
			found[i].Fix.Note = c.Fix
		}
		quoted := slices.ContainsFunc(found, func(f Finding) bool { return f.Object == c.Subject() && len(f.Logs) > 0 })
		if c.Log != "" && !quoted {
			found[i].Logs = []string{c.Log}
		}
	}
	return found
}

// repeatsLastChange reports whether the fix of a condition is the rollback that a finding already advises.
func repeatsLastChange(found []Finding, c health.Condition) bool {
	namesLastChange := func(f Finding) bool { return f.Check == "last-change" && f.Object == c.Subject() }
	return c.Code == health.CrashLoop && slices.ContainsFunc(found, namesLastChange)
}

func explains(f Finding, c health.Condition) bool {
	if slices.Contains(ofTasks, c.Code) {
		return f.Object == c.Subject() && f.Severity == checkup.Problem
	}
	sameObject := f.Object == c.Subject() || f.Object == c.Cause && (c.Code == health.Volume || c.Code == health.Certificate)
	if c.Code == health.Backup && c.ObjectType == "cluster" {
		sameObject = f.Object == "backups in "+c.ObjectID
	}
	// An object can have several conditions of one code, such as two failovers.
	taken := slices.Contains(f.Conditions, string(c.Code))
	return sameObject && !taken && (f.Check == string(c.Code) || slices.Contains(checksOf[c.Code], f.Check))
}

func findingOf(c health.Condition) Finding {
	f := advice(string(c.Code), Fix{}, "%s", c.Text)
	f.Object = c.Subject()
	if checks := checksOf[c.Code]; checks != nil {
		f.Check = checks[0]
	}
	if c.Cause != "" {
		f.Fix = f.Fix.WithNote(`See what "skein doctor" says about %s.`, c.Cause)
	}
	return f
}

// conditionsOfService also works with a leader that is too old to list conditions.
func conditionsOfService(s health.Service) (list []health.Condition) {
	for _, r := range s.Reasons {
		list = append(list, health.Condition{Reason: r, ObjectType: "service", ObjectID: s.ID, Object: s.Name})
	}
	return list
}

// repeatsItsCause reports whether the condition of a service only says what that of its volume or certificate says.
func repeatsItsCause(c health.Condition) bool {
	return c.ObjectType == "service" && slices.Contains([]health.Code{health.Volume, health.Backup, health.Certificate}, c.Code)
}
