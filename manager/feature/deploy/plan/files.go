package plan

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// EmptyTemplate is the content of the secret of an empty file. A secret cannot be empty, but what its template expands to can.
const EmptyTemplate = `{{""}}`

var notInNames = regexp.MustCompile(`[^a-zA-Z0-9_.-]+`)

// File is a secret that holds one content of a file of the project.
type File struct {
	ID, Bind, Path string
	Content        []byte
}

// files returns those of the stack by the names of their secrets.
func (p *planner) files() map[string]File {
	return p.read(func(tx store.ReadTx) map[string]File { return StoredFiles(tx, p.Stack) })
}

func StoredFiles(tx store.ReadTx, stack string) map[string]File {
	all := map[string]File{}
	for _, d := range tx.Dependencies(store.KindSecret) {
		labels := ledger.SpecOf(d).Labels
		if labels[api.StackLabel] == stack && labels[project.LabelFile] != "" {
			all[d.Name] = File{d.Id, labels[project.LabelBind], labels[project.LabelFile], d.Data}
		}
	}
	return all
}

// filesAmong returns those of a stack's files that the services of the revision have.
func filesAmong(r ledger.Revision, all map[string]File) map[string]File {
	used := map[string]bool{}
	r.MarkData(used)

	own := maps.Clone(all)
	maps.DeleteFunc(own, func(_ string, f File) bool { return !used[f.ID] })
	return own
}

// carry gives the services the files of a bind in its place, as secrets or as an image.
func (p *planner) carry(ctx context.Context, b project.Bind) error {
	if b.Packed != nil {
		return p.mountPacked(b)
	}

	names, err := p.storeFiles(ctx, b.Path, b.Files)
	if err != nil {
		return err
	}
	for _, s := range p.Services {
		c := s.Spec.TaskTemplate.ContainerSpec
		for _, m := range ledger.BindsOf(&s.Spec) {
			if ledger.SourceIs(b.Source)(m) {
				replaceBind(c, path.Clean(m.Target), b.Files, names)
			}
		}
	}
	return nil
}

// storeFiles returns the names of the secrets for the files of a bound path.
func (p *planner) storeFiles(ctx context.Context, bind string, files []project.File) (names []string, _ error) {
	for _, f := range files {
		name, err := p.storeFile(ctx, File{Bind: bind, Path: strings.TrimSuffix(bind+"/"+f.Name, "/"), Content: f.Content})
		if err != nil {
			return nil, about(project.KindFile, path.Join(bind, f.Name), err)
		}
		names = append(names, name)
	}
	return names, nil
}

// storeFile returns the name of the secret with a content of a file. A name never stands for two contents, so a spec says which its tasks get.
func (p *planner) storeFile(ctx context.Context, f File) (string, error) {
	spec := swarm.SecretSpec{Data: f.Content}
	if len(f.Content) == 0 || string(f.Content) == EmptyTemplate {
		spec.Data, spec.Templating = fmt.Appendf(nil, "{{%q}}", f.Content), &swarm.Driver{Name: "golang"}
	}
	for _, secret := range ledger.SortedKeys(p.knownFiles) {
		old := p.knownFiles[secret]
		if old.Bind == f.Bind && old.Path == f.Path && bytes.Equal(old.Content, spec.Data) {
			return secret, nil
		}
	}
	p.view(func(tx store.ReadTx) { // with the cluster's key in it, a name does not help to guess the content
		sum := ledger.Digest(tx.Cluster().GetCaKeyPem(), p.Stack, f.Bind, f.Path, f.Content)
		spec.Name = fmt.Sprintf("%.47s-%.16s", notInNames.ReplaceAllString(p.Stack+"_"+path.Base(f.Path), "-"), sum)
	})
	spec.Labels = map[string]string{api.StackLabel: p.Stack, project.LabelBind: f.Bind, project.LabelFile: f.Path}

	// A later bind may have the same file.
	p.knownFiles[spec.Name] = File{ID: p.knownFiles[spec.Name].ID, Bind: f.Bind, Path: f.Path, Content: spec.Data}

	if p.findData(store.KindSecret, spec.Name) != nil { // somebody has updated it by hand
		return spec.Name, p.planContent(ctx, store.KindSecret, spec)
	}
	if _, err := p.control.CreateDependency(ctx, &api.DependencyRequest{Kind: store.KindSecret, SpecJson: ledger.Encode(spec)}); err != nil {
		return "", err
	}
	return spec.Name, p.keep(ctx)
}

