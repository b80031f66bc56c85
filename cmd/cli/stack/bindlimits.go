package stack

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/docker/cli/cli/compose/convert"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// This file deals with the folders that cannot be uploaded. Those that tasks write to cannot be packed if they are too large for secrets.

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
	return "Remove the bind. Put it into the image instead, with passwords left out by .dockerignore: " + strings.Join(steps, "; ") +
		". Keep binds for the folders in it that tasks write to"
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

// refuseUnreadFolders stops a deploy whose tasks would lack the project's files or keep old ones, where the managers cannot.
func (d *Deployment) refuseUnreadFolders(binds []project.Bind) error {
	s := d.stack
	var refusals []error
	for _, b := range binds {
		failure := s.bound[b.Source].seedsFailure
		isUnread := b.Outcome().Is(project.BindEmpty, project.BindInDoubt)

		// The gate passes every preview, and a preview's bind without files reaches the managers as an empty volume.
		isUnreadInPreview := d.Preview != nil && isUnread
		losesFiles := isUnreadInPreview && s.hasUploadedFolder(b.Source)
		keepsOldSeeds := isUnreadInPreview && failure != nil && s.hasSeeds(b.Source)

		// Only a new bind gets seeds, so to fetch the submodule after this deploy would be too late.
		beginsIncomplete := isUnfetched(failure) && len(s.deployedMounts(b.Source)) == 0

		cause := fmt.Sprintf("%s cannot be uploaded: %s", b.Path, b.Why)
		fix := fmt.Sprintf(`Or set "x-skein: {binds: {%s: node}}" to upload nothing there`, printable.YAMLPath(b.Path))
		switch {
		case losesFiles || beginsIncomplete:
			refusals = append(refusals, fmt.Errorf("%s. %s", cause, fix))
		case keepsOldSeeds: // As for any other stack, --allow lifts this.
			s.localRisks = append(s.localRisks, project.Risk{Code: project.RiskOldCode, Name: b.Path, Cause: cause, Fix: fix})
		}
	}
	return errors.Join(refusals...)
}
