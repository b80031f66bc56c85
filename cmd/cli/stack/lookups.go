package stack

import (
	"cmp"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/compose/convert"
)

// Lookups names what a deploy is about to inspect one by one. A name that is missing or needless here costs only time.
type Lookups struct {
	Secrets, Configs []string
	Images           map[string]string // the registry login for each
	LocalImages      []string
}

// dataLookups returns the secrets and configs that check inspects.
func (s *Stack) dataLookups() Lookups {
	inspected := func(all map[string]Data) (names []string) {
		for _, d := range sorted(all) {
			if !d.External || s.uses(d.Name) {
				names = append(names, d.Name)
			}
		}
		return names
	}
	return Lookups{Secrets: inspected(s.Secrets), Configs: inspected(s.Configs)}
}

// imageLookups returns the images that Project resolves.
func (d *Deployment) imageLookups() Lookups {
	deployed := d.deployed(d.Name)
	logins := map[string]string{}
	for key, spec := range d.stack.Services {
		image := spec.TaskTemplate.ContainerSpec.Image
		built := d.built[tagged(image)]
		changed := deployed[spec.Name].Spec.Labels[convert.LabelImage] != image
		resolves := built != "" || d.ResolveImage == "always" || d.ResolveImage == "changed" && changed
		_, isKnown := d.lookedUp[cmp.Or(built, tagged(image))]
		if _, isKept := d.stack.keptImages[key]; isKept || isKnown || !resolves {
			continue
		}

		var login string
		if d.RegistryAuth {
			var err error
			login, err = command.RetrieveAuthTokenFromImage(d.cli.ConfigFile(), image)
			if err != nil {
				return Lookups{} // Project reports it.
			}
		}
		logins[cmp.Or(built, tagged(image))] = login
	}
	return Lookups{Images: logins}
}