// replaceBind puts files, whose secrets have the names, in the place of the bind at a target.
func replaceBind(c *swarm.ContainerSpec, target string, files []project.File, names []string) {
	i := slices.IndexFunc(c.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == target })
	c.Mounts = slices.Delete(c.Mounts, i, i+1)
	var covers []string // other mounts, which hide a part of a folder
	for _, m := range c.Mounts {
		covers = append(covers, m.Target)
	}
	for _, ref := range c.Secrets {
		covers = append(covers, cmp.Or(ref.File, &swarm.SecretReferenceFileTarget{}).Name)
	}
	for _, ref := range c.Configs {
		covers = append(covers, cmp.Or(ref.File, &swarm.ConfigReferenceFileTarget{}).Name)
	}
	for i, f := range files {
		name := path.Join(target, f.Name)
		if !slices.ContainsFunc(covers, func(at string) bool { return project.Within(at, target) && project.Within(name, at) }) {
			to := &swarm.SecretReferenceFileTarget{Name: name, UID: strconv.Itoa(f.UID), GID: strconv.Itoa(f.GID), Mode: f.Mode}
			c.Secrets = append(c.Secrets, &swarm.SecretReference{SecretName: names[i], File: to})
		}
	}
	if files[0].Name != "" { // a folder hides what the image has there
		c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeTmpfs, Target: target, TmpfsOptions: &mount.TmpfsOptions{Mode: project.FolderMode, SizeBytes: 1}})
	}
}

// planFiles lists the files that change, and removes the contents that nothing needs any more.
func (p *planner) planFiles(ctx context.Context) error {
	all := p.files()
	before, after := filesAmong(p.before, all), filesAmong(p.target, all)
	packedBinds := packedPathsOf(p.before)
	maps.Copy(packedBinds, packedPathsOf(p.target))
	secretsByPath := func(files map[string]File) map[string]string {
		secrets := map[string]string{}
		for _, secret := range ledger.SortedKeys(files) {
			secrets[files[secret].shownPath(packedBinds)] += secret
		}
		return secrets
	}
	was, is := secretsByPath(before), secretsByPath(after)
	maps.Copy(was, packedPathsOf(p.before))
	maps.Copy(is, packedPathsOf(p.target))
	for _, name := range ledger.SortedKeys(was, is) {
		switch {
		case was[name] == "":
			p.note(project.KindFile, name, project.Create, nil)
		case is[name] == "":
			p.note(project.KindFile, name, project.Remove, nil)
		case was[name] != is[name]:
			p.note(project.KindFile, name, project.Update, nil)
		}
	}
	needed := p.neededData()
	for _, secret := range ledger.SortedKeys(all) {
		id := all[secret].ID
		if after[secret].ID == "" { // or two revisions would differ in what only others need
			delete(p.target.Data, id)
		}
		if needed[id] || p.Intent.EditsRunningSpecs() {
			continue
		}
		if _, err := p.control.RemoveDependency(ctx, &api.DependencyRequest{Kind: store.KindSecret, Ref: id}); err != nil {
			return err
		}
		if err := p.keep(ctx); err != nil {
			return err
		}
	}
	return nil
}

// neededData has the ids of the secrets and configs that a task, a service, or a rollback after this deploy may need.
func (p *planner) neededData() map[string]bool {
	needed := map[string]bool{}
	p.target.MarkData(needed)
	p.view(func(tx store.ReadTx) {
		ledger.Fallbacks.Get(tx, p.Stack).Value.MarkData(needed)
		for _, n := range ledger.TrimHistory(&ledger.Collector{ReadTx: tx}, p.Stack) {
			ledger.Revisions.Get(tx, project.ID(p.Stack, n)).Value.MarkData(needed)
		}
		for _, svc := range tx.Services() {
			for _, spec := range svc.Revs {
				ledger.EachData(spec, func(_, _ string, id *string) { needed[*id] = true })
			}
		}
	})
	return needed
}
