package access

import (
	"cmp"
	"fmt"
	"strings"

	"skein/manager/api"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// adminActions words, by the Kind of a route, what its routes without a rule do. It only shapes the message: a route is refused
// because it has no rule, whether or not it is listed here.
var adminActions = map[string]string{
	"commit":     "make an image from a container",
	"containers": "manage containers directly",
	"images":     "manage images",
	"metrics":    "read the metrics",
	"nodes":      "change nodes",
	"swarm":      "manage the cluster and its join tokens",
	"volumes":    "manage volumes",

	"skein/acme":           "manage certificates",
	"skein/audit":          "read the audit log",
	"skein/backup":         "back up the cluster's state",
	"skein/backup-targets": "manage backup targets",
	"skein/backups":        "list, verify, restore or resume backups",
	"skein/certificates":   "manage certificates",
	"skein/clustervolumes": "manage volumes",
	"skein/csi-volumes":    "manage volumes",
	"skein/drains":         "drain nodes",
	"skein/images":         "manage images",
	"skein/join-tokens":    "manage join tokens",
	"skein/net":            "inspect the cluster's network",
	"skein/page":           "set up the web UI",
	"skein/rebalance":      "rebalance the cluster",
	"skein/receivers":      "manage alert receivers",
	"skein/recovery":       "recover the cluster",
	"skein/registries":     "manage registry logins",
	"skein/registry":       "manage the built-in registry",
	"skein/restore":        "restore the cluster's state",
	"skein/tokens":         "manage tokens",
	"skein/upgrade":        "upgrade the cluster",
	"skein/users":          "manage users",
	"skein/volumes":        "manage volumes",
}

// refuseRoute is the answer to a request that no rule allows.
func (q *request) refuseRoute() error {
	if action, ok := adminActions[q.route.Kind]; ok {
		return q.onlyAdmins("%s", action)
	}
	return q.onlyAdmins("make the request %s %.200s", q.http.Method, q.http.URL.Path)
}

// onlyAdmins refuses an action that no other role and no grant allows. The format completes "only admins can".
func (q *request) onlyAdmins(format string, args ...any) error {
	return errkind.Denied("only admins can %s, and user %s is not an admin", fmt.Sprintf(format, args...), q.user.Name)
}

// denied refuses an action. The format completes "user NAME may not", and should end with what would allow the action.
func (q *request) denied(format string, args ...any) error {
	return errkind.Denied("user %s may not "+format, append([]any{q.user.Name}, args...)...)
}

// needRole returns an error unless the user has a role, deploy or read, for the stack that an object is in.
func (q *request) needRole(role, stack, what string) error {
	if q.user.MayDeploy(stack) {
		q.deployedStack = cmp.Or(q.deployedStack, stack)
		return nil
	}
	if role == api.UserRead && q.user.MayRead(stack) {
		return nil
	}
	if stack != "" {
		return q.denied("do this with %s: that needs the role %s:%s", what, role, stack)
	}
	// A reader of all stacks also sees what is in none, but no deployer may change it.
	needed := api.UserAdmin
	if role == api.UserRead {
		needed = api.UserRead
	}
	return q.denied("do this with %s: it is in no stack (label %s), so that needs the role %s", what, api.StackLabel, needed)
}

// needDeployer returns an error unless the user may deploy some stack.
func (q *request) needDeployer(action string) error {
	for _, role := range q.user.Roles {
		if strings.HasPrefix(role, api.UserDeploy) {
			return nil
		}
	}
	return q.denied("%s: that needs the role deploy", action)
}

// needGrant returns an error unless the user has the grant.
func (q *request) needGrant(kind, name string) error {
	if q.user.Granted(kind, name) {
		return nil
	}
	if kind == "label" { // Other grants are for names and paths.
		if shown := q.quotableLabel(name); shown != name {
			return q.denied(`use label %q: an admin allows it with "skein user update %s --grant-add", and "skein plan --show-credentials" prints the whole grant`, shown, shellquote.Word(q.user.Name))
		}
	}
	return q.denied("use %s %q: an admin allows it with: skein user update %s --grant-add %s", kind, name, shellquote.Word(q.user.Name), shellquote.Word(kind+":"+name))
}
