// This file adds the images that could not be looked up to plans and verdicts. Only the client knows them, so this works with managers of
// any version.

package deploy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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
func (r *run) lookUpImage(image, auth string) (found client.DistributionInspectResult, _ error) {
	read := imageRead(image, auth)
	response, err := r.Request(r.cmd, http.MethodGet, read.Path, read.Header, nil)
	if err != nil {
		return found, err
	}
	defer response.Close()

	err = json.NewDecoder(io.LimitReader(response, daemon.MaxAnswer)).Decode(&found)
	return found, err
}

// noChanges is the last line of an empty plan. Scripts look for its first sentence.
func (r *run) noChanges() string {
	if len(r.unchecked) == 0 {
		return "No changes."
	}
	return "No changes. But " + counted(len(r.uncheckedServices()), "image") + " could not be checked for a new release."
}

// printUnchecked keeps a verdict from being read as "the newest release runs".
func (r *run) printUnchecked(w io.Writer) {
	services := r.uncheckedServices()
	for _, u := range r.unchecked {
		if names := services[u.Image]; names[0] == u.Service {
			fmt.Fprintln(w, printable.Line(fmt.Sprintf("Not checked: image %s of service %s: %s", u.Image, strings.Join(names, ", "), u.Error)))
		}
	}
}

// uncheckedServices returns the services of each unchecked image.
func (r *run) uncheckedServices() map[string][]string {
	services := map[string][]string{}
	for _, u := range r.unchecked {
		services[u.Image] = append(services[u.Image], u.Service)
	}
	return services
}
