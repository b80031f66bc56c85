package stack

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

// bindsKey, below the x-skein at the top of the files, says of a path whether it is files that travel, or a path of the nodes.
const bindsKey = "binds"

const mayBeData = "it has no :ro and is empty or not text, so it may be data"

// boundPath is a source of binds, with what the files say about it.
type boundPath struct {
	services []string  // that are deployed
	relative bool      // as the files spell it
	writable []string  // the targets without :ro
	uses     []bindUse // by the services that are deployed

	credentials []string         // the files below it that are not uploaded with it
	unjudged    map[string]error // those that would be among them if Git did not track them, with its failure to say

	listing *listing // if it is uploaded as an image

	emptySubmodules []string // in or around a path that is meant to be uploaded as it is on disk

	outsideGit   bool     // it has no seeds, because it is in no checkout
	seedsFailure error    // it has no seeds, because its tracked files are too large or cannot be read
	tracked      []string // with seedsFailure, as far as they are known

	built buildOutput // of a writable folder in a checkout
}

// bindUse is one bind of a path.
type bindUse struct {
	service  string // its key in the files
	target   string
	readOnly bool
}

// addBindSettings reads the value of bindsKey.
func (s *Stack) addBindSettings(settings any) {
	if settings != nil && object(settings) == nil {
		s.refuse("want paths with values, such as \"./conf: files\"", extension, bindsKey)
	}
	for name, value := range object(settings) {
		source := filepath.Clean(name)
		if !isAbs(source) {
			source = filepath.Join(s.dir, name)
		}
		switch {
		case value != project.BindFiles && value != project.BindNode:
			s.refuse("want files or node", extension, bindsKey, name)
		case s.bound[source] == nil:
			s.ignore("no service binds this path", extension, bindsKey, name)
		default:
			s.decided[source] = value.(string)
		}
	}
}

// boundPaths lists the binds of a project. Those of other profiles count: they may write what the enabled services read.
func (s *Source) boundPaths(ctx context.Context, name string, p *types.Project) (map[string]*boundPath, error) {
	bound := map[string]*boundPath{}
	all := p.AllServices()
	for key, service := range sorted(all) {
		for _, v := range service.Volumes {
			if v.Type != types.VolumeTypeBind {
				continue
			}
			source := filepath.Clean(v.Source)
			if bound[source] == nil {
				bound[source] = &boundPath{}
			}
			b := bound[source]
			if _, enabled := p.Services[key]; enabled {
				b.services = append(b.services, key)
				b.uses = append(b.uses, bindUse{service: key, target: path.Clean(v.Target), readOnly: v.ReadOnly})
			}
			if !v.ReadOnly {
				b.writable = append(b.writable, v.Target)
			}
		}
	}
	if len(bound) == 0 {
		return nil, nil
	}
	// The loader has made all paths absolute, and keeps no note of those that were not.
	m, err := s.loadModel(ctx, name, false, func(o *loader.Options) { o.ResolvePaths = false })
	for _, service := range object(m.tree["services"]) {
		volumes, _ := object(service)["volumes"].([]any)
		for _, v := range volumes {
			source, _ := object(v)["source"].(string)
			b := bound[filepath.Join(s.dir, source)]
			if b != nil && object(v)["type"] == types.VolumeTypeBind && !isAbs(source) {
				b.relative = true
			}
		}
	}
	return bound, err
}

// readBinds looks at the paths of the project that are bound, and reads those that may travel.
func (s *Stack) readBinds() (binds []project.Bind) {
	room := budget{files: project.MaxFiles, bytes: project.MaxFilesBytes}
	mounted := map[string]int{} // files by service
	for source, bound := range sorted(s.bound) {
		b := project.Bind{Path: s.projectPath(source), Source: source, Relative: bound.relative, Decided: s.decided[source]}
		inside := project.Within(filepath.ToSlash(source), filepath.ToSlash(s.dir)) && filepath.Dir(s.dir) != s.dir
		if len(bound.services) == 0 || !bound.relative && !inside && s.decided[source] == "" {
			continue
		}
		if b.Outcome() != project.BindLeftToNode {
			s.examine(&b, &room, mounted)
		}
		if s.decided[source] == project.BindFiles && !b.HasFiles() {
			s.refuse(b.Path+" cannot be uploaded: "+b.Why, extension, bindsKey)
		}
		binds = append(binds, b)
	}
	return binds
}

func (s *Stack) projectPath(source string) string {
	name, err := filepath.Rel(s.dir, source)
	if err != nil {
		return source
	}
	if name != "." && filepath.IsLocal(name) {
		name = "./" + name
	}
	return filepath.ToSlash(name)
}

