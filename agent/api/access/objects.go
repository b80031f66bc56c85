package access

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/runflags"
	"skein/manager/api/setting"
)

// owned is a service, task, network, secret or config, with its stack.
type owned struct {
	id, name, stack string
	json            []byte
}

// objectRef is how a request refers to an object: ref is a name or an id.
type objectRef struct{ kind, ref string }

// find returns an object that a request refers to. For a project, the leader is asked only once about each.
func (q *request) find(kind, ref string) (owned, error) {
	key := objectRef{kind, ref}
	if o, ok := q.projectObjects[key]; ok {
		return o, nil
	}
	o, err := q.lookUp(kind, ref)
	if err == nil && q.projectObjects != nil {
		q.projectObjects[key] = o
	}
	return o, err
}

// lookUp asks the leader.
func (q *request) lookUp(kind, ref string) (owned, error) {
	var reply *api.Object
	var err error
	switch get := (&api.GetRequest{Ref: ref}); kind {
	case "service":
		reply, err = q.Control.GetService(q.ctx, get)
	case "task":
		reply, err = q.Control.GetTask(q.ctx, get)
	case "network":
		if ref == network.NetworkHost || ref == network.NetworkBridge || ref == network.NetworkNone {
			return owned{id: ref, name: ref}, nil
		}
		reply, err = q.Control.GetNetwork(q.ctx, get)
	default:
		reply, err = q.Control.GetDependency(q.ctx, &api.DependencyRequest{Kind: kind, Ref: ref})
	}
	if err != nil {
		return owned{}, err
	}
	var o struct {
		ID, ServiceID     string
		swarm.Annotations // A network has no Spec: its name and labels are at the top.
		Spec              swarm.Annotations
	}
	if err := json.Unmarshal(reply.Json, &o); err != nil {
		return owned{}, err
	}
	if kind == "task" {
		return owned{id: o.ID, name: o.ID, stack: q.stackOf(o.ServiceID)}, nil
	}
	return owned{
		id:    o.ID,
		name:  cmp.Or(o.Spec.Name, o.Name),
		stack: cmp.Or(o.Spec.Labels[api.StackLabel], o.Labels[api.StackLabel]),
		json:  reply.Json,
	}, nil
}

// maxRemembered bounds the ids that one stream of events keeps.
const maxRemembered = 100_000

// knownStacks maps ids to stacks, read once for a request.
func (q *request) knownStacks() map[string]string {
	if q.stacks == nil || len(q.stacks) > maxRemembered {
		q.stacks = q.Stacks()
	}
	return q.stacks
}

// stackOf returns the stack of an object. It remembers objects that are gone, for the events of their removal.
func (q *request) stackOf(id string) string {
	if _, known := q.knownStacks()[id]; !known {
		// The object may be newer than the cache. If it is not, the empty entry saves reading all stacks again for this id.
		q.stacks[id] = ""
		maps.Copy(q.stacks, q.Stacks())
	}
	return q.stacks[id]
}

// authorizeTarget finds the object of the path, checks the user's role for it, and puts its id into the path.
func (q *request) authorizeTarget(kind, role string) (owned, error) {
	o, err := q.find(kind, q.route.Ref)
	if err != nil {
		return o, err
	}
	q.route.Ref = o.id
	if role == api.UserRead && q.shared(kind, o.name) {
		return o, nil
	}
	return o, q.needRole(role, o.stack, kind+" "+o.name)
}

// shared reports whether the user may use an object whatever its stack is.
func (q *request) shared(kind, name string) bool {
	return q.user.Granted(kind, name) || kind == "network" && name == network.NetworkNone
}

func reads(kind string) func(*request) error {
	return func(q *request) error {
		_, err := q.authorizeTarget(kind, api.UserRead)
		return err
	}
}

func deploys(kind string) func(*request) error {
	return func(q *request) error {
		_, err := q.authorizeTarget(kind, api.UserDeploy)
		return err
	}
}

