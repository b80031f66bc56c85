package diagnose

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/runflags"
)

const secretsDir = "/run/secrets"

var absolutePath = pattern(`(?:^|[\s'"=(])(/[\w./@+-]+)`)

// naming returns the lines that name a directory, or a file below it.
func naming(lines []string, dir string) []string {
	return where(lines, func(line string) bool {
		return slices.ContainsFunc(absolutePath().FindAllStringSubmatch(line, -1), func(m []string) bool { return strings.HasPrefix(m[1]+"/", path.Clean(dir)+"/") })
	})
}

// seen is a mount as the task has it; zero if that is not known.
func (q *inquiry) seen(target string) checkup.Mount {
	return append(where(q.Mounts, func(m checkup.Mount) bool { return m.Target == path.Clean(target) }), checkup.Mount{})[0]
}

func (q *inquiry) checkFiles() (found []Finding) {
	found = q.checkNoexec()
	for _, m := range q.spec.Mounts {
		if m.Type != mount.TypeTmpfs || !hasCheck(found, "mount-noexec") {
			found = append(found, q.checkMount(m)...)
		}
	}
	if lines := q.said("read-only file system", "erofs", "no usable temporary directory"); len(lines) > 0 && q.spec.ReadOnly && !hasCheck(found, "mount-read-only") {
		found = append(found, q.weigh(problem("read-only", q.writableRoot(), "the program writes to its read-only root file system"), lines))
	}
	return slices.Concat(found, q.checkSpace(), q.checkSecrets(), q.checkUnmounted())
}

func (s *service) writableRoot() Fix {
	return s.update("--read-only=false").WithNote("Or mount a tmpfs or volume where it writes.")
}

func (q *inquiry) checkMount(m mount.Mount) []Finding {
	is, what := q.seen(m.Target), strings.TrimSpace(string(m.Type)+" "+m.Source)+" at "+m.Target
	denied := q.said("permission denied", "eacces", "operation not permitted", "readonly database", "unable to open database file")
	refused, missing := q.said("read-only file system", "erofs"), naming(q.said("no such file", "enoent", "cannot find module", "not found"), m.Target)
	if len(q.spec.Mounts) > 1 || slices.ContainsFunc(slices.Concat(denied, refused), absolutePath().MatchString) { // else there is no other that it can mean
		denied, refused = naming(denied, m.Target), naming(refused, m.Target)
	}
	busy := naming(q.said("resource busy", "ebusy", "cross-device", "exdev"), m.Target)
	switch {
	case m.ReadOnly && len(refused)+len(denied) > 0:
		return []Finding{q.weigh(problem("mount-read-only", Fix{}.WithNote("Mount it without readonly."), "the program writes to %s, which is mounted read-only", what), append(denied, refused...))}
	case len(denied) > 0, q.ailing && q.shutOut(is, !m.ReadOnly && m.Type != mount.TypeBind):
		fix := Fix{}.WithNote("Give the files to that user with chown, or run the service as their owner with --user.")
		f := problem("mount-permission", fix, "user %s lacks permission for %s", cmp.Or(q.spec.User, "of the image"), what)
		if is.Target != "" {
			f = f.With(fmt.Sprintf("its owner is %d:%d and its mode %04o; the program runs as uid %d", is.UID, is.GID, is.Mode.Perm(), q.UID))
		}
		return []Finding{q.weigh(f, denied)}
	case is.Mode.IsDir() && len(naming(q.said("is a directory", "eisdir"), m.Target)) > 0:
		return []Finding{q.weigh(problem("mount-content", Fix{}, "%s is a directory on node %s, and the program expects a file", what, q.hostOf(q.task.NodeID)), q.said("is a directory", "eisdir"))}
	case len(busy) > 0:
		fix := Fix{}.WithNote("Mount the directory that holds both the old name and the new.")
		return []Finding{q.weigh(problem("mount-rename", fix, "a rename can neither replace nor cross the mount of %s", what), busy)}
	case len(missing) > 0:
		state := map[bool]string{true: "is empty", false: "lacks a file that the program needs"}[is.Empty]
		fix := Fix{}.WithNote("A mount hides what the image has at its place, and each node has files of its own.")
		return []Finding{q.weigh(problem("mount-content", fix, "%s %s on node %s", what, state, q.hostOf(q.task.NodeID)), missing)}
	case m.ReadOnly && m.Type == mount.TypeVolume && q.health().Has(health.Requests) && !slices.ContainsFunc(withoutRefusals(q.log), complaint().MatchString):
		return []Finding{advice("mount-read-only", Fix{}, "%s is read-only, in case the requests that fail write there", what)}
	case q.ailing && is.Empty && m.Type != mount.TypeTmpfs:
		return []Finding{advice("mount-content", Fix{}, "%s is empty on node %s", what, q.hostOf(q.task.NodeID))}
	}
	return nil
}

