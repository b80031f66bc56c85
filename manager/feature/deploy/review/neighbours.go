package review

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/previewstate"
)

// maxNamed bounds the names in one list of a notice: a proxy's network may carry a hundred apps.
const maxNamed = 5

// stackChange is a deploy, a rollback or a removal, as the services outside its stack see it.
type stackChange struct {
	stack         string
	before, after ledger.Revision
	// removes is set if the stack's networks, secrets and configs go too. A deploy leaves them.
	removes bool
	// user is who asks. The notices name only what that user may read, so they must not be stored.
	user *api.User
	// neighbours are the services of other stacks, or of none, by name.
	neighbours []*store.Service
}

// UserOf returns the rights of an author. A node's socket has all, and a user who was removed has none.
func UserOf(tx store.ReadTx, author api.Author) *api.User {
	if author.User == "" {
		return &api.User{Roles: []string{api.UserAdmin}}
	}

	for _, user := range tx.Cluster().GetAccess().GetUsers() {
		if user.Name == author.User {
			return user
		}
	}
	return &api.User{}
}

// neighboursOf returns the services outside some stacks. Previews and one-off commands are left out: they come and go, and share only
// what they were given on purpose.
func neighboursOf(tx store.ReadTx, stacks ...string) (neighbours []*store.Service) {
	for _, svc := range tx.Services() {
		isTemporary := oneoff.Is(svc.Spec) || placeholder.Is(svc.Spec) || previewstate.Includes(tx, svc.Spec)
		if !isTemporary && !slices.Contains(stacks, ledger.StackOf(svc.Spec)) {
			neighbours = append(neighbours, svc)
		}
	}

	slices.SortFunc(neighbours, func(a, b *store.Service) int { return cmp.Compare(a.Name, b.Name) })
	return neighbours
}

// notices returns one for each secret, config, volume and network whose change concerns a neighbour.
func (c stackChange) notices(tx store.ReadTx) []project.PlanNotice {
	if _, isPreview := previewstate.Get(tx, c.stack); isPreview {
		return nil
	}
	return slices.Concat(c.networkNotices(tx), c.dataNotices(), c.volumeNotices())
}

// neighboursWith returns those whose spec passes a test.
func (c stackChange) neighboursWith(test func(*swarm.ServiceSpec) bool) (found []*store.Service) {
	for _, svc := range c.neighbours {
		if test(svc.Spec) {
			found = append(found, svc)
		}
	}
	return found
}

// name lists neighbours for the user. It does not even count those that the user may not read.
func (c stackChange) name(services []*store.Service) string {
	var names []string
	for _, svc := range services {
		if c.user.MayRead(ledger.StackOf(svc.Spec)) {
			names = append(names, svc.Name)
		}
	}

	switch {
	case len(names) == len(services):
		return shortList(names)
	case len(names) == 0:
		return "services outside your stacks"
	}
	return shortList(names) + " and services outside your stacks"
}

func shortList(names []string) string {
	if len(names) <= maxNamed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
}

// NeighbourNotices says what a complete plan means for the services of other stacks.
func (c *Change) NeighbourNotices() []project.PlanNotice {
	if len(c.Plan.Changes) == 0 {
		return nil
	}
	return c.asSeenByNeighbours().notices(c.Cluster)
}

func (c *Change) asSeenByNeighbours() stackChange {
	if c.neighbours == nil {
		c.neighbours = neighboursOf(c.Cluster, c.Stack)
	}
	return stackChange{stack: c.Stack, before: c.Before, after: c.Target, user: c.User, neighbours: c.neighbours}
}

// RemovalNotices is NeighbourNotices for the removal of a stack. The services of the stacks that go with it are no neighbours.
func RemovalNotices(tx store.ReadTx, stack string, removed ledger.Revision, removedTogether []string, user *api.User) []project.PlanNotice {
	neighbours := neighboursOf(tx, append(slices.Clone(removedTogether), stack)...)
	return stackChange{stack: stack, before: removed, removes: true, user: user, neighbours: neighbours}.notices(tx)
}
