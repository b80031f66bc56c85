package sandbox

import (
	"slices"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/runtime/rootfs"
	"skein/runtime/zygote"
)

// UseTemplate has the container copy the template's mounts instead of the host's, if it can do with those. It returns descriptors that
// come last in the request and that the caller closes.
func (in *Input) UseTemplate(t rootfs.Template) []int {
	joins := slices.ContainsFunc(in.Spec.Linux.Namespaces, func(n specs.LinuxNamespace) bool { return n.Path != "" && n.Type != specs.NetworkNamespace })
	if !in.HasRoot || len(in.Trees) > 0 || joins || InUser(in.Spec) {
		return nil
	}
	binds, fds := t.Open(in.Spec, in.Cgroups)
	for _, i := range binds {
		in.Trees = append(in.Trees, Tree{Mount: i})
	}
	in.template = len(fds) > 0
	return fds
}

// copyTemplate gives the child a mount namespace that is a copy of the one open in fd.
func copyTemplate(p *zygote.Program, fd int) {
	p.Do("enter the empty mount namespace", unix.SYS_SETNS, fd, unix.CLONE_NEWNS)
	p.Do("close", unix.SYS_CLOSE, fd)
	p.Do("unshare mount namespace", unix.SYS_UNSHARE, unix.CLONE_NEWNS)
}
