package daemon

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"skein/agent/images"
	"skein/manager/api"
	"skein/overlay"
	"skein/runtime/cgroup"
	"skein/runtime/mountns"
)

const serviceFile = "/etc/systemd/system/skein.service"

// secretsDir has the secrets and configs of tasks, in the run directory. An older daemon's are found under the same name.
const secretsDir = "dependencies"

// csiDir has the sockets and mounts of CSI drivers, in the run directory.
const csiDir = "csi"

// What the daemon has in its two directories, as patterns. All else in them is not ours.
var (
	inRunDir   = []string{"skein.sock*", "supervisor.sock", pageSocket + "*", "netns", secretsDir, csiDir, "kernel-settings"}
	inStateDir = []string{"engine", "images", "images" + images.DamagedSuffix + "*", "build", "registry", "cluster", "cluster.before-*", "audit", "upload-buffer", "supervisor", "mounts", "daemon.lock"}
)

func uninstallCommand() *cobra.Command {
	var c Config
	var file string
	var deleteData, listData, yes bool
	cmd := &cobra.Command{
		Use: "uninstall", Short: "Remove Skein from this machine and keep its data", Args: cobra.NoArgs,
		Long: `Stop the service, all containers and their networks, and remove every process, mount, device, rule and kernel setting of this node. Volumes,
images, containers' records and the cluster membership stay in the state directory, ready for a new installation.

The flags are those of "skein daemon"; the config file is read, too.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := load(cmd.Flags(), file, cmd.Flags().Changed("config"))
			if err == nil {
				err = withLine(cmd.Flags(), c.validate())
			}
			if err != nil {
				return err
			}
			if listData {
				for _, path := range findOurs(c.StateDir, inStateDir) {
					if _, err := fmt.Fprintln(cmd.OutOrStdout(), path); err != nil {
						return err
					}
				}
				return nil
			}
			if deleteData && !yes {
				if err := confirm(cmd.InOrStdin(), cmd.OutOrStdout(), c.StateDir); err != nil {
					return err
				}
			}
			if err := uninstall(cmd.Context(), c); err != nil {
				return fmt.Errorf("uninstall: %w: nothing was deleted from %s; try again", err, c.StateDir)
			}
			if deleteData {
				return removeOurs(c.StateDir, inStateDir)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Nothing of this node runs any more. Its data are in %s.\n", c.StateDir)
			return err
		},
	}
	c.flags(cmd.Flags())
	cmd.Flags().StringVar(&file, "config", "/etc/skein/daemon.json", "config file")
	cmd.Flags().BoolVar(&deleteData, "delete-data", false, "also delete the state directory: volumes, images, and this node's cluster membership")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before data are deleted")
	cmd.Flags().BoolVar(&listData, "list-data", false, "print what --delete-data would delete, and change nothing")
	return cmd
}

// confirm names the volumes that are about to be deleted and reads the answer.
func confirm(in io.Reader, out io.Writer, stateDir string) error {
	dirs, err := os.ReadDir(filepath.Join(stateDir, "engine", "volumes"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	fmt.Fprintf(out, "This deletes %s with %d volumes:\n", stateDir, len(dirs))
	for _, d := range dirs {
		fmt.Fprintf(out, "  %q\n", d.Name())
	}
	fmt.Fprint(out, "Delete them? [y/N] ")
	answer, err := bufio.NewReader(in).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("nothing was changed: read the answer: %w", err)
	}
	if a := strings.ToLower(strings.TrimSpace(answer)); a != "y" && a != "yes" {
		return errors.New("nothing was changed")
	}
	return nil
}

// uninstall removes all that Skein has in this machine's kernel. What fails can be repeated.
func uninstall(ctx context.Context, c Config) error {
	log := c.logger()
	if err := removeService(ctx); err != nil {
		return err
	}
	if err := makeDirs(c); err != nil {
		return err
	}
	unlock, err := lock(filepath.Join(c.StateDir, "daemon.lock"))
	if err != nil {
		return fmt.Errorf("the daemon runs: end it first: %w", err)
	}
	defer unlock()
	sup, err := ensureSupervisor(ctx, c, nil, log) // which adopts the containers of one that died
	if err != nil {
		return err
	}
	defer sup.Close()
	if err := stopContainers(ctx, c, sup); err != nil {
		return err
	}
	network, err := overlay.New(overlay.Options{RunDir: c.RunDir, FDStore: sup, CryptPort: api.CryptPort, Logger: log})
	if err != nil {
		return err
	}
	if err := errors.Join(network.Teardown(ctx), network.Close()); err != nil {
		return err
	}
	if err := sup.Shutdown(ctx, true); err != nil {
		return err
	}
	for _, dir := range []string{"netns", secretsDir} {
		if err := mountns.Unmount(filepath.Join(c.RunDir, dir)); err != nil {
			return err
		}
	}
	err = errors.Join(removeLink(c.dockerLink(), c.Socket), removeOurs(c.RunDir, inRunDir), endNeedrestartExemption(ctx))
	if filepath.Clean(c.CgroupParent) != "/" { // else they are not in a group of their own
		err = errors.Join(err, cgroup.RemoveTree(c.CgroupParent))
	}
	return err
}

func findOurs(dir string, patterns []string) (paths []string) {
	for _, p := range patterns {
		found, _ := filepath.Glob(filepath.Join(dir, p))
		paths = append(paths, found...)
	}
	return paths
}

// removeOurs deletes what fits the patterns in dir, and dir itself if nothing else is in it.
func removeOurs(dir string, patterns []string) error {
	var err error
	for _, f := range findOurs(dir, patterns) {
		err = errors.Join(err, os.RemoveAll(f))
	}
	if e := os.Remove(dir); e != nil && !errors.Is(e, fs.ErrNotExist) && !errors.Is(e, unix.ENOTEMPTY) && !errors.Is(e, unix.EBUSY) {
		err = errors.Join(err, e)
	}
	return err
}

// removeService ends the service for good, where systemd runs it.
func removeService(ctx context.Context) error {
	if _, err := os.Stat(serviceFile); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Stat("/run/systemd/system"); err == nil {
		if out, err := exec.CommandContext(ctx, "systemctl", "disable", "--now", filepath.Base(serviceFile)).CombinedOutput(); err != nil {
			return fmt.Errorf("stop the service: %w: %s", err, out)
		}
	}
	if err := os.Remove(serviceFile); err != nil {
		return err
	}
	_ = exec.CommandContext(ctx, "systemctl", "daemon-reload").Run() // without systemd there is nothing to tell
	return nil
}