// examine fills in the files of a bind, or why it has none. When in doubt it has none: what stays on this machine does no harm.
func (s *Stack) examine(b *project.Bind, room *budget, mounted map[string]int) {
	bound, asked := s.bound[b.Source], b.Decided == project.BindFiles
	skip := s.skipUnwanted(b.Source)
	if !asked && s.staysOnNodes(b.Source) {
		// It stays a path of the nodes. If its clutter is what ruled out an upload, it must not now take the room of other binds, or lose its seeds.
		skip = s.skipCredentials(b.Source)
	}

	folder, why := lookAt(b.Source, skip)
	writer := s.writerOf(b.Source)
	overlay := why == "" && !folder && s.isNewOverlay(b.Source)
	dropIn := func(target string) bool { return strings.HasSuffix(path.Clean(target), ".d") }
	switch {
	case why != "":
		// A missing file is a mistake; a missing folder that is written to is where data will be.
		mayBeFolder := folder || path.Ext(strings.TrimLeft(path.Base(b.Path), ".")) == ""
		if len(bound.writable) > 0 && mayBeFolder || writer != "" {
			b.SetData(why)
			return
		}
	case asked, overlay:
	case !b.Relative:
		why = "its path is absolute"
	case writer != "":
		why = "a service may write to " + s.projectPath(writer)
	case folder && slices.ContainsFunc(bound.writable, func(target string) bool { return !dropIn(target) }):
		why = "it is a folder without :ro, so it may be data"
	}
	if why != "" {
		b.SetInDoubt(why)
		return
	}

	left := *room
	files, err := left.read(b.Source, skip)
	full := slices.IndexFunc(bound.services, func(key string) bool { return mounted[key]+len(files) > project.MaxServiceFiles })
	switch {
	case needsImage(err):
		s.examineLarge(b, skip, err)
	case err != nil:
		b.SetInDoubt(err.Error())
	case !asked && len(bound.writable) > 0 && !looksLikeText(files):
		b.SetInDoubt(mayBeData)
	case full >= 0:
		s.examineLarge(b, skip, fmt.Errorf("with it service %s has more than %d files", bound.services[full], project.MaxServiceFiles))
	default:
		b.SetFiles(files)
		*room = left
		for _, key := range bound.services {
			mounted[key] += len(files)
		}
	}

	if overlay && b.HasFiles() {
		b.ForceUpload() // The leader would not otherwise cover a part of a folder that tasks write to.
	}
}

// isNewOverlay reports whether a file is bound read-only at its own place in a writable folder, like ./.env:/app/.env:ro beside .:/app.
// That asks for the project's file. Bound anywhere else, it may be meant to show what a task writes. A bind that is deployed as a path of
// the node stays one.
func (s *Stack) isNewOverlay(source string) bool {
	file := s.bound[source]
	if !file.relative || len(file.writable) > 0 || len(s.deployedMounts(source)) > 0 {
		return false
	}

	for folder, outer := range s.bound {
		name, err := filepath.Rel(folder, source)
		if err != nil || !filepath.IsLocal(name) || s.decided[folder] == project.BindFiles {
			continue
		}
		for _, use := range outer.uses {
			ownPlace := bindUse{service: use.service, target: path.Join(use.target, filepath.ToSlash(name)), readOnly: true}
			if !use.readOnly && slices.Contains(file.uses, ownPlace) {
				return true
			}
		}
	}
	return false
}

// writerOf returns another bound path that may be written to, and that contains source or is within it.
func (s *Stack) writerOf(source string) string {
	for other, bound := range sorted(s.bound) {
		a, b := filepath.ToSlash(source), filepath.ToSlash(other)
		if a != b && b != "/" && len(bound.writable) > 0 && s.decided[other] != project.BindFiles && (project.Within(a, b) || project.Within(b, a)) {
			return other
		}
	}
	return ""
}

// addBinds reads the files that may travel. "stack deploy" leaves binds to the nodes, as Docker's does, unless the stack has asked otherwise.
func (d *Deployment) addBinds(ctx context.Context, source *Source) error {
	s := d.stack
	if len(s.bound) == 0 {
		return nil
	}
	if !d.ComposeFirst && len(s.decided) == 0 {
		list, err := d.SecretList(ctx, client.SecretListOptions{Filters: client.Filters{}.Add("label", convert.LabelNamespace+"="+d.Name, project.LabelFile)})
		if err != nil || len(list.Items) == 0 && !hasPackedPaths(d.deployed(d.Name)) {
			return err
		}
	}
	s.before = d.deployed(d.Name)
	s.unfilledBinds = source.app.UnfilledBinds
	s.findBoundCredentials(ctx)
	binds := s.readBinds()
	if len(s.Refused) > 0 {
		return errors.New(strings.TrimSpace(stackfile.Format(s.Refused)))
	}
	if source.edited == nil { // Files from the web UI have no folder on this machine.
		s.addSeeds(ctx, binds)
		s.findEmptySubmodules(ctx, binds)
		s.localFiles = s.sampleBinds(binds)
	}
	if err := d.refuseUnreadFolders(binds); err != nil {
		return err
	}
	s.adviseOnBinds(binds)
	for _, b := range binds {
		d.noteLeftOutCredentials(b)
		b.Source = nodePath(b.Source)
		s.binds = append(s.binds, b)
	}
	return nil
}
