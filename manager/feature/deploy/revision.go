package deploy

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/placeholder"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/store/versions"
)

// revision is a stack at one time. It has no content of secrets or configs, only their versions.
type revision struct {
	Services map[string]service               // by name
	Networks map[string]network.CreateRequest `json:",omitempty"` // that the services are on, by id
	Data     map[string]data                  `json:",omitempty"` // the stack's own secrets and configs, by id
}

type service struct {
	ID   string
	Spec *swarm.ServiceSpec // as it is stored; never changed
	Auth []byte             `json:",omitempty"` // registry credentials

	// From the plan.
	DependsOn map[string]string `json:",omitempty"`
	Avoid     []*api.PortConfig `json:",omitempty"`
	Nodes     map[uint64]string `json:",omitempty"`
	Pace      updatestate.Pace  `json:"Batch,omitzero"`
	Rules     updateRules       `json:",omitzero"`

	NamesStopFirst *bool `json:",omitempty"` // whether its file says so; nil: the note in force stays
	NamesReplicas  *bool `json:",omitempty"` // whether its file sets them; nil: not known

	AskedLabels map[string]string `json:",omitempty"` // those of the project, if Spec has others: see revise.Revised
}

type data struct {
	Kind, Name string
	Version    uint64
}

// capture returns a stack as it is.
func capture(tx store.ReadTx, name string) revision {
	r := revision{Services: map[string]service{}, Networks: map[string]network.CreateRequest{}, Data: map[string]data{}}
	for _, svc := range servicesOf(tx, name) {
		if !placeholder.Is(svc.Spec) {
			r.add(tx, service{ID: svc.Id, Spec: svc.Spec, Auth: svc.RegistryAuth(svc.Revision)})
		}
	}
	for _, d := range slices.Concat(tx.Dependencies(store.KindSecret), tx.Dependencies(store.KindConfig)) {
		if specOf(d).Labels[api.StackLabel] == name {
			r.Data[d.Id] = data{d.Kind, d.Name, versions.Current(tx, d.Id)}
		}
	}
	return r
}

func (r revision) add(tx store.ReadTx, s service) {
	r.Services[s.Spec.Name] = s
	for _, a := range s.Spec.TaskTemplate.Networks {
		if n := tx.Network(a.Target); n != nil {
			r.Networks[n.Id] = requestOf(n)
		}
	}
}

// byNames returns a copy of a service's spec that has names in place of ids, as that of a project.
func (r revision) byNames(name string) *swarm.ServiceSpec {
	spec := clone(r.Services[name].Spec)
	for i, a := range spec.TaskTemplate.Networks {
		if n, ok := r.Networks[a.Target]; ok {
			spec.TaskTemplate.Networks[i].Target = n.Name
		}
	}
	eachData(spec, func(_, _ string, id *string) { *id = "" })
	return spec
}

// eachData calls f for a spec's references to secrets and configs.
func eachData(spec *swarm.ServiceSpec, f func(kind, name string, id *string)) {
	c := spec.TaskTemplate.ContainerSpec
	if c == nil {
		return
	}
	for _, ref := range c.Secrets {
		if ref != nil {
			f(store.KindSecret, ref.SecretName, &ref.SecretID)
		}
	}
	for _, ref := range c.Configs {
		if ref != nil {
			f(store.KindConfig, ref.ConfigName, &ref.ConfigID)
		}
	}
}

// runsWhenWritten reports whether a spec is that of a job without a schedule. No rollback writes those.
func runsWhenWritten(spec *swarm.ServiceSpec) bool {
	return revise.RunsWhenWritten(spec)
}

func specOf(d *store.Dependency) (spec swarm.SecretSpec) {
	_ = json.Unmarshal(d.SpecJson, &spec) // control encoded it
	return spec
}

func requestOf(n *store.Network) (req network.CreateRequest) {
	_ = json.Unmarshal(n.SpecJson, &req) // control encoded it
	req.Name = n.Name
	return req
}

// encode is for values that came from JSON, or are made of such.
func encode(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}

func clone[T any](v T) (c T) {
	_ = json.Unmarshal(encode(v), &c)
	return c
}

func digest(v ...any) string { return fmt.Sprintf("%.16x", sha256.Sum256(encode(v))) }

// keys returns those of all maps, sorted, each once.
func keys[V any](of ...map[string]V) (list []string) {
	for _, m := range of {
		list = slices.AppendSeq(list, maps.Keys(m))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// asked returns the labels of a service as its project had them.
func (s service) asked() map[string]string {
	if s.AskedLabels != nil || s.Spec == nil {
		return s.AskedLabels
	}
	return s.Spec.Labels
}

// servicesOf returns the services and placeholders of a stack.
func servicesOf(tx store.ReadTx, stack string) []*store.Service {
	return slices.DeleteFunc(servicesAndOneOffs(tx, stack), func(svc *store.Service) bool { return oneoff.Is(svc.Spec) })
}

func servicesAndOneOffs(tx store.ReadTx, stack string) []*store.Service {
	return slices.DeleteFunc(slices.Clone(tx.Services()), func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] != stack })
}

func (r revision) allSpecs() (specs []*swarm.ServiceSpec) {
	for _, svc := range r.Services {
		specs = append(specs, svc.Spec)
	}
	return specs
}
