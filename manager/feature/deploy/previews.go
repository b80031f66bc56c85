package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/previewstate"
	"skein/runtime/errkind"
)

// planPreview keeps a preview from taking names of other stacks, and warns of what may lead it to production's databases and accounts.
func (p *planner) planPreview(context.Context) (err error) {
	p.view(func(tx store.ReadTx) {
		pre, ok := previewstate.Get(tx, p.stack)
		if !ok {
			return
		}
		var names []string
		for _, n := range p.Networks {
			names = append(names, n.Name)
		}
		for _, d := range slices.Concat(p.Secrets, p.Configs) {
			names = append(names, d.Name)
		}
		if i := slices.IndexFunc(names, func(name string) bool { return !pre.Owns(name) }); i >= 0 {
			err = errkind.Invalid("%.200s is no name of preview %s: deploy it with --preview", names[i], p.stack)
			return
		}
		p.warnOfCopies(tx, pre.Of)
	})
	return err
}

func (p *planner) warnOfCopies(tx store.ReadTx, of string) {
	production, variables, secrets := capture(tx, of), map[string]bool{}, map[string]string{}
	for _, svc := range production.Services {
		if c := svc.Spec.TaskTemplate.ContainerSpec; c != nil {
			for _, variable := range c.Env {
				variables[variable] = true
			}
		}
	}
	for id, d := range production.Data {
		if d.Kind == store.KindSecret {
			secrets[string(tx.Dependency(id).Data)] = d.Name
		}
	}
	for _, s := range p.Services {
		var same []string
		if c := s.Spec.TaskTemplate.ContainerSpec; c != nil {
			for _, variable := range c.Env {
				if name, value, _ := strings.Cut(variable, "="); value != "" && variables[variable] {
					same = append(same, name)
				}
			}
		}
		if same != nil {
			p.warn(fmt.Sprintf("service %s has the values of stack %s in %.500s: give it others where they lead to real data or accounts", s.Spec.Name, of, strings.Join(same, ", ")))
		}
	}
	for _, s := range p.Secrets {
		// A user with fewer rights than an admin could try passwords this way.
		if name := secrets[string(s.Data)]; name != "" && p.Checked == "" {
			p.warn(fmt.Sprintf("secret %s has the content of %s: give it another if that opens real data or accounts", s.Name, name))
		}
	}
}

// wakeService ends the sleep of a step's service. Those that wait for it would take it for ready with no task.
func (p *pass) wakeService(st *step) {
	if svc := p.service(st.Name); svc != nil && adjusted.Asleep(p.tx, svc) {
		p.tx.Add(adjusted.Sleepers.Delete(svc.Id))
	}
}

// Busy reports whether a stack is being deployed.
func Busy(tx store.ReadTx, name string) bool {
	return active.Get(tx, project.ID(name, stacks.Get(tx, name).Value.latest())).Version != 0
}

// ExpectNone refuses its transaction if a deploy of the stack has begun since.
func ExpectNone(tx store.ReadTx, name string) *api.Change {
	return stacks.Expect(name, stacks.Get(tx, name).Version)
}

// Locked returns an error for a stack that is.
func Locked(tx store.ReadTx, name string) error { return admit(tx, name, true) }

// Waiting returns the services of a stack that depend on one which sleeps, or is still starting.
func Waiting(tx store.ReadTx, name string) map[string]bool {
	waiting := map[string]bool{}
	for waiter, s := range revisions.Get(tx, project.ID(name, stacks.Get(tx, name).Value.latest())).Value.Services {
		for other := range s.DependsOn {
			if svc := tx.ServiceByName(other); svc != nil && !svc.Job() {
				status := readStatus(tx, svc, time.Time{}, time.Now())
				waiting[waiter] = waiting[waiter] || adjusted.Asleep(tx, svc) || status.Ready < status.Wanted && status.Failure == nil
			}
		}
	}
	return waiting
}
