package ledger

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
	"skein/manager/api/project"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/store/versions"
)

// Revision is a stack at one time. It has no content of secrets or configs, only their versions.
type Revision struct {
	Services map[string]Service               // by name
	Networks map[string]network.CreateRequest `json:",omitempty"` // that the services are on, by id
	Data     map[string]Data                  `json:",omitempty"` // the stack's own secrets and configs, by id
}

type Service struct {
	ID   string
	Spec *swarm.ServiceSpec // as it is stored; never changed
	Auth []byte             `json:",omitempty"` // registry credentials

	// From the plan.
	DependsOn map[string]string `json:",omitempty"`
	Avoid     []*api.PortConfig `json:",omitempty"`
	Nodes     map[uint64]string `json:",omitempty"`
	Pace      updatestate.Pace  `json:"Batch,omitzero"`
	Rules     UpdateRules       `json:",omitzero"`

	NamesStopFirst *bool `json:",omitempty"` // whether its file says so; nil: the note in force stays
	NamesReplicas  *bool `json:",omitempty"` // whether its file sets them; nil: not known

	// FileReplicas is the number in its file. Spec has a higher one if the deploy has kept what was set by hand.
	// Releases before 0.17.0, Docker's client, changes of variables and updates by hand leave it out.
	FileReplicas *uint64 `json:",omitempty"`

	AskedLabels map[string]string `json:",omitempty"` // those of the project, if Spec has others: see revise.Revised
}

type Data struct {
	Kind, Name string
	Version    uint64
}

// Capture returns a stack as it is.
func Capture(tx store.ReadTx, name string) Revision {
	r := Revision{Services: map[string]Service{}, Networks: map[string]network.CreateRequest{}, Data: map[string]Data{}}
	for _, svc := range ServicesOf(tx, name) {
		if !placeholder.Is(svc.Spec) {
			r.Add(tx, Service{ID: svc.Id, Spec: svc.Spec, Auth: svc.RegistryAuth(svc.Revision)})
		}
	}
	for _, d := range slices.Concat(tx.Dependencies(store.KindSecret), tx.Dependencies(store.KindConfig)) {
		if SpecOf(d).Labels[api.StackLabel] == name {
			r.Data[d.Id] = Data{d.Kind, d.Name, versions.Current(tx, d.Id)}
		}
	}
	return r
}

func (r Revision) Add(tx store.ReadTx, s Service) {
	r.Services[s.Spec.Name] = s
	for _, a := range s.Spec.TaskTemplate.Networks {
		if n := tx.Network(a.Target); n != nil {
			r.Networks[n.Id] = RequestOf(n)
		}
	}
}

// ByNames returns a copy of a service's spec that has names in place of ids, as that of a project.
func (r Revision) ByNames(name string) *swarm.ServiceSpec {
	spec := Clone(r.Services[name].Spec)
	for i, a := range spec.TaskTemplate.Networks {
		if n, ok := r.Networks[a.Target]; ok {
			spec.TaskTemplate.Networks[i].Target = n.Name
		}
	}
	EachData(spec, func(_, _ string, id *string) { *id = "" })
	return spec
}

// EachData calls f for a spec's references to secrets and configs.
func EachData(spec *swarm.ServiceSpec, f func(kind, name string, id *string)) {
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

// RunsWhenWritten reports whether a spec is that of a job without a schedule. No rollback writes those.
func RunsWhenWritten(spec *swarm.ServiceSpec) bool {
	return revise.RunsWhenWritten(spec)
}

func SpecOf(d *store.Dependency) (spec swarm.SecretSpec) {
	_ = json.Unmarshal(d.SpecJson, &spec) // control encoded it
	return spec
}

func RequestOf(n *store.Network) (req network.CreateRequest) {
	_ = json.Unmarshal(n.SpecJson, &req) // control encoded it
	req.Name = n.Name
	return req
}

// Encode is for values that came from JSON, or are made of such.
func Encode(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}

func Clone[T any](v T) (c T) {
	_ = json.Unmarshal(Encode(v), &c)
	return c
}

func Digest(v ...any) string { return fmt.Sprintf("%.16x", sha256.Sum256(Encode(v))) }

// SortedKeys returns those of all maps, sorted, each once.
func SortedKeys[V any](of ...map[string]V) (list []string) {
	for _, m := range of {
		list = slices.AppendSeq(list, maps.Keys(m))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Asked returns the labels of a service as its project had them.
func (s Service) Asked() map[string]string {
	if s.AskedLabels != nil || s.Spec == nil {
		return s.AskedLabels
	}
	return s.Spec.Labels
}

// ServicesOf returns the services and placeholders of a stack.
func ServicesOf(tx store.ReadTx, stack string) []*store.Service {
	return slices.DeleteFunc(ServicesAndOneOffs(tx, stack), func(svc *store.Service) bool { return oneoff.Is(svc.Spec) })
}

func ServicesAndOneOffs(tx store.ReadTx, stack string) []*store.Service {
	return slices.DeleteFunc(slices.Clone(tx.Services()), func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] != stack })
}

func (r Revision) AllSpecs() (specs []*swarm.ServiceSpec) {
	for _, svc := range r.Services {
		specs = append(specs, svc.Spec)
	}
	return specs
}

func (r Revision) ServiceIDs() (ids []string) {
	for _, name := range SortedKeys(r.Services) {
		ids = append(ids, r.Services[name].ID)
	}
	return ids
}

// MarkData adds the ids of the secrets and configs of the services to a set.
func (r Revision) MarkData(used map[string]bool) {
	for _, svc := range r.Services {
		EachData(svc.Spec, func(_, _ string, id *string) { used[*id] = true })
	}
}

func HookOf(spec *swarm.ServiceSpec) string {
	if spec == nil {
		return ""
	}
	return spec.Labels[project.LabelHook]
}

func HasStartFirst(spec *swarm.ServiceSpec) bool {
	return spec.UpdateConfig != nil && spec.UpdateConfig.Order == swarm.UpdateOrderStartFirst
}

func ReplicasOfSpec(spec *swarm.ServiceSpec) (int, bool) {
	if spec == nil || spec.Mode.Replicated == nil || spec.Mode.Replicated.Replicas == nil {
		return 0, false
	}
	return int(*spec.Mode.Replicated.Replicas), true
}

// IsBackgroundJob reports whether a service is a job that is no hook, and on which no service depends.
func (r Revision) IsBackgroundJob(name string) bool {
	spec := r.Services[name].Spec
	if spec == nil || !RunsWhenWritten(spec) || HookOf(spec) != "" {
		return false
	}

	for _, svc := range r.Services {
		if _, dependsOnIt := svc.DependsOn[name]; dependsOnIt {
			return false
		}
	}
	return true
}