// ownsName reports whether a name belongs to a stack. The stack "shop" owns the names that begin with "shop_", except those of a stack
// with a longer name, such as "shop_eu". It owns a template if no expansion can be the name of another stack's object.
func (q *request) ownsName(stack, name string) bool {
	literal, template := literalPrefix(name)
	if !strings.HasPrefix(literal, stack+"_") {
		return false
	}
	for _, other := range q.knownStacks() {
		if len(other) <= len(stack) {
			continue
		}
		belongsToOther := strings.HasPrefix(literal, other+"_")
		mayExpandToOther := template && strings.HasPrefix(other, literal)
		if belongsToOther || mayExpandToOther {
			return false
		}
	}
	return true
}

// checkNew allows a new object in one of the user's stacks. Its name is confined, or it could take one that another stack is about to use.
func (q *request) checkNew(kind, name string, labels map[string]string) error {
	stack := labels[api.StackLabel]
	if err := q.needRole(api.UserDeploy, stack, kind+" "+name); err != nil {
		return err
	}
	if !q.ownsName(stack, name) {
		return q.denied("name a %s %q: it must begin with %q, and not with the name of another stack", kind, name, stack+"_")
	}
	return nil
}

func (q *request) checkSameStack(o owned, labels map[string]string) error {
	if labels[api.StackLabel] != o.stack {
		return q.denied("move %s out of stack %s: keep its label %s", o.name, o.stack, api.StackLabel)
	}
	return nil
}

// harmlessFlags are the options of docker run that stay within the container. Many Compose files have them.
var harmlessFlags = regexp.MustCompile(`^(--(domainname|expose|shm-size)[= ]\w[\w./-]*( |$))+$`)

// maxHarmlessFlags bounds their text: each range of exposed ports is work for the managers.
const maxHarmlessFlags = 1024

// checkLabels wants a grant for each label of Skein that reaches beyond the stack.
func (q *request) checkLabels(stack string, labels map[string]string) error {
	for key, value := range labels {
		if key == api.StackLabel && value != stack {
			return q.denied("label a part of stack %s as one of stack %q", stack, value)
		}
		if key == runflags.Label && len(value) <= maxHarmlessFlags && harmlessFlags.MatchString(value) {
			continue
		}
		if setting.NeedsGrant(key) {
			if err := q.needGrant("label", key+"="+value); err != nil {
				return err
			}
		}
	}
	return nil
}

// createData and updateData are for secrets and configs; a config's spec is a secret's without Driver.
func createData(kind string) func(*request) error {
	return func(q *request) error {
		return withBody(q, func(s *swarm.SecretSpec) error { return q.checkNewData(kind, s) })
	}
}

func (q *request) checkNewData(kind string, s *swarm.SecretSpec) error {
	if s.Driver != nil && s.Driver.Name != "" {
		return q.onlyAdmins("use a secret driver")
	}
	return q.checkNew(kind, s.Name, s.Labels)
}

func updateData(kind string) func(*request) error {
	return func(q *request) error {
		o, err := q.authorizeTarget(kind, api.UserDeploy)
		if err != nil {
			return err
		}
		return withBody(q, func(s *swarm.SecretSpec) error { return q.checkSameStack(o, s.Labels) })
	}
}

func createNetwork(q *request) error {
	type body struct {
		network.CreateRequest
		CheckDuplicate dropped `json:",omitzero"`
	}
	return withBody(q, func(n *body) error { return q.checkNetwork(&n.CreateRequest) })
}

func (q *request) checkNetwork(n *network.CreateRequest) error {
	if err := q.checkNew("network", n.Name, n.Labels); err != nil {
		return err
	}
	isPlainOverlay := n.Driver == "overlay" && !n.Ingress && !n.ConfigOnly
	// The settings of another network would get past the checks below.
	copiesSettings := n.ConfigFrom != nil && n.ConfigFrom.Network != ""
	if !isPlainOverlay || copiesSettings {
		return q.onlyAdmins("create a network that is not a plain overlay network")
	}
	for key := range n.Options {
		if key != "encrypted" && key != "com.docker.network.driver.mtu" {
			return q.onlyAdmins("set the network option %s", key)
		}
	}
	if n.IPAM != nil {
		for _, c := range n.IPAM.Config { // one subnet can take the cluster's whole pool
			if err := q.needGrant("subnet", c.Subnet.String()); err != nil {
				return err
			}
		}
	}
	return q.checkLabels(n.Labels[api.StackLabel], n.Labels)
}
