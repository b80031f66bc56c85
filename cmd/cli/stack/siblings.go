// This file gives a service the digest that another service of its stack has for the same tag.

package stack

import (
	"slices"
	"strings"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/cronjob"
	"skein/manager/api/project"
)

func isHook(spec swarm.ServiceSpec) bool { return spec.Labels[project.LabelHook] != "" }

// followsRollbacks is false for hooks and unscheduled jobs. Restoring one would run it, so it keeps the image of a release that was undone.
func followsRollbacks(spec swarm.ServiceSpec) bool {
	isJob := spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil
	runsOnce := isJob && !cronjob.Is(&spec)
	return !runsOnce && !isHook(spec)
}

// alignHooks gives each hook whose tag is kept the release that the other services will run.
func (d *Deployment) alignHooks(services []project.Service, keptTags map[string]bool) {
	var kept, resolved []swarm.ServiceSpec
	for _, s := range services {
		hasOwnDigest := strings.Contains(s.Spec.Labels[convert.LabelImage], "@")
		switch {
		case hasOwnDigest, !followsRollbacks(s.Spec):
		case keptTags[s.Spec.Name]:
			kept = append(kept, s.Spec)
		default:
			resolved = append(resolved, s.Spec)
		}
	}

	for i := range services {
		hook := &services[i].Spec
		if !isHook(*hook) || !keptTags[hook.Name] {
			continue
		}

		// Kept services come first: one that is new to the tag may just have got the release that was undone.
		task := &hook.TaskTemplate
		before := task.ContainerSpec.Image
		pinLikeSibling(task, hook.Labels[convert.LabelImage], kept, resolved)

		for j, u := range d.unchecked {
			if u.Service == hook.Name && task.ContainerSpec.Image != before {
				d.unchecked[j].Kept = false
			}
		}
	}
}

// pinLikeDeployed is for a service that is new to a tag which cannot be looked up. Nodes know the running image only by its digest.
func pinLikeDeployed(task *swarm.TaskSpec, image string, deployed map[string]swarm.Service) bool {
	var running, others []swarm.ServiceSpec
	for _, s := range sorted(deployed) {
		if followsRollbacks(s.Spec) {
			running = append(running, s.Spec)
		} else {
			others = append(others, s.Spec)
		}
	}
	return pinLikeSibling(task, image, running, others)
}

// pinLikeSibling gives a task its tag's digest from the first group of services that has one, and reports whether any has. A task that
// agrees with a service of that group stays as it is.
func pinLikeSibling(task *swarm.TaskSpec, image string, groups ...[]swarm.ServiceSpec) bool {
	pinsTag := func(s swarm.ServiceSpec) bool {
		return runs(s, image) && strings.Contains(s.TaskTemplate.ContainerSpec.Image, "@")
	}
	agrees := func(s swarm.ServiceSpec) bool {
		return pinsTag(s) && s.TaskTemplate.ContainerSpec.Image == task.ContainerSpec.Image
	}

	for _, siblings := range groups {
		if slices.ContainsFunc(siblings, agrees) {
			return true
		}
		if i := slices.IndexFunc(siblings, pinsTag); i >= 0 {
			its := siblings[i].TaskTemplate
			task.ContainerSpec.Image = its.ContainerSpec.Image
			task.Placement.Platforms = orZero(its.Placement).Platforms
			return true
		}
	}
	return false
}
