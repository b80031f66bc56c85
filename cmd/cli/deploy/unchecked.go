// This file adds the images that could not be looked up to plans and verdicts. Only the client knows them, so this works with managers of
// any version.

package deploy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/moby/moby/client"

	"skein/cmd/cli/daemon"
	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// planResult is a plan as --format prints it.
type planResult struct {
	project.Plan
	UncheckedImages []imagecheck.Unchecked `json:",omitempty"`
}

// deployResult is a deploy as --format prints it.
type deployResult struct {
	project.Deploy
	UncheckedImages []imagecheck.Unchecked `json:",omitempty"`
}

// lookUpImage is stack.Options.LookUpImage.
func (r *run) lookUpImage(image, auth string) (client.DistributionInspectResult, error) {
	return r.readImage(imageRead(image, auth))
}

// compareImage is stack.Options.CompareImage.
func (r *run) compareImage(image, auth string) (client.DistributionInspectResult, error) {
	read := imageRead(image, auth)
	read.Path += "?" + imagecheck.CompareQuery
	return r.readImage(read)
}

func (r *run) readImage(read daemon.Read) (found client.DistributionInspectResult, _ error) {
	response, err := r.Request(r.cmd, http.MethodGet, read.Path, read.Header, nil)
	if err != nil {
		return found, err
	}
	defer response.Close()

	err = json.NewDecoder(io.LimitReader(response, daemon.MaxAnswer)).Decode(&found)
	return found, err
}

// noChanges is the last line of an empty plan. Scripts look for "No changes.", which must not hide a release.
func (r *run) noChanges() string {
	if len(r.unchecked) == 0 {
		return "No changes."
	}
	return "The files change nothing."
}

// refuseBlindPlan fails an empty plan with images that could not be looked up. A new release under the same tag is the usual reason to
// deploy unchanged files, so success would tell a pipeline that this release runs.
func (r *run) refuseBlindPlan(plan project.Plan) error {
	hasChanges := slices.ContainsFunc(plan.Changes, func(c project.Change) bool { return !c.Internal })
	if hasChanges || len(r.unchecked) == 0 {
		return nil
	}

	var images []string
	for _, u := range r.unchecked {
		if !slices.Contains(images, u.Image) {
			images = append(images, u.Image)
		}
	}
	return fmt.Errorf("%s could not be checked for a new release, and there is nothing else to deploy.\n"+
		"Try again when the lookup works, or pass --resolve-image changed to keep the deployed images", printable.Line(strings.Join(images, ", ")))
}

// refuseBlindProject is refuseBlindPlan for a command that shows no plan.
func (r *run) refuseBlindProject(stack string, p project.Project) error {
	if len(r.unchecked) == 0 {
		return nil
	}

	plan, err := r.planOfManagers(stack, p)
	if err != nil {
		return err
	}
	return r.refuseBlindPlan(plan)
}
