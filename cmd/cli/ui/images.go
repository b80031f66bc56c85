package ui

import (
	"net/http"
	"net/url"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stack"
	"skein/runtime/errkind"
)

// withLogin returns an image's name with its tag, and the user's login at its registry. The browser never sees that.
func (s *server) withLogin(image string) (name, auth string, err error) {
	ref, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return "", "", errkind.Invalid("invalid image %.200q: %v", image, err)
	}
	auth, err = command.RetrieveAuthTokenFromImage(s.config, image)
	return reference.FamiliarString(reference.TagNameOnly(ref)), auth, err
}

// pin resolves a tag to its digest and platforms as service update --image does, where a failure is a warning too.
func (s *server) pin(w http.ResponseWriter, r *http.Request) error {
	name, auth, err := s.withLogin(r.URL.Query().Get("image"))
	if err != nil {
		return err
	}
	task, warnings := swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: name}, Placement: &swarm.Placement{}}, []string{}
	if _, err := stack.PinImage(r.Context(), s.docker, &task, name, auth); err != nil {
		warnings = append(warnings, err.Error())
	}
	return writeJSON(w, map[string]any{"Image": task.ContainerSpec.Image, "Platforms": task.Placement.Platforms, "Warnings": warnings})
}

// pull fetches an image to this node, or to those that the query names.
func (s *server) pull(w http.ResponseWriter, r *http.Request) error {
	name, auth, err := s.withLogin(r.URL.Query().Get("image"))
	if err != nil {
		return err
	}
	path := "/images/create?fromImage=" + url.QueryEscape(name)
	if nodes := r.URL.Query().Get("nodes"); nodes != "" {
		path = "/skein/images/pull?" + url.Values{"name": {name}, "nodes": {nodes}}.Encode()
	}
	answer, err := s.ask(r.Context(), http.MethodPost, path, http.Header{registry.AuthHeader: {auth}}, nil)
	if err == nil {
		relay(w, answer)
	}
	return err
}
