// This file looks for production's credentials in the files that a preview mounts as images. Only managers know the values.

package plan

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/previews/leaks"
	"skein/runtime/errkind"
	"skein/runtime/packed"
)

// packedSearch is what checkPreviewCredentials leaves to searchPackedFiles.
type packedSearch struct {
	production string
	searcher   *leaks.Searcher
}

// packedLeak is a credential in a file of an image.
type packedLeak struct {
	source  string // see leaks.Leak
	inImage string
}

// searchPackedFiles refuses a preview whose large binds have a credential of production. It may read gigabytes, so it runs after the
// planner has made way for other plans.
func (m *Maker) searchPackedFiles(ctx context.Context, p *planner) error {
	if p.packedSearch.searcher == nil {
		return nil
	}

	byImage := map[string][]packedLeak{}
	refused := map[string][]string{}
	for _, name := range ledger.SortedKeys(p.target.Services) {
		spec := p.target.Services[name].Spec
		for _, mounted := range mountsIn(spec) {
			if packed.PathOf(mounted) == "" {
				continue
			}

			found, isSearched := byImage[mounted.Source]
			if !isSearched {
				var err error
				if found, err = m.searchImage(ctx, mounted.Source, p.packedSearch.searcher); err != nil {
					p.noteUnsearched(mounted, err)
				}
				byImage[mounted.Source] = found
			}

			for _, leak := range found {
				if !isCovered(spec, mounted, leak.inImage) {
					place := fmt.Sprintf("%s (as %s:%s)", strings.TrimPrefix(name, p.Stack+"_"), project.KindFile, path.Clean(packed.InProject(leak.inImage)))
					refused[leak.source] = append(refused[leak.source], place)
				}
			}
		}
	}

	if len(refused) > 0 {
		return errLeaks(p.Stack, p.packedSearch.production, refused)
	}
	return ctx.Err()
}

// noteUnsearched lets a plan pass, since it uploads nothing, but not its deploy. Files that the preview has already stop neither.
func (p *planner) noteUnsearched(m mount.Mount, cause error) {
	inProject := packed.PathOf(m)
	if strings.Contains(packedPathsOf(p.before)[inProject], m.Source) {
		return
	}

	p.NoticeAbout(project.Informs, inProject, "not searched for production's credentials yet: the deploy does that after the upload")
	p.unsearched = errkind.Conflict("preview %s was not deployed, because %s could not be searched for production's credentials: %v. Deploy again from the project's folder",
		p.Stack, inProject, cause)
}

func (m *Maker) searchImage(ctx context.Context, image string, searcher *leaks.Searcher) (found []packedLeak, _ error) {
	if m.OpenPacked == nil {
		return nil, errors.New("this manager stores no images")
	}
	layer, err := m.OpenPacked(ctx, image)
	if err != nil {
		return nil, err
	}
	defer layer.Close()

	archive := tar.NewReader(layer)
	for ctx.Err() == nil {
		header, err := archive.Next()
		if err == io.EOF {
			return found, nil
		}
		if err != nil {
			return found, err
		}

		sources, err := searcher.Search(archive)
		if err != nil {
			return found, err
		}
		for _, source := range sources {
			found = append(found, packedLeak{source: source, inImage: header.Name})
		}
	}
	return found, ctx.Err()
}

// isCovered reports whether tasks get another mount or a secret in the place of a file of an image.
func isCovered(spec *swarm.ServiceSpec, image mount.Mount, inImage string) bool {
	target := path.Join(image.Target, strings.TrimPrefix(inImage, image.ImageOptions.Subpath))
	covers := func(other mount.Mount) bool {
		return !project.Within(image.Target, other.Target) && project.Within(target, other.Target)
	}
	return hasSecretAt(spec, target) || slices.ContainsFunc(mountsIn(spec), covers)
}
