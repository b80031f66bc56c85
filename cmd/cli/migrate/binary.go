package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"

	"github.com/moby/moby/client"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/linkage"
	"skein/cmd/cli/upgrade"
)

// checkHelperBinaries makes sure, before anything is changed, that each host which needs a helper can get one that starts.
func (c *carrier) checkHelperBinaries(ctx context.Context) error {
	hosts, err := c.hostsThatNeedHelpers(ctx)
	if err != nil {
		return err
	}
	for h := range hosts {
		if _, err := c.helperBinary(ctx, h); err != nil {
			return fmt.Errorf("the helper that copies data on %s: %w", h.address, err)
		}
	}
	return nil
}

// hostsThatNeedHelpers returns both ends of each volume's copy, and the source's manager if a secret must be read.
// Networks and images are copied through the API alone.
func (c *carrier) hostsThatNeedHelpers(ctx context.Context) (map[*host]bool, error) {
	hosts := map[*host]bool{}
	for _, v := range c.volumes() {
		hosts[v.host] = true
		hosts[c.to] = true
	}

	missingSecrets := map[string]string{}
	for _, s := range c.stacks {
		maps.Copy(missingSecrets, s.secrets)
	}
	inCluster, err := c.to.SecretList(ctx, client.SecretListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the secrets of %s: %w", c.to.address, err)
	}
	for _, secret := range inCluster.Items {
		delete(missingSecrets, secret.Spec.Name)
	}
	if len(missingSecrets) > 0 {
		hosts[c.src.host] = true
	}
	return hosts, nil
}

// helperBinary returns the path of a skein that can run on a host, in an image that has no other file.
func (c *carrier) helperBinary(ctx context.Context, h *host) (string, error) {
	arch := map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[h.info.Architecture]
	path, err := c.binary(ctx, arch)
	if err != nil {
		return "", err
	}

	loader, err := linkage.Loader(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	if loader != "" {
		return "", fmt.Errorf("%s is dynamically linked, so it cannot start in an empty image: "+
			`build it with "CGO_ENABLED=0 go install ./cmd/skein", or name a release's directory with --release`, path)
	}
	return path, nil
}

// binary finds a skein for Linux.
func (c *carrier) binary(ctx context.Context, arch string) (string, error) {
	if c.release == "" && runtime.GOOS == "linux" && runtime.GOARCH == arch {
		return os.Executable()
	}
	release, err := upgrade.OpenRelease(ctx, cmp.Or(c.release, filepath.Join(daemon.ConfigDir(), "release")))
	if err != nil {
		return "", fmt.Errorf("%w, with --release", err)
	}
	path, _, err := release.Package(ctx, arch, "binary")
	return path, err
}
