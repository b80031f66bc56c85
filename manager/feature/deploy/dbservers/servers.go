// Package dbservers finds two database servers on the same files. A server's lock file may not work across containers, and two servers
// lose committed rows. Plans and "stack start" ask it.
package dbservers

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
)

// Files says where a container has the data directory of its image's database.
type Files struct {
	Product string
	Mount   mount.Mount
	Subpath string // of the directory below the mount's target
}

// FilesOf finds nothing for an unknown image, or a data directory that is in no mount.
func FilesOf(container *swarm.ContainerSpec) (_ Files, found bool) {
	if container == nil {
		return Files{}, false
	}
	product, directory := volume.DatabaseDirectory(container)
	if product == "" {
		return Files{}, false
	}

	var innermost mount.Mount
	for _, m := range container.Mounts {
		m.Target = path.Clean(m.Target)
		if project.Within(directory, m.Target) && len(m.Target) > len(innermost.Target) {
			innermost = m
		}
	}
	return Files{Product: product, Mount: innermost, Subpath: strings.TrimPrefix(directory, innermost.Target)}, innermost.Target != ""
}

// database is the same for two servers on the same files.
type database struct {
	product   string
	nodeID    string
	directory string // begins with the name of a volume, or is a path of the node
}

// Server is a replica that can write to the files of a database, and is not known to be a client.
type Server struct {
	database
	service, stack string
	hostname       string
	storage        volume.Storage
	isInProject    bool
	command        []string
	role           role
	savesNothing   bool
	// ranBeside names the services that ran on its database together with its last task. Only a stopped server has any.
	ranBeside []string
}

// Running returns the servers that are meant to run now. One that is between two tasks, or waits for its node, counts.
func Running(tx store.ReadTx) []Server { return AfterStart(tx, "") }

// AfterStart is Running as it would be if a stopped stack were started.
func AfterStart(tx store.ReadTx, stack string) (servers []Server) {
	catalog := volumes.Open(tx, placement.Fits)
	for _, svc := range tx.Services() {
		if _, found := FilesOf(svc.Spec.TaskTemplate.ContainerSpec); !found || svc.Job() {
			continue
		}

		isStarted := svc.Spec.Labels[api.StackLabel] == stack || !stopstate.IsStopped(tx, svc)
		resumes := isStarted && stopstate.IsHeld(tx, svc)
		for _, t := range tasksOf(tx, svc, resumes) {
			s, found := serverOf(tx, catalog, svc, t)
			if !found {
				continue
			}

			if !isWanted(t) {
				s.ranBeside = servicesBeside(tx, catalog, t, s.database)
			}
			servers = append(servers, s)
		}
	}

	slices.SortStableFunc(servers, func(a, b Server) int { return cmp.Compare(a.service, b.service) })
	return servers
}

// servicesBeside returns the services that ran on a database at the same time as a task, as far as the history of tasks tells.
func servicesBeside(tx store.ReadTx, catalog *volumes.Catalog, last *store.Task, db database) (names []string) {
	for _, svc := range tx.Services() {
		if _, found := FilesOf(svc.Spec.TaskTemplate.ContainerSpec); !found {
			continue
		}

		ranBeside := func(t *store.Task) bool {
			if t.NodeID != last.NodeID || !startedBeforeEnd(t, last) || !startedBeforeEnd(last, t) {
				return false
			}
			s, found := serverOf(tx, catalog, svc, t)
			return found && s.database == db
		}
		if slices.ContainsFunc(tx.TasksByService(svc.Id), ranBeside) {
			names = append(names, svc.Name)
		}
	}
	return names
}

func startedBeforeEnd(t, other *store.Task) bool {
	return t.Started != 0 && (!other.State.Terminal() || t.Started < other.Updated)
}

func isWanted(t *store.Task) bool { return t.Desired <= api.TaskRunning && !t.State.Terminal() }

// tasksOf returns the newest wanted task of each slot. If the service resumes, an ended task stands for its successor.
func tasksOf(tx store.ReadTx, svc *store.Service, resumes bool) []*store.Task {
	type slot struct {
		number uint64
		nodeID string // of a global service
	}

	newest := map[slot]*store.Task{}
	for _, t := range tx.TasksByService(svc.Id) {
		key := slot{number: t.Slot}
		if t.Slot == 0 {
			key.nodeID = t.NodeID
		}

		counts := isWanted(t) || resumes && t.Desired < api.TaskRemove
		if counts && (newest[key] == nil || t.Generation > newest[key].Generation) {
			newest[key] = t
		}
	}

	return slices.SortedFunc(maps.Values(newest), func(a, b *store.Task) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.NodeID, b.NodeID))
	})
}

func serverOf(tx store.ReadTx, catalog *volumes.Catalog, svc *store.Service, t *store.Task) (_ Server, found bool) {
	container := cmp.Or(svc.Revs[t.Revision], svc.Spec).TaskTemplate.ContainerSpec
	files, found := FilesOf(container)
	if !found {
		return Server{}, false
	}

	// Members of a replicated database often have a volume each, by a template. The node reports a bad one.
	task := api.TemplateTask{
		ID: t.ID, Slot: t.Slot, ServiceID: svc.Id, ServiceName: svc.Name, ServiceLabels: svc.Spec.Labels,
		NodeID: t.NodeID, Hostname: tx.Node(t.NodeID).GetHostname(),
	}
	files.Mount.Source, _ = api.ExpandTemplate(files.Mount.Source, task.Values(), nil)
	storage := volume.StorageOf(files.Mount)
	source := cmp.Or(storage.Path, storage.Name)
	if source == "" || storage.ReadOnly || storage.Kind == volume.StorageCluster {
		return Server{}, false
	}
	if options := files.Mount.VolumeOptions; options != nil {
		source = path.Join(source, options.Subpath)
	}

	nodeID := t.NodeID
	if nodeID == "" || !isWanted(t) {
		nodeID = cmp.Or(catalog.Place(t).Node, nodeID) // The volume may have moved while its stack was stopped.
	}

	command := slices.Concat(container.Command, container.Args)
	s := Server{
		database:     database{product: files.Product, nodeID: nodeID, directory: path.Join(source, files.Subpath)},
		service:      svc.Name,
		stack:        svc.Spec.Labels[api.StackLabel],
		hostname:     tx.Node(nodeID).GetHostname(),
		storage:      storage,
		isInProject:  storage.Path != "" && catalog.IsFolder(storage.Path),
		command:      command,
		role:         roleOf(command),
		savesNothing: SavesNothing(container),
	}
	return s, nodeID != "" && s.role != client
}
