package deploy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/stack"
	"skein/cmd/cli/verbs"
	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
)

// nameRisks finds a verb or a service that was taken for the name of a stack, which would deploy a second copy of the app.
func (r *run) nameRisks(name string, source *stack.Source) ([]project.Risk, error) {
	second, err := r.servicesOf(name)
	if err != nil || len(second) > 0 {
		return nil, err
	}
	usual, err := source.Name(r.cmd.Context())
	if err != nil || usual == name {
		return nil, nil // the files need no name of their own
	}
	first, err := r.servicesOf(usual)
	if err != nil || len(first) == 0 {
		return nil, nil // the user may not see that stack
	}
	isService := func(s swarm.Service) bool { return s.Spec.Name == name || s.Spec.Name == usual+"_"+name }
	if !slices.ContainsFunc(first, isService) && !isVerb(r.cmd.Root(), name) {
		return nil, nil
	}

	return []project.Risk{{
		Code:  project.RiskMistakenName,
		Name:  name,
		Cause: fmt.Sprintf("%q is taken as the name of a new stack, so this would deploy a second copy of %s", name, usual),
		Fix:   `If you meant a subcommand, see "skein deploy --help"`,
	}}, nil
}

// isVerb reports whether a word is, or is close to, something that people ask of a stack.
func isVerb(root *cobra.Command, word string) bool {
	// Ordinary names are close to these two, such as shop, store and stage.
	isTelling := func(path string) bool { return !strings.HasSuffix(path, " stop") && !strings.HasSuffix(path, " start") }

	for _, group := range root.Commands() {
		if group.Name() != "deploy" && group.Name() != "stack" {
			continue
		}
		if len(word) > 3 && slices.ContainsFunc(verbs.Nearest(group, word), isTelling) {
			return true
		}
	}
	return slices.Contains([]string{"rm", "ps", "up", "plan", "apply", "logs", "undo", "stop", "restart", "help"}, word)
}

func (r *run) servicesOf(stack string) ([]swarm.Service, error) {
	docker, err := r.patientDocker()
	if err != nil {
		return nil, err
	}
	list, err := docker.Client().ServiceList(r.cmd.Context(), client.ServiceListOptions{Filters: client.Filters{}.Add("label", api.StackLabel+"="+stack)})
	return slices.DeleteFunc(list.Items, func(s swarm.Service) bool { return oneoff.Is(&s.Spec) }), err
}
