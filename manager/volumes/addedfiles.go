package volumes

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// The catalog knows that a service may have written to its data, and not what. This file has the question that settles it on the nodes.

// maxAskedContainers bounds the questions about a service with many replicas, which all run the same app.
const maxAskedContainers = 3

// site is where some files can be looked at, with a task whose image they are compared with, if there is one.
type site struct {
	node string // "": no node has them as they should be
	task string
}

// FilesQuestion asks one node which files were added at a path.
type FilesQuestion struct {
	// Node is "" for a question that has no answer.
	Node string
	// HostPath is the bind that is searched, if it is one.
	HostPath string

	task, path, volume, subpath string
	hasNoScratch                bool
}

// Request returns the question for its node.
func (q FilesQuestion) Request() *volumepb.AddedFilesQuestion {
	request := &volumepb.AddedFilesQuestion{TaskId: q.task, Path: q.path, Volume: q.volume, Subpath: q.subpath}
	if !q.hasNoScratch {
		request.ScratchNames = scratchNames
	}
	return request
}

// Questions returns what tells whether the data has any files of worth. It must come from a Footprint.
func (w Written) Questions() (questions []FilesQuestion) {
	q := FilesQuestion{path: w.Path, volume: w.name, hasNoScratch: w.hasNoScratch}
	if w.isDatabase {
		q.path = w.target // Its directory may be only a default, and its files elsewhere in the volume.
	}
	if w.name != "" {
		q.subpath = path.Join(w.subpath, strings.TrimPrefix(q.path, w.target))
	}
	if path.IsAbs(w.name) {
		q.HostPath = w.name
	}

	for _, s := range w.sites {
		q.Node = s.node
		q.task = s.task
		questions = append(questions, q)
	}
	return questions
}

// AddedFiles has examples for each question that its node has answered.
type AddedFiles map[FilesQuestion][]string

// Quote returns some files that were added to the data, as part of a sentence. It is "" if no node has named any.
func (a AddedFiles) Quote(w Written) string {
	for _, q := range w.Questions() {
		var quoted []string
		for _, name := range a[q] {
			quoted = append(quoted, fmt.Sprintf("%.120q", name)) // An app's users may choose these names.
		}
		if len(quoted) > 0 {
			return strings.Join(quoted, ", ")
		}
	}
	return ""
}

// ProveEmpty reports whether all nodes of the data have answered that nothing was added.
func (a AddedFiles) ProveEmpty(w Written) bool {
	questions := w.Questions()
	for _, q := range questions {
		if examples, isAnswered := a[q]; !isAnswered || len(examples) > 0 {
			return false
		}
	}
	return len(questions) > 0
}

// sitesOf returns the nodes of some copies. Data without any is on a file server, which only the node of a running task has mounted.
func (c *Catalog) sitesOf(spec *swarm.ServiceSpec, copies []*Copy) (sites []site) {
	if len(copies) == 0 {
		return c.runningSites(spec)
	}

	for _, cp := range copies {
		// A disk that is not mounted, or a volume in the middle of a switch, would look empty.
		if c.State(cp) != volume.Ready || cp.Leaving != "" {
			sites = append(sites, site{})
			continue
		}
		sites = append(sites, site{node: cp.Node, task: c.lastTaskOn(spec, cp.Node)})
	}
	return sites
}

// lastTaskOn returns the id of the task that a service has last started on a node, "" if there is none.
func (c *Catalog) lastTaskOn(spec *swarm.ServiceSpec, node string) string {
	last := &store.Task{}
	for _, t := range c.tasksOf(spec) {
		if t.NodeID == node && t.Started > last.Started {
			last = t
		}
	}
	return last.ID
}

func (c *Catalog) runningSites(spec *swarm.ServiceSpec) (sites []site) {
	if store.IsJob(spec) {
		return nil // What a job leaves in its container is gone when it ends.
	}

	for _, t := range c.tasksOf(spec) {
		if t.State == api.TaskRunning && t.Desired == api.TaskRunning {
			sites = append(sites, site{node: t.NodeID, task: t.ID})
		}
	}
	return slices.Clip(sites[:min(len(sites), maxAskedContainers)])
}

func (c *Catalog) tasksOf(spec *swarm.ServiceSpec) []*store.Task {
	svc := c.tx.ServiceByName(spec.Name)
	if svc == nil {
		return nil
	}
	return c.tx.TasksByService(svc.Id)
}
