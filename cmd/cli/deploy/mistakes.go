package deploy

import (
	"fmt"
	"maps"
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

// doubt warns of what is allowed but seldom meant. With --strict it refuses.
func (r *run) doubt(strict bool, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if strict {
		return fmt.Errorf("%s\n--strict refuses this: nothing was changed", text)
	}
	r.warn([]string{"warning: " + text})
	return nil
}

// checkReplaces notices a project that has nothing but the name in common with its stack, as when two are in folders called "app".
func (r *run) checkReplaces(o stack.Options, before map[string]swarm.Service, p project.Project) error {
	stays := func(s project.Service) bool { return before[s.Spec.Name].ID != "" }
	if !p.Prune || len(before) == 0 || slices.ContainsFunc(p.Services, stays) {
		return nil
	}
	return r.doubt(o.Strict, "this deploy would remove every service of stack %s: the files have none of %.500s. If this is a different project, deploy it under another name",
		o.Name, strings.Join(slices.Sorted(maps.Keys(before)), ", "))
}

// checkName notices a verb or a service that was taken for the name of a stack, which would deploy a second copy of the app.
func (r *run) checkName(o stack.Options, source *stack.Source) error {
	second, err := r.servicesOf(o.Name)
	if err != nil || len(second) > 0 {
		return err
	}
	usual, err := source.Name(r.cmd.Context())
	if err != nil || usual == o.Name {
		return nil // the files need no name of their own
	}
	first, err := r.servicesOf(usual)
	if err != nil || len(first) == 0 {
		return nil // the user may not see that stack
	}
	isService := func(s swarm.Service) bool { return s.Spec.Name == o.Name || s.Spec.Name == usual+"_"+o.Name }
	if !slices.ContainsFunc(first, isService) && !isVerb(r.cmd.Root(), o.Name) {
		return nil
	}
	return r.doubt(o.Strict, "%q is taken as the name of a new stack, so this deploys a second copy of %s. If you meant a subcommand, see \"skein deploy --help\"", o.Name, usual)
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
