package access

import (
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/redact"
	"skein/manager/api/route"
)

const (
	serviceLabel = "com.docker.swarm.service.id" // set by the node, whatever a spec says
	redacted     = redact.FromReaders
)

// show reports whether the user sees an object of a stack, and hides what is not for readers.
func (q *request) show(stack string, o Object) bool {
	if q.user.MayDeploy(stack) {
		return true
	}
	// This comes before the question of reading, because a caller may show a granted object of a stack that the user cannot read.
	hideFields(o)
	if !q.user.MayRead(stack) {
		return false
	}
	if redact.HasFreeText(o) { // Otherwise the leader need not be asked.
		q.confidential(stack).Object(o)
	}
	return true
}

func showSpec(kind string) func(*request, Object) bool {
	return func(q *request, o Object) bool {
		stack := text(o, "Spec", "Labels", api.StackLabel)
		if kind != "service" && !q.user.MayDeploy(stack) {
			delete(child(o, "Spec"), "Data")
		}
		return q.show(stack, o) || q.shared(kind, text(o, "Spec", "Name"))
	}
}

// showByStack shows an object to the readers of the stack that its field Stack names.
// What is about a token is hidden even from readers of the whole cluster, who may not list tokens.
func showByStack(q *request, o Object) bool {
	isAboutToken := text(o, "ObjectType") == alert.ObjectToken
	return !isAboutToken && q.user.MayRead(text(o, "Stack"))
}

func showTask(q *request, o Object) bool { return q.show(q.stackOf(text(o, "ServiceID")), o) }

func showContainer(q *request, o Object) bool { return q.show(q.container.Stack, o) }

func showListedContainer(q *request, o Object) bool {
	service := text(o, "Labels", serviceLabel)
	return service != "" && q.show(q.stackOf(service), o)
}

// showVersion leaves out the services of other stacks that use a secret or config.
func showVersion(q *request, o Object) bool {
	if users, ok := o["UsedBy"].([]any); ok {
		o["UsedBy"] = slices.DeleteFunc(users, func(u any) bool {
			user, _ := u.(map[string]any)
			return !showByStack(q, user)
		})
	}
	return true
}

func showNetwork(q *request, o Object) bool {
	if text(o, "Scope") == "swarm" && q.user.MayRead(text(o, "Labels", api.StackLabel)) {
		return true
	}
	delete(o, "Containers")
	delete(o, "Services")
	return q.shared("network", text(o, "Name"))
}

func showEvent(q *request, o Object) bool {
	id := text(o, "Actor", "ID")
	switch text(o, "Type") {
	case "node":
		return true
	case "decision", "alert":
		isAboutToken := text(o, "Actor", "Attributes", alert.AttributeObjectType) == alert.ObjectToken
		return !isAboutToken && q.user.MayRead(text(o, "Actor", "Attributes", api.StackLabel))
	case "user":
		return id == q.user.Name
	case "service", "network", "secret", "config":
		if text(o, "Action") == "update" { // an admin may have moved it to another stack
			delete(q.stacks, id)
		}
		return q.user.MayRead(q.stackOf(id))
	case "container":
		service := text(o, "Actor", "Attributes", serviceLabel)
		stack := q.stackOf(service)
		if !q.user.MayDeploy(stack) {
			hideExecCommand(o)
		}
		if text(o, "Action") == "create" { // The container may have values of variables that are newer than this stream.
			delete(q.hidden, stack)
		}
		return service != "" && q.show(stack, o)
	}
	return false
}

// hideExecCommand cuts an event's "exec_start: COMMAND" down to "exec_start", because people type passwords into such commands.
func hideExecCommand(event Object) {
	for _, key := range []string{"Action", "status"} {
		action, _, _ := strings.Cut(text(event, key), ":")
		if strings.HasPrefix(action, "exec_") {
			event[key] = action
		}
	}
}

// showInfo leaves what clients need. The rest has addresses of proxies and mirrors, which may hold passwords, and the cluster's settings.
func showInfo(_ *request, o Object) bool {
	keep := []string{
		"Architecture", "ID", "IndexServerAddress", "KernelVersion", "MemTotal", "NCPU", "Name", "OSType", "OperatingSystem", "ServerVersion",
		"Swarm", "SystemTime",
	}
	maps.DeleteFunc(o, func(key string, _ any) bool { return !slices.Contains(keep, key) })
	delete(child(o, "Swarm"), "Cluster")
	return true
}

// hideFields hides the values of the environment, of drivers' options and of routes' passwords, at any depth: in a spec, a previous spec, a task, a container.
func hideFields(v any) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			hideFields(item)
		}
	case Object:
		env, _ := v["Env"].([]any)
		for i, item := range env {
			pair, _ := item.(string)
			name, _, _ := strings.Cut(pair, "=")
			env[i] = name + "=" + redacted
		}
		for _, options := range []Object{child(v, "DriverConfig", "Options"), child(v, "LogDriver", "Options"), child(v, "LogConfig", "Config")} {
			for key := range options {
				options[key] = redacted
			}
		}
		for key := range child(v, "Labels") {
			if route.IsPassword(key) {
				child(v, "Labels")[key] = redacted
			}
		}
		for _, item := range v {
			hideFields(item)
		}
	}
}

// child returns the object at a path of keys, or nil if there is none.
func child(o Object, path ...string) Object {
	for _, key := range path {
		o, _ = o[key].(Object)
	}
	return o
}

// text returns the string at a path of keys, or "" if there is none.
func text(o Object, path ...string) string {
	last := len(path) - 1
	s, _ := child(o, path[:last]...)[path[last]].(string)
	return s
}
