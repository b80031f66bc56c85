package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// dataNotices covers the stack's secrets and configs that get another version, or that it removes.
func (c stackChange) dataNotices() (notices []project.PlanNotice) {
	for _, id := range ledger.SortedKeys(c.before.Data) {
		old := c.before.Data[id]
		version := c.after.Data[id].Version
		if !c.removes && version == old.Version {
			continue
		}

		users := c.neighboursWith(func(spec *swarm.ServiceSpec) bool { return referenceTo(spec, id).ID != "" })
		if len(users) == 0 {
			continue
		}

		notice := project.PlanNotice{Severity: project.Warns}
		if c.removes {
			notice.Text = fmt.Sprintf("%s %s cannot be removed while it is used by %s", old.Kind, old.Name, c.name(users))
		} else {
			notice.Text = fmt.Sprintf("%s %s changes to version %d: %s", old.Kind, old.Name, version, c.describeVersions(users, id, version))
		}
		notices = append(notices, notice)
	}
	return notices
}

// describeVersions says which version each user of a secret or config has once another is the current one.
func (c stackChange) describeVersions(users []*store.Service, id string, current uint64) string {
	usersByEffect := map[string][]*store.Service{}
	for _, svc := range users {
		effect := "may keep another version"
		if c.user.MayRead(ledger.StackOf(svc.Spec)) {
			effect = effectOfVersion(svc.Spec, referenceTo(svc.Spec, id), current)
		}
		usersByEffect[effect] = append(usersByEffect[effect], svc)
	}

	var parts []string
	for _, effect := range ledger.SortedKeys(usersByEffect) {
		parts = append(parts, c.name(usersByEffect[effect])+" "+effect)
	}
	if len(parts) > maxNamed {
		parts = append(parts[:maxNamed], "and more")
	}
	return strings.Join(parts, "; ")
}

func effectOfVersion(spec *swarm.ServiceSpec, ref rotation.Reference, current uint64) string {
	switch {
	case ref.Version == current:
		return "will have it too"
	case ref.Version == 0 && ref.InPlace():
		return "will get it at once"
	case ref.Version == 0:
		return "will get it with the next run"
	case ledger.StackOf(spec) == "":
		return fmt.Sprintf("will keep version %d", ref.Version)
	}
	return fmt.Sprintf("will keep version %d until stack %s is deployed", ref.Version, ledger.StackOf(spec))
}

// referenceTo returns a spec's use of a secret or config. It is zero if there is none.
func referenceTo(spec *swarm.ServiceSpec, id string) rotation.Reference {
	refs := rotation.References(spec)
	if i := slices.IndexFunc(refs, func(ref rotation.Reference) bool { return ref.ID == id }); i >= 0 {
		return refs[i]
	}
	return rotation.Reference{}
}
