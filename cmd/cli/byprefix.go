package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
)

// minPrefix is the length from which the beginning of an id is not typed by accident. A mistyped name of a letter or two is often such a
// beginning, of an object that nobody meant.
const minPrefix = 4

// finder returns the object that a reference means.
type finder func(cmd *cobra.Command, api client.APIClient, ref string) (id, name string, err error)

// guardPrefixes has a command name each object that it was given by id, on standard error: scripts read its output. On a terminal it asks before
// it removes by a short prefix.
func guardPrefixes(d daemon.Client, cmd *cobra.Command, kind string, find finder) {
	remove := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		for _, typed := range args {
			ref := strings.Trim(typed, "/") // as Docker's rm does
			ask := len(ref) < minPrefix && docker.In().IsTerminal()
			id, name, err := find(cmd, docker.Client(), ref)
			if err != nil && ask && !errdefs.IsNotFound(err) {
				return err
			}
			if err != nil || ref == name || !strings.HasPrefix(id, ref) { // the removal reports what is wrong
				continue
			}
			fmt.Fprintln(cmd.ErrOrStderr(), printable.Line(fmt.Sprintf("%.12s is the %s %s (id %.12s)", ref, kind, cmp.Or(name, "without a name"), id)))
			if !ask {
				continue
			}
			yes, err := output.Confirm(cmd, "Remove it?")
			if !yes {
				return cmp.Or(err, errors.New("nothing was removed"))
			}
		}
		return remove(cmd, args)
	}
}
