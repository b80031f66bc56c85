package volumes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// This file says which tasks are database servers, and which two of them must not run together. Claims, refusals and health all ask it.

// database is the same for two servers on the same files.
type database struct {
	product   string
	nodeID    string
	directory string
}

// server is a task that runs a database, or one that a service is going to get.
type server struct {
	volume.Server
	database       database
	service, stack string
}

// serverIn returns the database server that the tasks of a spec run. A script beside another service's server is its sidecar, and none.
func (c *Catalog) serverIn(spec *swarm.ServiceSpec) (_ volume.Server, found bool) {
	s, found := volume.ServerOf(containerOf(spec), c.programOf(spec))
	if !found || s.Role != volume.RoleScript {
		return s, found
	}
	return s, s.Directory != "" && !c.hasKnownServer(spec, s)
}

// hasKnownServer reports whether another service names the server program for the directory of a script.
func (c *Catalog) hasKnownServer(spec *swarm.ServiceSpec, script volume.Server) bool {
	first := &store.Task{Slot: 1}
	wanted := c.serverAt(spec, script, first).database

	return slices.ContainsFunc(c.specs(), func(other *swarm.ServiceSpec) bool {
		if other.Name == spec.Name || len(containerOf(other).Mounts) == 0 {
			return false
		}
		s, found := volume.ServerOf(containerOf(other), c.programOf(other))
		return found && s.Role != volume.RoleScript && c.serverAt(other, s, first).database == wanted
	})
}

// specs returns those of all services, as they are after the change that the catalog assumes.
func (c *Catalog) specs() (specs []*swarm.ServiceSpec) {
	for _, svc := range c.tx.Services() {
		if _, changes := c.assumed[svc.Name]; !changes {
			specs = append(specs, svc.Spec)
		}
	}
	for _, spec := range c.assumed {
		if spec != nil {
			specs = append(specs, spec)
		}
	}

	slices.SortFunc(specs, func(a, b *swarm.ServiceSpec) int { return cmp.Compare(a.Name, b.Name) })
	return specs
}

// serverAt fills in the templates of a server for one task.
func (c *Catalog) serverAt(spec *swarm.ServiceSpec, s volume.Server, t *store.Task) server {
	directory := s.Directory
	if strings.Contains(directory, "{{") {
		task := api.TemplateTask{
			ID: t.ID, Slot: t.Slot, ServiceID: cmp.Or(t.ServiceID, spec.Name), ServiceName: spec.Name, ServiceLabels: spec.Labels,
			NodeID: t.NodeID, Hostname: c.tx.Node(t.NodeID).GetHostname(),
		}
		expanded, _ := api.ExpandTemplate(directory, task.Values(), nil) // The node reports a bad template.
		directory = cmp.Or(expanded, directory)
	}

	return server{
		Server:   s,
		database: database{product: s.Product, nodeID: t.NodeID, directory: directory},
		service:  spec.Name,
		stack:    spec.Labels[api.StackLabel],
	}
}

// serverOf returns a task as a server whose directory another container could mount. A task that has no node yet counts on the given one.
func (c *Catalog) serverOf(t *store.Task, node string) (_ server, found bool) {
	svc := c.tx.Service(t.ServiceID)
	if svc == nil {
		return server{}, false
	}

	spec := cmp.Or(svc.Revs[t.Revision], svc.Spec)
	if len(containerOf(spec).Mounts) == 0 {
		return server{}, false
	}
	s, found := c.serverIn(spec)
	if !found || s.Directory == "" {
		return server{}, false
	}

	placed := *t
	placed.NodeID = cmp.Or(t.NodeID, node)
	return c.serverAt(spec, s, &placed), true
}

// areRivals reports whether it is clear that two tasks would both run a server on the same files.
func areRivals(a, b server) bool {
	needsWholeDirectory := func(s server) bool { return s.Role == volume.RoleServer && !s.MayShareDirectory }

	switch {
	case a.database != b.database:
		return false
	case a.service == b.service:
		return true // Wherever a script or a configuration file puts the data, it does so for each replica.
	case needsWholeDirectory(a) && needsWholeDirectory(b):
		return true
	}

	isSameFileDeployedTwice := a.stack != b.stack && slices.Equal(a.Command, b.Command)
	return isSameFileDeployedTwice
}

