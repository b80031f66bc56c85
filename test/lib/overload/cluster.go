// Package overload has web apps of a known capacity, and visitors who arrive at a fixed rate. test/apps and test/bench use it.
//
// The apps wait instead of computing, so many sites can be overloaded side by side without overloading the machine.
package overload

import (
	"context"
	"embed"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/moby/moby/client"
)

//go:embed testdata
var files embed.FS

// Server is the program of an image.
type Server string

// The servers. Nginx only stands in front of another, and Postgres behind Gunicorn. FPM is php-fpm, which needs Nginx.
const (
	Gunicorn Server = "gunicorn"
	Puma     Server = "puma"
	Node     Server = "node"
	Nginx    Server = "nginx"
	Next     Server = "next"
	FPM      Server = "fpm"
	Postgres Server = "postgres"
)

// Cluster is where sites run.
type Cluster struct {
	Binary string         // the skein executable
	API    *client.Client // of a manager
	Dir    string         // the caller removes it

	// Sources are addresses of this machine, which page visitors use in turn. Without them, the proxy takes all for one client.
	Sources []net.IP
}

// BuildImage builds a server's image from a directory that test/setup has filled.
func (c *Cluster) BuildImage(ctx context.Context, server Server, packages string) error {
	dir := filepath.Join(c.Dir, string(server))
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}

	base := string(server)
	if server == Gunicorn {
		base = "python"
	}
	if _, err := c.skein(ctx, "import", filepath.Join(packages, base+".tar"), "debian-"+base); err != nil {
		return err
	}

	source := filepath.Join(dir, "testdata")
	_, err := c.skein(ctx, "build", "-t", "overload-"+string(server), "-f", filepath.Join(source, string(server)+".Dockerfile"), source)
	return err
}

func (c *Cluster) skein(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, c.Binary, append([]string{"-H", c.API.DaemonHost()}, args...)...)
	output, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("skein %s: %w\n%s", strings.Join(args, " "), err, output)
	}
	return string(output), err
}
