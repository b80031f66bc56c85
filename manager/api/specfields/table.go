package specfields

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"skein/manager/api/composekey"
	"skein/manager/api/route"
	"skein/manager/api/setting"
)

// Kind is a part of a spec. Its text is the name that messages print.
type Kind string

// The kinds that callers ask for. The table has more.
const (
	Image          Kind = "Image"
	Platform       Kind = "Platforms"
	Restarts       Kind = "ForceUpdate"
	Variable       Kind = "Env"
	Mount          Kind = "Mounts"
	Secret         Kind = "Secrets"
	Constraint     Kind = "Constraints"
	Port           Kind = "Ports"
	ContainerLabel Kind = "Labels"
	Route          Kind = "routes"
	Window         Kind = "scaling windows"
	Task           Kind = ""        // any other field of the task template
	Service        Kind = "Service" // any other field, such as a label or the mode
)

// Join returns the name of an entry in messages, such as Env.PORT.
func (k Kind) Join(name string) string {
	if k == Task || name == "" {
		return string(k) + name
	}
	return string(k) + "." + name
}

// labelsPath begins the paths of a service's own labels.
const labelsPath = "Labels."

// part is a row of the table.
type part struct {
	kind   Kind
	prefix string // of the paths of its fields
	// nameOf returns the key of an entry. It is nil for a part that is no list.
	nameOf func(options) string
	// knownBy has the options by which an entry is still recognized when its key has changed.
	knownBy []string
	// isSorted says that a deploy sorts the list, so an edited entry may move although the file's order stays.
	isSorted bool
}

// parts says which lists are keyed, and by what. The first row that fits counts. Any other list, such as a command, is one ordered value.
var parts = []part{
	{kind: Variable, prefix: composekey.InContainer + "Env", nameOf: variableName},
	{kind: Mount, prefix: composekey.InContainer + "Mounts", nameOf: option(".Target"), knownBy: []string{".Type", ".Source"}},
	{kind: Secret, prefix: composekey.InContainer + "Secrets", nameOf: option(".File.Name"), isSorted: true},
	{kind: "Configs", prefix: composekey.InContainer + "Configs", nameOf: option(".File.Name"), isSorted: true},
	{kind: "Hosts", prefix: composekey.InContainer + "Hosts", nameOf: hostNames},
	{kind: "Ulimits", prefix: composekey.InContainer + "Ulimits", nameOf: option(".Name")},
	{kind: "Groups", prefix: composekey.InContainer + "Groups", nameOf: option("")},
	{kind: "CapabilityAdd", prefix: composekey.InContainer + "CapabilityAdd", nameOf: option("")},
	{kind: "CapabilityDrop", prefix: composekey.InContainer + "CapabilityDrop", nameOf: option("")},
	{kind: "DNSConfig.Nameservers", prefix: composekey.InContainer + "DNSConfig.Nameservers", nameOf: option("")},
	{kind: "DNSConfig.Search", prefix: composekey.InContainer + "DNSConfig.Search", nameOf: option("")},
	{kind: "DNSConfig.Options", prefix: composekey.InContainer + "DNSConfig.Options", nameOf: option("")},
	{kind: "Networks", prefix: "TaskTemplate.Networks", nameOf: option(".Target")},
	{kind: Constraint, prefix: "TaskTemplate.Placement.Constraints", nameOf: constraintName},
	{kind: "Placement.Preferences", prefix: "TaskTemplate.Placement.Preferences", nameOf: option(".Spread.SpreadDescriptor")},
	{kind: Port, prefix: "EndpointSpec.Ports", nameOf: portName, isSorted: true},
	{kind: Route, prefix: labelsPath + route.Label, nameOf: routeAddress},
	{kind: Window, prefix: labelsPath + strings.TrimSuffix(setting.WindowCron.Name, ".N.cron"), nameOf: option(".cron"), knownBy: []string{".for", ".min", ".max"}},

	{kind: Image, prefix: composekey.InContainer + "Image"},
	{kind: ContainerLabel, prefix: composekey.InContainer + "Labels."},
	{kind: Platform, prefix: "TaskTemplate.Placement.Platforms"},
	{kind: Restarts, prefix: "TaskTemplate.ForceUpdate"},
	{kind: "EndpointMode", prefix: "EndpointSpec.Mode"},
	{kind: Task, prefix: composekey.InContainer},
	{kind: Task, prefix: "TaskTemplate."},
	{kind: Service},
}

func (p *part) isList() bool { return p.nameOf != nil }

// pathAt returns the path of a list's entry. Labels number their entries after a dot.
func (p *part) pathAt(position int) string {
	if strings.HasPrefix(p.prefix, labelsPath) {
		return p.prefix + "." + strconv.Itoa(position)
	}
	return p.prefix + "[" + strconv.Itoa(position) + "]"
}

func option(name string) func(options) string {
	return func(o options) string { return o[name] }
}

func variableName(o options) string {
	name, _, _ := strings.Cut(o[""], "=")
	return name
}

func hostNames(o options) string {
	_, names, _ := strings.Cut(o[""], " ")
	return names
}

// constraintName is the attribute for "==", else all of it. A node's attribute can equal one value only, but differ from many.
func constraintName(o options) string {
	attribute, _, _ := strings.Cut(strings.ReplaceAll(o[""], " ", ""), "==")
	return attribute
}

// portName takes the target's number if the cluster chooses the published one.
func portName(o options) string {
	return fmt.Sprintf("%s/%s", cmp.Or(o[".PublishedPort"], o[".TargetPort"]), cmp.Or(o[".Protocol"], "tcp"))
}

func routeAddress(o options) string {
	labels := map[string]string{route.Key(0, "host"): o[".host"]}
	if path, has := o[".path"]; has {
		labels[route.Key(0, "path")] = path
	}
	if routes := route.Of(labels); len(routes) == 1 {
		return routes[0].String()
	}
	return o[".host"] + o[".path"]
}
