package machine

import (
	"context"
	"path/filepath"
)

// choosePackage finds the package for a machine that does not have Skein yet.
func (p *planner) choosePackage(ctx context.Context, h *host) error {
	if h.facts.is("installed") {
		return nil
	}
	file, err := p.world.findPackage(ctx, h.facts.arch(), h.facts.get("format"))
	if err != nil {
		return h.failed("find its package", err)
	}
	h.toInstall = &file
	return nil
}

// install sends the package if the machine needs it, and starts the daemon.
func (p *planner) install(ctx context.Context, h *host) error {
	if file := h.toInstall; file != nil {
		p.say(h.String(), "installing %s", filepath.Base(file.path))
		if err := h.act(ctx, "install the package", func(ctx context.Context) error { return h.shell.install(ctx, *file) }); err != nil {
			return err
		}
		// A machine may have no package source, or one without restic. It is a good node all the same.
		if err := h.act(ctx, "install restic", h.shell.installRestic); err != nil && ctx.Err() == nil {
			p.say(h.String(), "restic could not be installed: install it yourself before you back up to a restic repository")
		}
	}
	return h.act(ctx, "start its daemon", h.shell.start)
}
