package volumeservice

import (
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/agent/engine/files"
	"skein/agent/engine/record"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// This file tells the leader which files a task has added to its image. The leader lifts a refusal if there are none, so any doubt is an error.

// leftoverExtensions are those of files that a program makes again at its next start.
var leftoverExtensions = []string{".pid", ".lock", ".pyc"}

func (vs *Service) addedFiles(ctx context.Context, q *volumepb.AddedFilesQuestion) (examples []string, _ error) {
	r := vs.containerOfTask(q.TaskId)
	layers, errOfLayers := vs.layersOf(ctx, r)
	if errOfLayers == nil {
		defer layers.Close()
	}

	search := files.AddedSearch{Path: path.Clean(q.Path), Skips: skipsOf(r, q.ScratchNames)}
	switch {
	case q.Volume == "" && errOfLayers != nil:
		return nil, errOfLayers
	case q.Volume == "":
		return search.InLayer(ctx, layers)
	}

	root, err := vs.openData(q.Volume, r)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return search.In(ctx, root, subpathIn(r, q), layers)
}

// containerOfTask returns the zero record if the node has none, as after "stack rm".
func (vs *Service) containerOfTask(id string) record.Container {
	for _, c := range vs.cfg.Containers.All() {
		if r := c.Record(); id != "" && r.Task == id {
			return r
		}
	}
	return record.Container{}
}

func (vs *Service) layersOf(ctx context.Context, r record.Container) (files.Layers, error) {
	if r.ID == "" {
		return files.Layers{}, errkind.NotFound("the task has no container")
	}

	mounts, err := vs.cfg.Images.Mounts(ctx, r.ID)
	if err != nil {
		return files.Layers{}, err
	}
	return files.OpenLayers(mounts)
}

// openData opens a volume or a bind of a container.
func (vs *Service) openData(name string, r record.Container) (*os.File, error) {
	if path.IsAbs(name) {
		return os.OpenFile(name, unix.O_PATH, 0)
	}

	v, err := vs.cfg.Store.Get(name)
	if err != nil {
		return nil, err
	}
	if v.Mounted() && !r.State.Active() { // Its mount point would pass for an empty volume.
		return nil, errkind.Unavailable("volume %s is mounted only while a task runs", name)
	}
	return os.OpenFile(vs.cfg.Store.Path(name), unix.O_PATH, 0)
}

// subpathIn prefers what the container has, because the managers do not know the folder that a node gives a task in an anonymous volume.
func subpathIn(r record.Container, q *volumepb.AddedFilesQuestion) string {
	for _, v := range r.Volumes {
		rest, isWithin := strings.CutPrefix(q.Path+"/", path.Clean(v.Target)+"/")
		if v.Name == q.Volume && isWithin {
			return path.Join(v.Subpath, rest)
		}
	}
	return q.Subpath
}

// skipsOf leaves out what other mounts of the container hide, and what no app would miss.
func skipsOf(r record.Container, scratchNames []string) func(inContainer string, isFolder bool) bool {
	mountPoints := mountPointsOf(r)

	return func(inContainer string, isFolder bool) bool {
		switch {
		case mountPoints[inContainer]:
			return true
		case !isFolder:
			isLog := path.Ext(inContainer) == ".log" && len(scratchNames) > 0 // Kafka has its messages in such files.
			return isLog || slices.Contains(leftoverExtensions, path.Ext(inContainer))
		case len(scratchNames) == 0:
			return false
		}

		name := strings.TrimPrefix(path.Base(inContainer), ".") // as in ~/.cache
		return slices.Contains(scratchNames, name) || volume.IsCachePath(inContainer)
	}
}

func mountPointsOf(r record.Container) map[string]bool {
	mountPoints := map[string]bool{}
	if r.HostConfig != nil {
		for _, target := range mountTargets(r) {
			mountPoints[path.Clean(target)] = true
		}
	}
	return mountPoints
}

// mountTargets returns the paths of a container at which something is mounted.
func mountTargets(r record.Container) []string {
	paths := slices.Collect(maps.Keys(r.HostConfig.Tmpfs))
	for _, v := range r.Volumes {
		paths = append(paths, v.Target)
	}
	for _, m := range r.HostConfig.Mounts {
		paths = append(paths, m.Target)
	}
	for _, f := range r.Files {
		paths = append(paths, f.Target)
	}
	return paths
}
