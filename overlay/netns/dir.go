// Package netns manages the network namespaces of containers: their files, a pool of prepared ones, and their deletion in the
// background. It knows nothing of networks. Used by overlay, overlay/endpoint and overlay/bridge.
package netns

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// Dir is the directory in which namespaces are mounted.
type Dir string

// File is the path of a file that List returned.
func (d Dir) File(name string) string { return filepath.Join(string(d), name) }

// Sandbox is the path of a container's namespace.
func (d Dir) Sandbox(id string) string { return d.File(id) }

// Router is the path of an overlay network's namespace.
func (d Dir) Router(network string) string { return d.File(ident.RouterPrefix + ident.Tag(network)) }

// List returns the names of the files. That of a sandbox is its id.
func (d Dir) List() (sandboxes, routers []string, err error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, nil, fmt.Errorf("list network namespaces: %w", err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ident.RouterPrefix) {
			routers = append(routers, e.Name())
		} else {
			sandboxes = append(sandboxes, e.Name())
		}
	}
	return sandboxes, routers, nil
}

// Inside returns a function that runs others in a sandbox's namespace. It holds no descriptor between calls.
func (d Dir) Inside(id string) func(func() error) error {
	return func(f func() error) error {
		ns, err := link.OpenNS(d.Sandbox(id))
		if err != nil {
			return err
		}
		defer ns.Close()
		return ns.Do(f)
	}
}

// WithDevices calls f with the devices of a sandbox. If the sandbox is gone, the error is fs.ErrNotExist.
func (d Dir) WithDevices(id string, f func(conn *link.Conn, links map[string]link.Link) error) error {
	n, err := Open(d.Sandbox(id))
	if err != nil {
		return err
	}
	defer n.Close()
	links, err := n.Conn.Links()
	if err != nil {
		return err
	}
	return f(n.Conn, links)
}
