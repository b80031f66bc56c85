package daemon

import (
	"errors"
	"io/fs"
	"os"
)

const (
	defaultSocket = "/run/skein/skein.sock"
	dockerSocket  = "/var/run/docker.sock"
)

// dockerLink is where the socket is offered under Docker's name, "" for nowhere. A daemon with a socket of its own choice is not the
// machine's one daemon, and takes that name only if it is told to.
func (c *Config) dockerLink() string {
	switch {
	case c.DockerSocket == "none":
		return ""
	case c.DockerSocket == "" && c.Socket == defaultSocket:
		return dockerSocket
	}
	return c.DockerSocket
}

// offerDockerSocket links Docker's path to the socket, unless something is there: even a dead socket is of a daemon that may come back.
// The link outlives the daemon, as the socket does.
func offerDockerSocket(c Config) error {
	link := c.dockerLink()
	if link == "" {
		return removeLink(dockerSocket, c.Socket)
	}
	if err := os.Symlink(c.Socket, link); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// removeLink removes a link if it leads to the socket.
func removeLink(link, socket string) error {
	if target, err := os.Readlink(link); err != nil || target != socket {
		return nil
	}
	return os.Remove(link)
}
