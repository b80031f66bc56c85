// This file has "stack rm" say what it is about to do, and ask a person.

package volumes

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/route"
	"skein/runtime/shellquote"
)

// fate says whether a removal deletes or keeps one volume or secret.
type fate struct {
	deleted bool
	what    string // such as "volume shop_pg on n1 (27MiB)"
}

// String is for a removal that goes ahead.
func (f fate) String() string {
	if f.deleted {
		return "Deleting " + f.what
	}
	return "Keeping " + f.what
}

// proposal is for a removal that a person has yet to agree to.
func (f fate) proposal() string {
	if f.deleted {
		return "This deletes " + f.what
	}
	return "This keeps " + f.what
}

// secretFates covers the secrets whose content no file of the project may have.
func (r *stackRemoval) secretFates() (fates []fate) {
	for _, name := range r.state.SecretsKept {
		what := fmt.Sprintf(`secret %s, which was rotated in the cluster: delete it with "skein secret rm %s"`, name, shellquote.Word(name))
		fates = append(fates, fate{what: printable.Line(what)})
	}
	for _, name := range r.state.SecretsLost {
		fates = append(fates, fate{deleted: true, what: printable.Line("secret " + name + ", which was rotated in the cluster")})
	}
	return fates
}

// removesSomething also looks at the services, since a daemon that is too old does not count what is removable.
func (r *stackRemoval) removesSomething() bool {
	return r.state.Removable > 0 || len(r.services) > 0 || len(r.volumesToDelete) > 0
}

func (r *stackRemoval) hosts() (hosts []string) {
	for _, s := range r.services {
		for _, served := range route.LenientOfSpec(&s.Spec) {
			hosts = append(hosts, served.Host)
		}
	}

	slices.Sort(hosts)
	return slices.Compact(hosts)
}

func (r *stackRemoval) printNotices() {
	for _, n := range r.state.RemovalNotices {
		fmt.Fprintln(output.Wrapped(r.cmd.ErrOrStderr()), printable.Line(string(n.Severity)+": "+n.Text))
	}
}

// announce is for a removal that nobody is asked about.
func (r *stackRemoval) announce() {
	r.printNotices()
	for _, f := range r.fates {
		fmt.Fprintln(r.cmd.ErrOrStderr(), f)
	}
}

func (r *stackRemoval) propose() {
	w := output.Wrapped(r.cmd.ErrOrStderr())
	if hosts := r.hosts(); len(hosts) > 0 {
		fmt.Fprintln(w, printable.Line("Stack "+r.stack+" serves "+strings.Join(hosts, ", ")))
	}
	r.printNotices()
	for _, f := range r.fates {
		fmt.Fprintln(w, f.proposal())
	}
}

// confirmRemoval shows what is at stake, and fails unless a person agrees.
func confirmRemoval(c daemon.Client, cmd *cobra.Command, removals []*stackRemoval) error {
	cluster, err := describeCluster(c, cmd)
	if err != nil {
		return err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "Cluster:", printable.Line(cluster))

	var stacks []string
	deletesData := false
	for _, r := range removals {
		r.propose()
		stacks = append(stacks, r.stack)
		deletesData = deletesData || slices.ContainsFunc(r.fates, func(f fate) bool { return f.deleted })
	}

	question := "Remove " + strings.Join(stacks, ", ")
	if deletesData {
		question += ", and delete this data for good"
	}
	agreed, err := output.Confirm(cmd, printable.Line(question+"?"))
	if err == nil && !agreed {
		return errors.New("nothing was changed")
	}
	return err
}

// describeCluster returns the context in use with its host, or only the host if no context is stored.
func describeCluster(c daemon.Client, cmd *cobra.Command) (string, error) {
	docker, err := c.Docker(cmd)
	if err != nil {
		return "", err
	}

	if name := docker.CurrentContext(); name != command.DefaultContextName {
		if record, err := daemon.LoadContext(docker, name); err == nil {
			return fmt.Sprintf("%s (%s)", name, record.Host), nil
		}
	}
	return docker.DockerEndpoint().Host, nil
}
