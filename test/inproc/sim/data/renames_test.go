// This file has deploys that move a standby policy from one service to another. In between, no service has the policy.

package data

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	stackledger "skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

const ignoresDeploys defect = "a policy that no service has at the moment is taken to have ended"

func (d defect) inTransit(tx store.ReadTx) map[string]string {
	if d == ignoresDeploys {
		return nil
	}
	return stackledger.StandbysInTransit(tx)
}

func TestStandbyCopyOutlastsARename(t *testing.T) {
	for _, test := range []struct {
		name       string
		cacheImage string // of a service that the renamed database waits for
		noRollback bool
	}{
		{"the deploy succeeds", "v1", false},
		{"the deploy is rolled back", "bad", false},
		{"the deploy fails halfway", "bad", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			story := func(p *people, _ uint64) {
				expectDeletions := func(want int, options project.Options, services ...project.Service) {
					options.Timeout = 40 * time.Second
					file := project.Project{Prune: true, Options: options, Services: services}
					err := p.call("POST /skein/stacks/{id}/apply", "shop", file, nil)
					time.Sleep(2 * time.Minute)
					p.locked(func() {
						got := p.counts["standby copies deleted"]
						hasCopy := slices.ContainsFunc(p.machines, func(m *machine) bool { return m.standby != nil })
						if err != nil || got != want || hasCopy != (want == 0) {
							p.violate(staysProtected, "%d standby copies were deleted, want %d; one exists: %v; deploy: %v", got, want, hasCopy, err)
						}
					})
				}
				expectDeletions(0, project.Options{}, p.standbyDatabase("shop_db", "every", "10s"))

				cache := p.shopService("shop_cache", test.cacheImage)
				cache.TaskTemplate.ContainerSpec.Mounts = nil
				renamed := p.standbyDatabase("shop_postgres", "every", "10s")
				renamed.DependsOn = map[string]string{cache.Name: project.Healthy}
				expectDeletions(0, project.Options{NoRollback: test.noRollback}, project.Service{Spec: cache}, renamed)

				expectDeletions(1, project.Options{}, p.standbyDatabase("shop_postgres", volume.KeyEnabled, "off"))
			}
			if broken, trace := play(t, 1, "", map[string]int{}, story); broken != nil {
				t.Errorf("%s\n%s", trace, broken[0])
			}
			if broken, _ := play(t, 1, ignoresDeploys, map[string]int{}, story); broken == nil {
				t.Errorf("the deploys do not show that %s", ignoresDeploys)
			}
		})
	}
}

func (p *people) shopService(name, image string) swarm.ServiceSpec {
	spec := p.spec(name, soloVolume, 1)
	spec.TaskTemplate.ContainerSpec.Image = image
	spec.Labels[api.StackLabel] = "shop"
	return spec
}

// standbyDatabase returns a service with one standby setting for its volume.
func (p *people) standbyDatabase(name, key, value string) project.Service {
	spec := p.shopService(name, "v1")
	spec.Labels[volume.LabelStandby+"."+soloVolume+"."+key] = value
	return project.Service{Spec: spec}
}
