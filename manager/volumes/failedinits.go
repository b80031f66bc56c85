package volumes

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// This file says whose first starts are judged, and what people are told of one that has failed. inits.go finds that out.

// initDirectory returns the data directory of a service whose first start is judged, "" for any other. A member may exit until its
// primary answers. A service outside a stack has no deploy that could allow its data.
func (c *Catalog) initDirectory(spec *swarm.ServiceSpec) string {
	if spec == nil || spec.Labels[api.StackLabel] == "" || spec.Labels[memberset.Label] != "" || store.IsJob(spec) {
		return ""
	}
	return volume.InitDirectory(containerOf(spec), c.programOf(spec))
}

// initializes reports whether the first start of a spec is judged, and a copy has its data directory.
func (c *Catalog) initializes(spec *swarm.ServiceSpec, cp *Copy) bool {
	directory, target := c.initDirectory(spec), cp.PathIn(spec)
	if directory == "" || !project.Within(directory, target) {
		return false
	}

	// Up to version 17, PostgreSQL's image has an anonymous volume inside a volume at /var/lib/postgresql.
	var targets []string
	for _, m := range containerOf(spec).Mounts {
		targets = append(targets, path.Clean(m.Target))
	}
	for _, anonymous := range c.Unnamed(spec) {
		targets = append(targets, anonymous.target())
	}
	return !slices.ContainsFunc(targets, func(inner string) bool { return len(inner) > len(target) && project.Within(directory, inner) })
}

// initializedBy returns the copies with the record of a first start in which the tasks of a spec have their data directory.
func (c *Catalog) initializedBy(spec *swarm.ServiceSpec) []*Copy {
	if c.initDirectory(spec) == "" {
		return nil
	}

	candidates := slices.DeleteFunc(c.Unnamed(spec), func(cp *Copy) bool { return isCovered(spec, cp.Name) })
	for _, need := range allNeeds(spec, "", 1) {
		candidates = append(candidates, c.Data(need.Name)...)
	}
	list := slices.DeleteFunc(candidates, func(cp *Copy) bool { return cp.Init.Task == "" || !c.initializes(spec, cp) })

	// An anonymous volume that is about to get a name keeps its files.
	for _, n := range c.namingsOf(spec) {
		if from := c.renamable(n, n.Anonymous); from != nil && from.Init.Task != "" && len(c.Data(n.Named)) == 0 {
			list = append(list, from)
		}
	}
	return list
}

// FailedInit is a copy on which a database has crashed in its first start, and a restart has run on what that left.
type FailedInit struct {
	Volume, Hostname string
	CrashedTask      string
	Since            time.Time

	isOutsideProject bool
}

// FailedInits returns those on which the tasks of a spec, which may be nil, would run their server. It marks the copies that have just
// turned out to be such.
func (c *Catalog) FailedInits(spec *swarm.ServiceSpec) (list []FailedInit) {
	for _, cp := range c.initializedBy(spec) {
		if c.initOf(cp).FailedAt == 0 {
			continue
		}

		c.settleInit(cp)
		list = append(list, FailedInit{
			Volume: cp.Name, Hostname: cp.Hostname, CrashedTask: cp.Init.CrashedTask, Since: time.Unix(0, cp.Init.FailedAt),
			isOutsideProject: c.isOutsideProject(cp.Name),
		})
	}
	return list
}

// AwaitsNewInit reports whether the last first start of a service has failed, also if a person has reset its volume since.
func (c *Catalog) AwaitsNewInit(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(c.initializedBy(spec), func(cp *Copy) bool { return cp.Init.FailedAt != 0 })
}

// AcceptInit takes a person's word that the data of a volume is complete.
func (c *Catalog) AcceptInit(name string) {
	for _, cp := range c.Data(name) {
		if c.initOf(cp).FailedAt != 0 {
			cp.Init = Init{}
			c.put(cp)
		}
	}
}

// Cause says what is wrong with the data of a service.
func (f FailedInit) Cause(service string) string {
	return fmt.Sprintf("service %s crashed in its first start on volume %s, and restarts skip the init scripts, so the database may be incomplete", service, f.Volume)
}

// StepsToRepeat says how to have the scripts run again. standing is the spec that the service has when a person reads that, or nil.
// Its tasks must stay stopped until the deploy, or they would run the broken script on the empty volume.
func (c *Catalog) StepsToRepeat(f FailedInit, standing *swarm.ServiceSpec) string {
	steps := "To begin again, "
	isOnIt := slices.ContainsFunc(c.initializedBy(standing), func(cp *Copy) bool { return cp.Name == f.Volume })
	if isOnIt && mostReplicas(standing) > 0 {
		steps += fmt.Sprintf(`run "skein scale %s=0", then `, standing.Name)
	}

	if f.isOutsideProject {
		return steps + fmt.Sprintf("empty %s on node %s, mend the script, and deploy with --allow %s", f.Volume, f.Hostname, shellquote.Word(f.Volume))
	}
	return steps + fmt.Sprintf(`run "skein volume reset %s", mend the script, and deploy`, shellquote.Word(f.Volume))
}

// WaysOutOf is StepsToRepeat with the other choice, which the gate adds to a refusal by itself.
func (c *Catalog) WaysOutOf(f FailedInit, standing *swarm.ServiceSpec) string {
	return fmt.Sprintf("%s. To keep the data, deploy with --allow %s", c.StepsToRepeat(f, standing), shellquote.Word(f.Volume))
}