// checkNoexec finds a refusal on a tmpfs that its mode does not explain. A tmpfs is noexec unless it has the option exec.
func (q *inquiry) checkNoexec() []Finding {
	host := container.HostConfig{Tmpfs: map[string]string{}}
	_ = runflags.Apply(q.spec.Labels[runflags.Label], &container.Config{}, &host) // managers have checked it
	for _, m := range where(q.spec.Mounts, func(m mount.Mount) bool { return m.Type == mount.TypeTmpfs }) {
		host.Tmpfs[m.Target] = strings.Join(slices.Concat(orZero(m.TmpfsOptions).Options...), ",")
	}
	for _, is := range q.Mounts {
		options, tmpfs := host.Tmpfs[is.Target]
		if !tmpfs || slices.Contains(strings.Split(options, ","), "exec") || is.ReadOnly || q.shutOut(is, true) {
			continue
		}
		if lines := naming(q.said("permission denied", "eacces", "failed to map segment"), is.Target); len(lines) > 0 {
			fix := Fix{}.WithNote("If it runs or loads that file, give the tmpfs the option exec.")
			return []Finding{q.weigh(problem("mount-noexec", fix, "the program is refused a file in %s, where it may write: that tmpfs is mounted noexec", is.Target), lines)}
		}
	}
	return nil
}

// checkUnmounted finds a missing file at a place where another service of the stack has a volume.
func (q *inquiry) checkUnmounted() []Finding {
	missing := where(q.said("no such file", "enoent"), func(line string) bool {
		return !slices.ContainsFunc(q.spec.Mounts, func(m mount.Mount) bool { return naming([]string{line}, m.Target) != nil })
	})
	if len(missing) == 0 {
		return nil
	}
	for _, o := range q.allServices() {
		if o.ID == q.ID || o.Spec.Labels[stackLabel] != q.Spec.Labels[stackLabel] {
			continue
		}
		for _, m := range orZero(o.Spec.TaskTemplate.ContainerSpec).Mounts {
			if lines := naming(missing, m.Target); m.Type == mount.TypeVolume && m.Source != "" && len(lines) > 0 {
				fix := Fix{}.WithNote("If they are to share those files, mount the volume in both.")
				return []Finding{q.weigh(problem("mount-missing", fix, "the program misses a file in %s, and does not mount volume %s, which service %s has there", m.Target, m.Source, o.Spec.Name), lines)}
			}
		}
	}
	return nil
}

// shutOut reports whether the mode of a mount keeps the program from using it, whichever groups it is in.
func (q *inquiry) shutOut(m checkup.Mount, writes bool) bool {
	has, needs := m.Mode>>3|m.Mode, fs.FileMode(0o4)
	if m.UID == q.UID {
		has = m.Mode >> 6
	}
	if m.Mode.IsDir() {
		needs = 0o1
	}
	if writes {
		needs |= 0o2
	}
	return m.Target != "" && q.UID != 0 && has&needs != needs
}

func (q *inquiry) checkSpace() []Finding {
	lines := q.said("no space left", "enospc", "disk is full", "quota exceeded")
	for _, m := range q.Mounts {
		shm := m.Target == "/dev/shm"
		if !m.Full && len(naming(lines, m.Target)) == 0 && !(shm && len(lines) > 0 && len(q.said("shared memory", "shm")) > 0) {
			continue
		}
		fix := Fix{}.WithNote("Delete files there, or give it more room.")
		if shm {
			fix = q.update("--mount-add type=tmpfs,dst=/dev/shm,tmpfs-size={}", mebibytes(4*int64(m.Size)))
		}
		return []Finding{q.weigh(problem("mount-full", fix, "%s of %s is full: it has no bytes or no inodes left, at a size of %s", m.Target, q.taskName(q.task), printable.Bytes(int64(m.Size))), lines)}
	}
	return nil
}

func (q *inquiry) checkSecrets() []Finding {
	var files []string
	for _, s := range q.spec.Secrets {
		f := orZero(s.File)
		if !path.IsAbs(f.Name) {
			f.Name = path.Join(secretsDir, f.Name)
		}
		if lines := naming(q.said("permission denied", "eacces"), f.Name); len(lines) > 0 {
			fix := Fix{}.WithNote("Give the secret the uid of the program, or the mode 0444.")
			return []Finding{q.weigh(problem("secret", fix, "the program may not read secret %s: its owner is %s:%s and its mode %04o", s.SecretName, f.UID, f.GID, f.Mode.Perm()), lines)}
		}
		files = append(files, f.Name)
	}
	if lines := naming(q.said("no such file", "enoent", "not found"), secretsDir); len(lines) > 0 {
		fix := q.update("--secret-add source={},target={}", need("SECRET"), need("FILE")).WithNote("FILE is the name in the log.")
		return []Finding{q.weigh(problem("secret", fix, "the program reads a secret that the service does not have under that name; it has: %s", cmp.Or(strings.Join(checkup.Few(files), ", "), "none")), lines)}
	}
	return nil
}

// compareBinds finds a folder that has files on some nodes only.
func (s *service) compareBinds(tasks []*inquiry, ailing bool) (found []Finding) {
	for _, m := range orZero(s.Spec.TaskTemplate.ContainerSpec).Mounts {
		nodes := map[bool][]string{}
		for _, q := range tasks {
			if is, host := q.seen(m.Target), s.hostOf(q.task.NodeID); is.Target != "" && !slices.Contains(nodes[is.Empty], host) {
				nodes[is.Empty] = append(nodes[is.Empty], host)
			}
		}
		if m.Type == mount.TypeBind && len(nodes) == 2 && (ailing || s.Spec.Mode.Global == nil) {
			fix := s.update("--constraint-add node.hostname=={}", nodes[false][0]).WithNote("Or copy the files to each node.")
			found = append(found, problem("bind-differs", fix, "bind %s has files on %s, and is empty on %s", m.Source, strings.Join(nodes[false], ", "), strings.Join(nodes[true], ", ")))
		}
	}
	return found
}
