package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/moby/moby/client"
)

// peerVariable names the directory that ". test/setup docker-peer" has filled with Debian 13's Docker.
const peerVariable = "SKEIN_DOCKER_PEER"

// peerProgram returns a program of that Docker. Without it, the PATH decides.
func peerProgram(name string) string {
	tree := os.Getenv(peerVariable)
	if tree == "" {
		return name
	}
	return filepath.Join(tree, "bin", name)
}

// hasDockerd says how to get the peer if it is missing.
func (b *bench) hasDockerd() bool {
	_, err := exec.LookPath(b.opts.dockerd)
	if err != nil {
		fmt.Printf("  left out: %s was not found. Run \". test/setup docker-peer\" first, or name one by -dockerd\n", b.opts.dockerd)
	}
	return err == nil
}

// composeCommand returns "docker compose" for this engine.
func (e engine) composeCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, peerProgram("docker"), append([]string{"compose"}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+e.socket, "DOCKER_BUILDKIT=0", "DOCKER_API_VERSION=1.41")
	if tree := os.Getenv(peerVariable); tree != "" {
		// The command line looks for plugins there first, so it does not take a Compose that the machine has.
		cmd.Env = append(cmd.Env, "DOCKER_CONFIG="+filepath.Join(tree, "usr/libexec/docker"))
	}
	return cmd
}

func (e engine) printComposeVersion(ctx context.Context) error {
	version, err := e.composeCommand(ctx, "version").CombinedOutput()
	if err != nil {
		return fmt.Errorf("docker compose version: %w: %s", err, version)
	}
	fmt.Printf("  peer: %s", version)
	return nil
}

// printDockerVersion asks the running daemon, which knows the containerd and runc that it really uses.
func printDockerVersion(ctx context.Context, host string) error {
	api, err := client.New(client.WithHost(host), client.WithAPIVersion("1.41"))
	if err != nil {
		return err
	}
	defer api.Close()
	version, err := api.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil {
		return fmt.Errorf("ask dockerd for its version: %w", err)
	}
	fmt.Print("  peer: Docker ", version.Version)
	for _, component := range version.Components {
		if component.Name == "containerd" || component.Name == "runc" {
			fmt.Printf(", %s %s", component.Name, component.Version)
		}
	}
	fmt.Println()
	return nil
}
