package control

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/endpoint"
	"skein/manager/api/hostaddr"
	"skein/manager/api/placeholder"
	"skein/manager/api/volume"
	"skein/manager/control/check"
	"skein/manager/images"
	"skein/manager/lineage"
	"skein/manager/placement"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/stopstate"
	"skein/manager/store/versions"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// CreateService stores a new service.
func (s *Server) CreateService(ctx context.Context, r *api.CreateRequest) (*api.Created, error) {
	spec, _, err := s.decodeService(r.SpecJson)
	if err != nil {
		return nil, err
	}
	auth, err := registryAuth(r.RegistryAuth)
	if err != nil {
		return nil, err
	}
	if err := check.NewRoutes(ctx, spec.Labels, nil); err != nil {
		return nil, err
	}
	named := spec.Name != ""
	rec := &api.ServiceRecord{Id: api.NewID(), RegistryAuth: auth}
	facts := s.portFacts(ctx, spec, check.NewPorts(spec, nil))
	s.cfg.Headroom.Refresh(ctx)
	var warnings, idle, ofRoutes []string
	err = s.write(store.AddingLoad(ctx), func(tx store.WriteTx) error {
		if err := stopstate.Refuse(tx, spec.Labels[api.StackLabel]); err != nil {
			return err
		}
		if !named {
			spec.Name = freeName(tx)
		}
		if tx.ServiceByName(spec.Name) != nil {
			return errkind.Exists("name conflicts with an existing object: service %s already exists", spec.Name)
		}
		if err := resolveNetworks(tx, spec); err != nil {
			return err
		}
		if err := check.NewDumps(ctx, tx, spec, nil); err != nil {
			return err
		}
		if warnings, err = images.Admit(tx, spec, nil, r.CheckedImage); err != nil {
			return err
		}
		if idle, err = checkPreferences(spec); err != nil {
			return err
		}
		volumes.Open(tx, nil).MountDataOfModel(spec)
		if err := volumes.Open(tx, nil).CheckOneOff(spec); err != nil {
			return err
		}
		if err := s.checkServers(tx, spec); err != nil {
			return err
		}
		notices, _ := volumes.Open(tx, nil).CheckWriters(spec, nil) // only an update is refused
		warnings = append(append(warnings, idle...), notices...)
		// Docker's request to create a service does not say that it comes from a file.
		fromFile := revise.RoutesInTransit.Get(tx, spec.Labels[api.StackLabel]).Value.Sending
		put, kept, err := putSent(tx, nil, spec, rec, fromFile)
		if err != nil {
			return err
		}
		warnings = append(warnings, kept...)
		if err := refusePlaceholder(rec); err != nil {
			return err
		}
		if err := check.Preview(tx, rec); err != nil {
			return err
		}
		if ofRoutes, err = check.Routes(tx, rec, nil, facts); err != nil {
			return err
		}
		if err := check.Ports(tx, rec, spec, nil, facts); err != nil {
			return err
		}
		warnings = append(warnings, check.AddressWarnings(tx, spec)...)
		rec.Author = author(ctx)
		tx.Add(api.Expecting("service", rec.Id, 0))
		tx.Add(put)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("service created", "service", rec.Id, "name", spec.Name)
	return &api.Created{Id: rec.Id, Warnings: append(warnings, ofRoutes...)}, nil
}

// decodeService reads and checks all of a spec that needs no look at other objects. It takes volume.LabelAllow out, and returns its value.
func (s *Server) decodeService(specJSON []byte) (_ *swarm.ServiceSpec, allowed string, _ error) {
	wire := struct {
		swarm.ServiceSpec
		// Networks is where clients of old put what belongs into the task template.
		Networks []swarm.NetworkAttachmentConfig
	}{}
	if err := decode("service spec", specJSON, &wire); err != nil {
		return nil, "", err
	}
	spec := &wire.ServiceSpec
	if len(spec.TaskTemplate.Networks) == 0 {
		spec.TaskTemplate.Networks = wire.Networks
	}
	if spec.Labels == nil { // as it is shown: what is shown and sent back must be no other spec
		spec.Labels = map[string]string{}
	}

	allowed = spec.Labels[volume.LabelAllow]
	delete(spec.Labels, volume.LabelAllow)

	if err := validateService(spec); err != nil {
		return nil, "", err
	}
	for _, check := range s.cfg.Checks {
		if err := check(spec); err != nil {
			if errdefs.IsNotImplemented(err) {
				return nil, "", err
			}
			return nil, "", at{object: "service spec"}.bad(nil, "%s", err)
		}
	}
	return spec, allowed, nil
}

// UpdateService replaces a service's spec, or returns to the one before.
func (s *Server) UpdateService(ctx context.Context, r *api.UpdateRequest) (*api.Updated, error) {
	var spec *swarm.ServiceSpec
	var allowed string
	switch r.Rollback {
	case "":
		var err error
		if spec, allowed, err = s.decodeService(r.SpecJson); err != nil {
			return nil, err
		}
	case "previous":
	case "revision", endpoint.RollbackLastGood:
		if r.RollbackTo == 0 {
			return nil, errkind.Invalid("rollback to a revision does not name one: its numbers are in the service's history")
		}
	default:
		return nil, errkind.Invalid("unrecognized rollback option %q: want \"previous\" or \"revision\"", r.Rollback)
	}
	auth, err := registryAuth(r.RegistryAuth)
	if err != nil {
		return nil, err
	}
	if err := s.checkImagesOfRollback(ctx, r); err != nil {
		return nil, err
	}
	splitsFiles := s.checkScaleUp(ctx, r.Ref, spec, allowed)
	facts := s.portFacts(ctx, spec, s.addedPorts(r.Ref, spec))
	ctx, ofMemory := s.weighUpdate(ctx, r.Ref, spec)
	var name string
	var warnings, idle, ofRoutes []string
	err = s.writeJudged(ctx, r, spec, func(tx store.WriteTx, beginJudging BeginJudging) error {
		old, err := tx.FindService(r.Ref)
		if err != nil {
			return err
		}
		name = old.Name
		if err := stopstate.Refuse(tx, old.Spec.Labels[api.StackLabel]); err != nil {
			return err
		}
		if err := checkVersion("service "+old.Name, r.Version, old.Meta.GetVersion()); err != nil {
			return err
		}
		var put *api.Change
		if r.Rollback == "" {
			if err := check.NewRoutes(ctx, spec.Labels, old.Spec.Labels); err != nil {
				return err
			}
			if err := check.NewDumps(ctx, tx, spec, old.Spec); err != nil {
				return err
			}
			if warnings, err = images.Admit(tx, spec, old.Spec, r.CheckedImage); err != nil {
				return err
			}
			if idle, err = checkPreferences(spec); err != nil {
				return err
			}
			var notices []string
			if notices, err = volumes.Open(tx, nil).CheckWriters(spec, func() bool { return lineage.ReplacesTasks(old.Spec, spec) }); err != nil {
				return err
			}
			warnings = append(append(warnings, idle...), notices...)
			warnings = append(warnings, adjusted.Warnings(tx, old, spec)...)
			if put, notices, err = updated(tx, old, spec, r.FromFile); err != nil {
				return err
			}
			warnings = append(warnings, notices...)
			err = cmp.Or(s.checkServers(tx, lineage.DecodeSpec(put.GetPutService().GetSpecJson())), splitsFiles)
		} else {
			put, warnings, err = s.rolledBack(tx, old, r)
		}
		if err != nil {
			return err
		}
		rec := put.GetPutService()
		if err := refusePlaceholder(rec); err != nil {
			return err
		}
		if err := check.Preview(tx, rec); err != nil {
			return err
		}
		if ofRoutes, err = check.Routes(tx, rec, old, facts); err != nil {
			return err
		}
		if err := check.Ports(tx, rec, spec, old, facts); err != nil {
			return err
		}
		warnings = append(warnings, check.AddressWarnings(tx, spec)...)
		rec.Author = author(ctx)
		if auth != nil {
			rec.RegistryAuth = auth
		}
		if auth == nil && r.RegistryAuthFrom == string(swarm.RegistryAuthFromPreviousSpec) && r.Rollback == "" {
			if rec.RegistryAuth = old.RegistryAuth(old.ServiceRecord.Previous); rec.RegistryAuth == nil {
				rec.RegistryAuth = []byte("{}")
			}
		}
		tx.Add(api.Expecting("service", old.Id, r.Version))
		tx.Add(volumes.ForgetReplacedSettings(tx, old.Spec.Labels)...)
		tx.Add(put)
		beginJudging(tx, old, rec)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("service updated", "name", name, "rollback", r.Rollback != "")
	return &api.Updated{Warnings: slices.Concat(warnings, ofRoutes, ofMemory)}, nil
}

// checkServers refuses a spec that would start a second database server.
func (s *Server) checkServers(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	if s.cfg.CallerChecksServers {
		return nil
	}
	return volumes.CheckServers(tx, placement.Fits, map[string]*swarm.ServiceSpec{spec.Name: spec})
}

// updated is the write of a new spec.
func updated(tx store.WriteTx, old *store.Service, spec *swarm.ServiceSpec, fromFile bool) (put *api.Change, warnings []string, err error) {
	rec := proto.Clone(old.ServiceRecord).(*api.ServiceRecord)
	if spec.Name == "" {
		spec.Name = old.Name
	}
	if spec.Name != old.Name {
		return nil, nil, errkind.NotBuilt("renaming services is not supported: create service %s and remove %s", spec.Name, old.Name)
	}
	if placeholder.Is(old.Spec) {
		return replacePlaceholder(tx, old, spec, fromFile)
	}
	if modeOf(spec) != modeOf(old.Spec) {
		return nil, nil, errkind.NotBuilt("service mode change is not allowed: service %s is %s; remove it and create it again", old.Name, modeOf(old.Spec))
	}
	if err := resolveNetworks(tx, spec); err != nil {
		return nil, nil, err
	}
	if put, warnings, err = putSent(tx, old, spec, rec, fromFile); err != nil {
		return nil, nil, err
	}
	if !bytes.Equal(rec.SpecJson, old.SpecJson) {
		rec.UpdateStatus = nil // it spoke of the spec before
	}
	lineage.NoteSent(tx, old, rec)
	return put, warnings, nil
}

// putSent gives a record the spec that a client has sent, with what it keeps of old, which is nil for a new service.
func putSent(tx store.WriteTx, old *store.Service, spec *swarm.ServiceSpec, rec *api.ServiceRecord, fromFile bool) (put *api.Change, warnings []string, _ error) {
	want := revise.Wanted{Spec: spec, DockerDefaults: true}
	change := revise.OfService(tx, revise.ByHand, old, want)
	if fromFile {
		change = revise.OfService(tx, revise.FromFile, old, want)
		change.Stage = revise.Sending
	}
	result := revise.Revise(tx, change)
	tx.Add(result.Notes...)
	revised := result.Services[0]
	rec.ForceUpdate = spec.TaskTemplate.ForceUpdate
	return revised.Put(rec), result.Texts(), versions.CheckKept(tx, revised.Spec())
}

// RemoveService removes a service; its tasks end and go by themselves.
func (s *Server) RemoveService(ctx context.Context, r *api.RemoveRequest) (*api.Empty, error) {
	var name string
	err := s.write(ctx, func(tx store.WriteTx) error {
		svc, err := tx.FindService(r.Ref)
		if err != nil {
			return err
		}
		name = svc.Name
		tx.Add(volumes.LeaveSettings(tx, svc)...)
		tx.Add(&api.Change{Kind: &api.Change_DeleteService{DeleteService: svc.Id}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("service removed", "name", name)
	return &api.Empty{}, nil
}

// GetService shows one service.
func (s *Server) GetService(ctx context.Context, r *api.GetRequest) (*api.Object, error) {
	return s.get(ctx, func(tx store.ReadTx) (any, error) {
		svc, err := tx.FindService(r.Ref)
		if err != nil {
			return nil, err
		}
		out := s.shownService(tx, svc)
		images.DropStaleTag(tx, &out.Spec)
		if r.InsertDefaults {
			err = insertDefaults(&out.Spec)
		}
		return out, err
	})
}

// ListServices shows the services that match all filters.
func (s *Server) ListServices(ctx context.Context, r *api.ListRequest) (*api.Objects, error) {
	f, err := newFilters(r.Filters, "id", "name", "label", "mode", "runtime")
	if err != nil {
		return nil, err
	}
	return s.list(ctx, r.PageBytes, func(tx store.ReadTx, p *page) error {
		for _, svc := range behind(tx.Services(), r.After, func(s *store.Service) string { return s.Id }) {
			if !f.prefix("id", svc.Id) || !f.prefix("name", svc.Name) || !f.labels("label", svc.Spec.Labels) ||
				!f.exact("mode", modeOf(svc.Spec)) || !f.exact("runtime", "container") {
				continue
			}
			if p.full() {
				return nil
			}
			o := s.shownService(tx, svc)
			if r.Status {
				o.ServiceStatus = s.serviceStatus(tx, svc)
				o.Endpoint.Ports = hostaddr.Open(svc.Spec, o.Endpoint.Ports) // for "service ls", which prints "*:" before each
			}
			if err := p.add(svc.Id, o); err != nil {
				return err
			}
		}
		return nil
	})
}

// serviceStatus counts as docker does: running are tasks that run and shall.
func (s *Server) serviceStatus(tx store.ReadTx, svc *store.Service) *swarm.ServiceStatus {
	if svc.Job() {
		return jobStatus(tx, svc)
	}
	st := &swarm.ServiceStatus{}
	if svc.Spec.Mode.Replicated != nil && !stopstate.IsStopped(tx, svc) {
		st.DesiredTasks = uint64(adjusted.Replicas(tx, svc))
	}
	global := svc.Spec.Mode.Global != nil
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if shownDesire(tx, svc, t) <= api.TaskRunning {
			if global {
				st.DesiredTasks++
			}
			if t.State() == api.TaskRunning {
				st.RunningTasks++
			}
		}
		return true
	})
	return st
}

// jobStatus counts the current execution; wanted are tasks that shall run now, completed ones not among them.
func jobStatus(tx store.ReadTx, svc *store.Service) *swarm.ServiceStatus {
	st := &swarm.ServiceStatus{}
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		switch {
		case t.Revision() != svc.Revision, cronjob.Is(svc.Spec) && t.State().Terminal():
		case t.State() == api.TaskComplete:
			st.CompletedTasks++
		case t.Desired() <= api.TaskRunning:
			st.DesiredTasks++
			if t.State() == api.TaskRunning {
				st.RunningTasks++
			}
		}
		return true
	})
	if j := svc.Spec.Mode.ReplicatedJob; j != nil && !cronjob.Is(svc.Spec) {
		st.DesiredTasks = min(*j.MaxConcurrent, *j.TotalCompletions-min(*j.TotalCompletions, st.CompletedTasks))
	}
	return st
}

// resolveNetworks replaces names of networks by ids.
func resolveNetworks(tx store.ReadTx, spec *swarm.ServiceSpec) error {
	var seen []string
	for i, n := range spec.TaskTemplate.Networks {
		id, err := networkID(tx, n.Target)
		if errdefs.IsInvalidArgument(err) {
			return at{object: "service spec"}.field("TaskTemplate.Networks").index(i).field("Target").bad(n.Target, "%s", err)
		}
		if err != nil {
			return err
		}
		if slices.Contains(seen, id) {
			return at{object: "service spec"}.field("TaskTemplate.Networks").index(i).field("Target").bad(n.Target, "the network is listed twice: list it once")
		}
		seen = append(seen, id)
		spec.TaskTemplate.Networks[i].Target = id
	}
	return hasIngress(tx, spec)
}

// networkID finds the network that a service is to be on: one of the cluster's, or one that every node has by itself.
func networkID(tx store.ReadTx, ref string) (string, error) {
	switch ref {
	case store.NetworkHost, store.NetworkNone, store.NetworkBridge:
		return ref, nil
	}
	nw, err := tx.FindNetwork(ref)
	switch {
	case errdefs.IsNotFound(err):
		return "", errkind.NotFound("network %s not found", ref)
	case err != nil:
		return "", err
	case nw.Ingress:
		return "", errkind.Invalid("Service cannot be explicitly attached to the ingress network %q", nw.Name)
	}
	return nw.Id, nil
}

func modeOf(spec *swarm.ServiceSpec) string {
	switch m := spec.Mode; {
	case m.Global != nil:
		return "global"
	case m.ReplicatedJob != nil:
		return "replicated-job"
	case m.GlobalJob != nil:
		return "global-job"
	}
	return "replicated"
}