// databaseDirectory returns the data directory that a database server hands from one task of a slot to the next, and "" for other services.
func (c *Catalog) databaseDirectory(spec *swarm.ServiceSpec) string {
	if len(containerOf(spec).Mounts) == 0 || store.IsJob(spec) {
		return ""
	}

	s, found := c.serverIn(spec)
	if !found || isPerTask(s.Directory) {
		return ""
	}
	return s.Directory
}

// isDatabase reports whether a service runs a server that must have its directory to itself, whatever its labels say.
func (c *Catalog) isDatabase(spec *swarm.ServiceSpec) bool { return c.databaseDirectory(spec) != "" }

// TakesOverDatabase reports whether one service begins to run a server on the directory that another one gives up. Any spec may be nil.
// It reads only the specs, and so knows only the databases that the names of their images tell.
func TakesOverDatabase(takerBefore, taker, giverBefore, giver *swarm.ServiceSpec) bool {
	directoryOf := func(spec *swarm.ServiceSpec) string {
		s, found := volume.ServerOf(containerOf(spec), volume.Program{})
		if !found || store.IsJob(spec) || mostReplicas(spec) == 0 {
			return ""
		}
		return s.Directory
	}

	taken := directoryOf(taker)
	return taken != "" && directoryOf(takerBefore) != taken && directoryOf(giverBefore) == taken && directoryOf(giver) != taken
}

// describeFiles names the files of a server for a person.
func (c *Catalog) describeFiles(s server) string {
	files := s.database.directory
	if name := s.Storage.Name; name != "" && !strings.Contains(name, "{{") {
		files = "volume " + name
	}

	if node := c.tx.Node(s.database.nodeID); node != nil {
		return fmt.Sprintf("%s of node %s", files, node.Hostname)
	}
	return files
}

// SharedDatabase is a directory on which several servers run.
type SharedDatabase struct {
	Product, NodeID, Directory string
	// Files names the directory for a person.
	Files    string
	Services []string // sorted; one name if the servers are its replicas
	Stack    string   // of the first service
}

// SharedDatabases finds the servers that run on the same files. No claim lets that happen, so an earlier release has started them.
func (c *Catalog) SharedDatabases() (shared []SharedDatabase) {
	running := map[database][]server{}
	for _, svc := range c.tx.Services() {
		for _, s := range c.runningServers(svc) {
			running[s.database] = append(running[s.database], s)
		}
	}

	for db, servers := range running {
		slices.SortFunc(servers, func(a, b server) int { return cmp.Compare(a.service, b.service) })

		var rivals []server
		for i, s := range servers {
			others := slices.Concat(servers[:i], servers[i+1:])
			if slices.ContainsFunc(others, func(other server) bool { return areRivals(s, other) }) {
				rivals = append(rivals, s)
			}
		}
		if rivals == nil {
			continue
		}

		found := SharedDatabase{Product: db.product, NodeID: db.nodeID, Directory: db.directory, Files: c.describeFiles(rivals[0]), Stack: rivals[0].stack}
		for _, s := range rivals {
			found.Services = append(found.Services, s.service)
		}
		found.Services = slices.Compact(found.Services)
		shared = append(shared, found)
	}

	slices.SortFunc(shared, func(a, b SharedDatabase) int { return cmp.Compare(a.Files, b.Files) })
	return shared
}

func (c *Catalog) runningServers(svc *store.Service) (servers []server) {
	// This spares a report of health the tasks of nearly all services.
	hasServer := false
	for _, spec := range svc.Revs {
		hasServer = hasServer || c.databaseDirectory(spec) != ""
	}
	if !hasServer {
		return nil
	}

	for _, t := range c.tx.TasksByService(svc.Id) {
		if t.State != api.TaskRunning || isDown(c.tx.Node(t.NodeID)) {
			continue
		}
		if s, found := c.serverOf(t, t.NodeID); found {
			servers = append(servers, s)
		}
	}
	return servers
}
