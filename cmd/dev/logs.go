package dev

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// CopyLogs copies the logs of all daemons and supervisors into dir, where they outlast the cluster.
func (c *Cluster) CopyLogs(dir string) error {
	var errs []error
	for _, n := range c.Nodes {
		for _, log := range []string{c.logPath(n), filepath.Join(n.StateDir, "supervisor", "supervisor.log")} {
			text, err := os.ReadFile(log)
			if errors.Is(err, fs.ErrNotExist) { // The node did not get that far.
				continue
			}

			if err == nil {
				err = os.WriteFile(filepath.Join(dir, n.Name+"-"+filepath.Base(log)), text, 0o600)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
