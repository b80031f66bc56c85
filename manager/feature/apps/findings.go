package apps

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
	"skein/manager/store"
	"skein/manager/store/decision"
)

// findings are a Report in the making.
type findings struct {
	now           time.Time
	services      map[string]*verdict // by name
	latestDeploys map[string]project.Deploy
	stuckDeploys  map[string]drive.Stall // by stack

	raised, unsure []health.Condition // beyond those in the verdicts
	unchecked      []health.Code
	err            error
}

func condition(code health.Code, objectType, id, name, stack string) health.Condition {
	reason := health.Reason{Code: code, State: health.Degraded, Alert: code.AlertKind()}
	return health.Condition{Reason: reason, ObjectType: objectType, ObjectID: id, Object: decision.OneLine(name, maxText), Stack: stack}
}

func ofCluster(code health.Code) health.Condition {
	return condition(code, "cluster", "", "cluster", "")
}

func ofNode(code health.Code, n *store.Node) health.Condition {
	return condition(code, "node", n.Id, n.Hostname, "")
}

func ofService(code health.Code, s *store.Service) health.Condition {
	return condition(code, "service", s.Id, s.Name, s.Spec.Labels[api.StackLabel])
}

// raise adds a condition, and returns it with its text.
func (f *findings) raise(c health.Condition, format string, args ...any) health.Condition {
	c.Text = decision.OneLine(fmt.Sprintf(format, args...), maxText)
	f.raised = append(f.raised, c)
	return c
}

func (f *findings) doubt(c health.Condition) { f.unsure = append(f.unsure, c) }

// affect degrades the services that use the object of a condition. The alert is that of the object.
func (f *findings) affect(services []string, code health.Code, cause health.Condition) {
	for _, name := range services {
		if v := f.services[name]; v != nil {
			v.addReason(health.Reason{Code: code, State: health.Degraded, Text: cause.Text, Cause: cause.Subject()})
		}
	}
}

// try runs a rule that reads documents. If one does not decode, no condition with one of the codes is known to be over.
func (f *findings) try(rule func(), codes ...health.Code) {
	if err := store.Try(rule); err != nil {
		f.err = cmp.Or(f.err, err)
		f.unchecked = append(f.unchecked, codes...)
	}
}

func (f *findings) report() Report {
	r := Report{Apps: group(f.services, f.latestDeploys), Conditions: []health.Condition{}, Unsure: f.unsure, Unchecked: f.unchecked}
	for i, app := range r.Apps {
		stall := f.stuckDeploys[app.Stack]
		r.Apps[i].Deploy.Stuck = stall.Text
		r.Apps[i].Deploy.StuckService = stall.Service
	}
	logOf := map[string]string{} // by subject
	for _, v := range f.services {
		for _, reason := range v.Reasons {
			c := ofService(reason.Code, v.svc)
			c.Reason = reason
			r.Conditions = append(r.Conditions, c)
			logOf[c.Subject()] = cmp.Or(logOf[c.Subject()], reason.Log)
		}
		for _, code := range v.Unsure {
			r.Unsure = append(r.Unsure, ofService(code, v.svc))
		}
	}
	for _, c := range f.raised {
		if c.Code == health.FailedDeploy { // Its alert fires first, so it stands for those of the service.
			c.Log = logOf[cmp.Or(c.Cause, c.Subject())]
		}
		r.Conditions = append(r.Conditions, c)
	}
	slices.SortStableFunc(r.Conditions, func(a, b health.Condition) int {
		return cmp.Or(worstFirst(a.Reason, b.Reason), cmp.Compare(a.ObjectType, b.ObjectType), cmp.Compare(a.Object, b.Object))
	})
	shareAmongApps(r.Apps, r.Conditions)
	return r
}

func shareAmongApps(apps []health.App, conditions []health.Condition) {
	byApp := map[appKey][]health.Condition{}
	for _, c := range conditions {
		if c.Stack != "" || c.ObjectType == "service" {
			key := appKey{name: cmp.Or(c.Stack, c.Object), stack: c.Stack}
			byApp[key] = append(byApp[key], c)
		}
	}
	for i, app := range apps {
		apps[i].Conditions = byApp[appKey{app.Name, app.Stack}]
	}
}
