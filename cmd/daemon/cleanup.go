package daemon

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"skein/agent/images"
	"skein/runtime/image"
)

// cleaned adds the clean-up of images, and the keeping of the cluster's own, to a part that runs as long as they.
func cleaned(cfg Config, own *nodeRegistry, builds builder, log *slog.Logger, part func(context.Context, net.Listener) error) func(context.Context, net.Listener) error {
	c := &images.Cleanup{Images: own.backend, Percent: cfg.ImageCleanup, Usage: images.DiskUsage(filepath.Join(cfg.StateDir, "images")), Outside: own.isOutside, Logger: log.With("component", "images")}
	c.Spared = func(ctx context.Context, img image.Image) bool {
		return slices.ContainsFunc(img.Targets, builds.Uses) || copiesHere{own.images, own.backend}.has(ctx, img)
	}
	keeper := images.Keeper{Cleanup: c, TakesCopies: !cfg.NoCopies, Named: own.member.images.NameSet(), TrimCache: builds.Trim}
	return func(ctx context.Context, l net.Listener) error {
		g, ctx := errgroup.WithContext(ctx)
		if cfg.ImageCleanup != 0 {
			g.Go(func() error { return c.Run(ctx) })
		}
		g.Go(func() error { return keeper.Run(ctx) })
		g.Go(func() error { return part(ctx, l) })
		return g.Wait()
	}
}

// isOutside reports whether a registry, "HOST" or "HOST:PORT", is on another machine and not that of a node of this cluster. A node's registry
// may well answer with the very copy that is about to be removed here.
func (r *nodeRegistry) isOutside(registry string) bool {
	return isOutside(registry) && r.transport(&http.Request{URL: &url.URL{Scheme: "https", Host: registry}}) == nil
}

// isOutside reports whether a registry is on another machine.
func isOutside(registry string) bool {
	host := registry
	if h, _, err := net.SplitHostPort(registry); err == nil {
		host = h
	}
	if host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return false
	}
	addr, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil {
		return true
	}
	own, err := net.InterfaceAddrs()
	if err != nil || addr.IsLoopback() || addr.IsUnspecified() {
		return false
	}
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == addr.Unmap() {
			return false
		}
	}
	return true
}
