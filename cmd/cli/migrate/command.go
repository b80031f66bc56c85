// Package migrate is "skein migrate": it reads a Swarm or a Compose host by Docker's API, writes Compose files, and carries the data over.
package migrate

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	clustervolume "skein/manager/api/volume"
	"skein/runtime/shellquote"
)

const help = `Read the stacks of a Swarm's manager, or the projects of a Compose host, and write a Compose file for each and a report of what does not fit.
SOURCE is Docker's address, as ssh://USER@HOST. That changes nothing.

With --carry, secrets, shared networks, local images and volumes go to this cluster. Volumes are copied while the app runs. Then their stacks
are stopped on the source, and the rest is copied. Nothing is deleted there, and way-back.txt has the commands that start them again.`

type options struct {
	dir, release  string
	stacks, nodes []string
	carry, yes    bool
}

// Command is "skein migrate".
func Command(d daemon.Client) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "migrate [OPTIONS] SOURCE", Short: "Come over from Docker Swarm or Compose", Long: help, Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Example: "  skein migrate ssh://root@old\n  skein migrate --carry --stack shop --node ssh://root@old2 ssh://root@old",
		RunE:    func(cmd *cobra.Command, args []string) error { return o.run(d, cmd, args[0]) },
	}
	f := cmd.Flags()
	f.StringVarP(&o.dir, "output", "o", "migrated", "Directory for the files; a Compose file that is there is kept")
	f.StringSliceVar(&o.stacks, "stack", nil, "Only these stacks or projects")
	f.StringArrayVar(&o.nodes, "node", nil, "Docker of another node of the Swarm, for its volumes and images")
	f.BoolVar(&o.carry, "carry", false, "Copy the data to this cluster, and stop the stacks that have volumes")
	f.BoolVarP(&o.yes, "yes", "y", false, "With --carry: do not ask")
	f.StringVar(&o.release, "release", "", "Directory of a release, whose skein for Linux copies the data (default: this one, or the one that was installed with this client)")
	return cmd
}

func (o *options) run(d daemon.Client, cmd *cobra.Command, source string) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	var hosts []*host
	for _, address := range append([]string{source}, o.nodes...) {
		h, err := connect(ctx, address)
		if err != nil {
			return err
		}
		defer h.Close()
		hosts = append(hosts, h)
	}
	src, err := readSource(ctx, hosts)
	if err != nil {
		return fmt.Errorf("read %s: %w", source, err)
	}
	stacks, err := o.choose(src)
	if err != nil {
		return err
	}
	for _, s := range stacks {
		kept, err := s.write(o.dir)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, map[bool]string{false: "Wrote", true: "Kept"}[kept], printable.Line(filepath.Join(o.dir, s.name, composeFile)))
	}
	text := report(src, stacks)
	if err := os.WriteFile(filepath.Join(o.dir, reportFile), []byte(text), 0o600); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s\n", text)
	if !o.carry {
		fmt.Fprintln(out, "Nothing was changed. Check the files, then add --carry to bring the data.")
		return nil
	}
	return o.carryOver(d, cmd, &carrier{src: src, stacks: stacks, dir: o.dir, release: o.release, out: out})
}

func (o *options) choose(src *inventory) (stacks []*stack, _ error) {
	all := slices.Sorted(maps.Keys(src.stacks))
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no services and no Compose projects: name a manager of the Swarm", src.address)
	}
	for _, name := range o.stacks {
		if src.stacks[name] == nil {
			return nil, fmt.Errorf("%s has no stack %.100q: it has %s", src.address, name, strings.Join(all, ", "))
		}
	}
	for _, name := range all {
		if len(o.stacks) == 0 || slices.Contains(o.stacks, name) {
			stacks = append(stacks, src.stacks[name])
		}
	}
	return stacks, nil
}

func (o *options) carryOver(d daemon.Client, cmd *cobra.Command, c *carrier) error {
	docker, err := d.Docker(cmd)
	if err != nil {
		return err
	}
	if c.to, err = hostOf(cmd.Context(), docker.Client(), docker.DockerEndpoint().Host); err != nil {
		return err
	}
	var volumes []clustervolume.Volume
	if err := d.Get(cmd, clustervolume.Path, &volumes); err != nil {
		return fmt.Errorf("--carry needs a manager of a Skein cluster, and %s says: %w", c.to.address, err)
	}
	var taken []string
	for _, v := range volumes {
		taken = append(taken, v.Name)
	}
	if err := errors.Join(c.check(cmd.Context(), taken), c.checkHelperBinaries(cmd.Context())); err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	c.say("Secrets, shared networks and local images go to the cluster at %s. Helpers on the source read them, and are removed again.", c.to.address)
	for _, v := range c.volumes() {
		c.say("Volume %s goes to node %s.", v.from, c.to.info.Name)
	}
	for _, s := range c.stopped() {
		c.say("Stack %s is STOPPED on the source, and is down until you deploy it.", s.name)
	}
	if !o.yes {
		if yes, err := output.Confirm(cmd, "\nContinue?"); !yes {
			return errors.Join(err, errors.New("nothing was changed; pass --yes to continue without a prompt"))
		}
	}
	if err := d.CheckContext(cmd, true); err != nil { // before anything stops on the source
		return err
	}
	if err := c.carry(cmd.Context()); err != nil {
		return err
	}
	fmt.Fprintln(c.out, "\nThe data are here. Next:")
	for _, s := range c.stacks {
		c.say("  skein deploy -f %s", shellquote.Word(filepath.Join(o.dir, s.name, composeFile)))
	}
	if len(c.copies) > 0 {
		c.say("The way back is in %s.", filepath.Join(o.dir, wayBackFile))
	}
	return nil
}
