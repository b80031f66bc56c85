package stack

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/cli/cli/compose/convert"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// This file deals with the binds that are too large for secrets and cannot be packed: folders that tasks write to.

// limitError says that files are too large or too many to upload.
type limitError struct{ error }

func isPastLimits(err error) bool { return errors.As(err, new(limitError)) }

// imageAdvice gives the Dockerfile lines that replace the binds of a writable folder.
func (s *Stack) imageAdvice(source string) string {
	if advice := s.contextAdvice(source); advice != "" {
		return advice
	}

	var steps []string
	services := map[string][]string{} // by step
	for _, use := range s.bound[source].uses {
		step := s.dockerfileStep(source, use)
		if services[step] == nil {
			steps = append(steps, step)
		}
		services[step] = append(services[step], use.service)
	}

	for i, step := range steps {
		steps[i] = "for " + strings.Join(services[step], " and ") + ", " + step
	}
	return "Remove the bind. Put it into the image instead, with passwords left out by .dockerignore: " + strings.Join(steps, "; ")
}

func (s *Stack) dockerfileStep(source string, use bindUse) string {
	b, isBuilt := s.builds[use.service]
	buildContext := s.dir
	if isBuilt {
		buildContext = b.Context
	}

	var move string
	from, err := filepath.Rel(buildContext, source)
	if err != nil || !filepath.IsLocal(from) {
		move = "move it into the build context and "
		from = filepath.Base(source)
	}
	if from != "." {
		from = "./" + filepath.ToSlash(from)
	}

	line := fmt.Sprintf(`"COPY %s %s"`, from, use.target)
	if strings.Contains(from+use.target, " ") {
		line = fmt.Sprintf(`'COPY [%q, %q]'`, from, use.target)
	}
	if isBuilt {
		return fmt.Sprintf("%sadd %s to the Dockerfile", move, line)
	}
	image := s.Services[use.service].Labels[convert.LabelImage]
	return fmt.Sprintf(`%sreplace "image" with "build: ." and write a Dockerfile with the lines "FROM %s" and %s`, move, image, line)
}

// refuseOutgrownFolders stops a preview whose tasks would still have the files of an earlier deploy. The gate judges all other stacks.
func (d *Deployment) refuseOutgrownFolders(binds []project.Bind) error {
	if d.Preview == nil {
		return nil
	}

	var refusals []error
	for _, b := range binds {
		_, isOversized := d.stack.oversized[b.Source]
		if !isOversized {
			continue
		}

		seeded := slices.DeleteFunc(d.stack.deployedMounts(b.Source), func(m deployedMount) bool { return len(m.seeds()) == 0 })
		if len(seeded) == 0 {
			continue
		}
		refusals = append(refusals, fmt.Errorf("%s is now too large to upload, so tasks would keep the files of an earlier deploy: %s. "+
			`Keep binds for the folders in it that tasks write to. Or set "x-skein: {binds: {%s: node}}" to keep the node's folder as it is`,
			b.Path, b.Why, printable.YAMLPath(b.Path)))
	}
	return errors.Join(refusals...)
}
