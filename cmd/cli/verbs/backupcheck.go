package verbs

import (
	"errors"
	"fmt"
	"io"

	"skein/manager/api/backup"
	"skein/manager/api/printable"
)

// checkBackup lists what a decrypted backup holds. It asks no daemon.
func checkBackup(w io.Writer, content io.Reader) error {
	c, err := backup.List(content)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "Cluster %s, as it was on %s\n", printable.Line(c.ClusterID), c.Newest.UTC().Format(recoveryTime))
	for _, kind := range []struct {
		title string
		names []string
	}{{"Nodes", c.Nodes}, {"Services", c.Services}, {"Networks", c.Networks}, {"Secrets", c.Secrets}, {"Configs", c.Configs}} {
		fmt.Fprintf(w, "%s: %d\n", kind.title, len(kind.names))
		for _, name := range kind.names {
			fmt.Fprintf(w, "  %s\n", printable.Line(name))
		}
	}
	if !c.Restorable {
		return errors.New("the backup is whole, but cannot be restored: it lacks the key of the root certificate, which an external authority has")
	}
	_, err = fmt.Fprintln(w, "The backup is whole. The data of volumes and images is not in it. Nothing was changed.")
	return err
}
