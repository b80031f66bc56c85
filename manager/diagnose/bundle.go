package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/runtime/reason"
)

// minPrivate is the length from which a value is looked for in messages. Shorter ones would match everywhere.
const minPrivate = 4

type object = map[string]any

// bundle describes the cluster for someone who helps, to be encoded as JSON. It copies named fields only, so that no new field of the API
// gets in unseen: no secrets, configs, tokens, logs or command lines, and no values of the environment, labels or drivers' options.
func (e *examination) bundle(found []Finding) any {
	var all []api.Task
	if len(e.services) > 0 {
		all = e.tasks()
	}
	redact := redactor(e.services, all)
	var findings, nodes, services, tasks []object
	for _, f := range found {
		details := make([]string, len(f.Details))
		for i, d := range f.Details {
			details[i] = redact(d)
		}
		if slices.Contains([]string{"deploy", "rolled-back", "update-paused", "cron"}, f.Check) { // they may quote a spec that is gone, whose values are unknown here
			f.Cause, _, _ = strings.Cut(f.Cause, ":")
		}
		if slices.Contains(f.Conditions, f.Check) && strings.HasPrefix(f.Object, "service ") { // the leader may quote part of a task's error
			f.Cause, _, _ = strings.Cut(f.Cause, ":")
		}
		findings = append(findings, object{"Check": f.Check, "Severity": f.Severity, "Object": f.Object, "Cause": redact(f.Cause), "Details": details})
	}
	for _, n := range e.nodes {
		d := n.Description
		nodes = append(nodes, object{
			"ID": n.ID, "Hostname": d.Hostname, "Version": d.Engine.EngineVersion, "Platform": d.Platform, "Resources": d.Resources,
			"Availability": n.Spec.Availability, "Status": n.Status, "Manager": n.ManagerStatus, "Checkup": e.report(n.ID).Report,
		})
	}
	if len(nodes) == 0 {
		nodes = append(nodes, object{"Hostname": e.info.Name, "Checkup": e.report("").Report})
	}
	for _, s := range e.services {
		t := s.Spec.TaskTemplate
		var env, mounts []string
		for _, v := range orZero(t.ContainerSpec).Env {
			name, _, _ := strings.Cut(v, "=")
			env = append(env, name)
		}
		for _, m := range orZero(t.ContainerSpec).Mounts {
			mounts = append(mounts, fmt.Sprint(m.Type, " ", m.Target))
		}
		services = append(services, object{
			"ID": s.ID, "Name": s.Spec.Name, "Image": orZero(t.ContainerSpec).Image, "Mode": s.Spec.Mode, "EnvNames": env, "Mounts": mounts, "Endpoint": s.Endpoint,
			"Resources": t.Resources, "Placement": t.Placement, "Restart": t.RestartPolicy, "Update": s.Spec.UpdateConfig, "UpdateState": orZero(s.UpdateStatus).State,
		})
	}
	for _, t := range all {
		tasks = append(tasks, object{
			"ID": t.ID, "ServiceID": t.ServiceID, "Slot": t.Slot, "NodeID": t.NodeID, "Created": t.CreatedAt,
			"Desired": t.DesiredState, "State": t.Status.State, "Since": t.Status.Timestamp, "Error": redact(t.Status.Err),
			"ExitCode": orZero(t.Status.ContainerStatus).ExitCode,
		})
	}
	return object{"Time": e.now, "Version": e.info.ServerVersion, "System": e.info.OperatingSystem, "Findings": findings, "Nodes": nodes, "Services": services, "Tasks": tasks}
}

// redactor cleans messages: an error that may quote a container's output or a template gives way to its code, and the private values of
// specs are replaced.
func redactor(services []swarm.Service, tasks []api.Task) func(string) string {
	var values []string
	codes := map[string]reason.Code{}
	for _, s := range services {
		values = append(append(values, private(s.Spec.TaskTemplate)...), private(orZero(s.PreviousSpec).TaskTemplate)...)
	}
	for _, t := range tasks {
		values = append(values, private(t.Spec)...)
		values = append(values, activityOf(t)) // It may quote the output of a health check.
		if t.Status.Err != "" && mayQuoteApp(t) {
			codes[t.Status.Err] = cmp.Or(t.Reason.Code, reason.Other)
		}
	}
	slices.Sort(values)
	var pairs []string
	for _, text := range slices.Backward(slices.Sorted(maps.Keys(codes))) {
		pairs = append(pairs, text, string(codes[text]))
	}
	for _, v := range slices.Backward(slices.Compact(values)) { // a value before its prefixes
		if quoted := fmt.Sprintf("%q", v); len(v) >= minPrivate {
			pairs = append(pairs, v, "[redacted]", quoted[1:len(quoted)-1], "[redacted]")
		}
	}
	return strings.NewReplacer(pairs...).Replace
}

func private(t swarm.TaskSpec) []string {
	c := orZero(t.ContainerSpec)
	values := slices.Concat(c.Command, c.Args)
	for _, v := range c.Env {
		_, value, _ := strings.Cut(v, "=")
		values = append(values, value)
	}
	options := []map[string]string{orZero(t.LogDriver).Options}
	for _, m := range c.Mounts {
		options = append(options, orZero(orZero(m.VolumeOptions).DriverConfig).Options)
	}
	for _, o := range options {
		for _, v := range o {
			values = append(values, strings.Split(v, ",")...)
		}
	}
	return values
}

// mayQuoteApp reports whether a task's error can contain the app's output or a template.
func mayQuoteApp(t api.Task) bool {
	switch code := t.Reason.Code; code {
	case reason.Leaving, reason.CheckFails, reason.Template:
		return true
	case "": // The first releases stored no reason, so the error can be of any kind.
		return failed(t)
	default:
		return code.Ran()
	}
}
