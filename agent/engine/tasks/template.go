package tasks

import (
	"encoding/json"
	"strings"

	"skein/agent/engine/kernel"
	"skein/manager/api"
	"skein/manager/api/envtext"
	"skein/runtime/errkind"
)

// expander fills in the templates that swarm allows in hostname, environment and mounts.
type expander struct {
	a        *api.Assignment
	hostname string
	err      error
	total    int // bytes that it has given

	// In the content of configs and secrets:
	lookup func(kind, target string) (string, error) // the task's own; nil elsewhere
	env    []string
	secret bool // what is expanded shall not be in errors
}

// funcs are those that swarm's templates of contents know.
func (x *expander) funcs() map[string]func(string) (string, error) {
	if x.lookup == nil {
		return nil
	}
	return map[string]func(string) (string, error){
		"secret": func(target string) (string, error) { return x.lookup("secret", target) },
		"config": func(target string) (string, error) { return x.lookup("config", target) },
		"env": func(name string) (string, error) {
			for _, kv := range x.env {
				if v, ok := strings.CutPrefix(kv, name+"="); ok {
					return v, nil
				}
			}
			return "", nil
		},
	}
}

// variable expands NAME=VALUE, unless it is text. An error leaves the value out: it may be a credential.
func (x *expander) variable(kv string) string {
	if x.err != nil || envtext.Is(kv) {
		return kv
	}
	if kv = x.expand(kv); x.err != nil && x.total <= api.MaxExpandedSpec {
		name, _, _ := strings.Cut(kv, "=")
		x.err = errkind.Invalid("the template in the variable %.100s cannot be expanded for this task: check its fields and conditions", name)
	}
	return kv
}

func (x *expander) expand(s string) string {
	if x.err != nil {
		return s
	}
	task := api.TemplateTask{
		ID: x.a.TaskId, Slot: x.a.Slot, ServiceID: x.a.ServiceId, ServiceName: x.a.ServiceName,
		NodeID: x.a.NodeId, Hostname: x.hostname, Architecture: kernel.Machine(), OS: "linux",
	}
	if len(x.a.ServiceLabelsJson) > 0 {
		if x.err = json.Unmarshal(x.a.ServiceLabelsJson, &task.ServiceLabels); x.err != nil {
			return s
		}
	}
	text, err := api.ExpandTemplate(s, task.Values(), x.funcs())
	x.total += len(text)
	switch {
	case x.total > api.MaxExpandedSpec:
		x.err = errkind.Invalid("the templates of the task become longer than %d bytes together", api.MaxExpandedSpec)
	case err == nil:
		return text
	case x.secret:
		x.err = errkind.Invalid("its template cannot be expanded: the error is not shown, as it could hold some of the secret; loops, variables and templates within it are not possible")
	case x.lookup != nil:
		x.err = errkind.Invalid("its template cannot be expanded: %v", err)
	default:
		x.err = errkind.Invalid("template %.200q cannot be expanded: %v", s, err)
	}
	return s
}
