package diagnose

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/alert"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/whois"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
)

const (
	fullPercent = 5 // free, of inodes, memory and the kernel's tables
	lowPercent  = 15
	maxSkew     = 2 * time.Second
	reportWait  = 30 * time.Second
)

// report is a node's answer, or why there is none.
type report struct {
	checkup.Report
	err error
	// The node's clock is ahead of ours by at least minAhead and at most maxAhead. A slow answer only widens the range.
	minAhead, maxAhead time.Duration
}

// report asks a node once; "" is the one that answers.
func (c *cluster) report(id string) report {
	c.mu.Lock()
	if c.reports[id] == nil {
		c.reports[id] = sync.OnceValue(func() (r report) {
			asked := time.Now()
			r.err = c.src.get(c.ctx, reportWait, path.Join(checkup.Path, id), &r.Report)
			r.minAhead, r.maxAhead = time.Until(r.Ended), r.Began.Sub(asked)
			return r
		})
	}
	ask := c.reports[id]
	c.mu.Unlock()
	return ask()
}

func restart(host string) Fix  { return run("systemctl restart skein").On(host) }
func setClock(host string) Fix { return run("timedatectl set-ntp true").On(host) }

func readLog(host string) Fix {
	return run("journalctl -u skein -n 50").On(host).WithNote("It shows the daemon's log.")
}

func freeDisk(host string) Fix {
	return run("skein system prune --all").On(host).WithNote(`It asks, then deletes stopped containers, unused images and the files of older ended tasks, but no volume. "skein system df" shows what takes the space.`)
}

func warning(host, text string) Finding {
	return problem("warning", readLog(host), "%s", strings.TrimPrefix(text, "WARNING: "))
}

func sessionFix(host string, why reason.Code) Fix {
	if why == reason.CertificateExpired {
		return setClock(host).WithNote("If its clock is right, its certificate has expired: it must leave and join again.")
	}
	return readLog(host)
}

func available(n swarm.Node) bool {
	return n.Status.State == swarm.NodeStateReady && n.Spec.Availability == swarm.NodeAvailabilityActive
}

func nodeState(n swarm.Node) string {
	if n.Status.State != swarm.NodeStateReady || available(n) {
		return string(n.Status.State)
	}
	return "set to " + string(n.Spec.Availability)
}

// switchOn is the fix for a machine that does not answer. It has no command, because nobody can run one there.
func switchOn(host string) Fix {
	return Fix{}.WithNote("Switch %s on, or check its network and firewall.", host)
}

// unavailable explains a node that takes no tasks. services are those that the question is about, if any.
func (c *cluster) unavailable(n swarm.Node, services ...string) Finding {
	host := hostname(n)
	if n.Status.State == swarm.NodeStateReady {
		fix := c.withUnpinning(run("skein node update --availability active {}", c.ref(n)), n, services)
		return advice("node-availability", fix, "node %s is %s and takes no new tasks", host, nodeState(n))
	}
	if c.awaitsUpgrade(n.ID) {
		return problem(string(health.NodeTooOld), run("skein upgrade --node {}", host), "node %s runs Skein %s, which is too old for the managers",
			host, n.Description.Engine.EngineVersion).With("It keeps its tasks, but gets no new ones, and hears of no change to services or routes.")
	}
	if successor, hasRejoined := c.rejoinedAs(n); hasRejoined {
		return c.oldEntry(n, successor)
	}

	f, r := problem("node-down", restart(host), "node %s is %s (%s)", host, n.Status.State, n.Status.Message), c.report(n.ID)
	f.DownNode = n.ID
	heldUntil := c.heldUntil(n.ID)
	if !heldUntil.IsZero() {
		f.Cause = "node " + host + " does not answer"
	}

	switch why := reason.Of(r.err).Code; {
	case c.report("").hasLostAddress():
		f.Fix = Fix{}.WithNote("This manager has lost its own address: mend that first.")
		return f
	case r.err == nil:
		f.Cause, f.Fix = f.Cause+": its daemon runs, but has no session with the leader", c.restoreSession(n)
		return f
	case !errdefs.IsUnavailable(r.err):
	case why == reason.ConnectionRefused:
		f.Cause += ": the machine answers, but its daemon is stopped, locked or has left the cluster"
		if version := n.Description.Engine.EngineVersion; n.Spec.Role == swarm.NodeRoleManager && whois.IsOldVersion(version) {
			f.Fix = run("skein upgrade --node {}", host).WithNote("A manager of version %s may be too old to start in this cluster.", version)
		}
	case why == reason.CertificateRefused, why == reason.CertificateExpired:
		f.Cause, f.Fix = f.Cause+": a certificate is refused", sessionFix(host, why)
	case why == reason.HostUnreachable:
		f.Cause += ": the machine is off or unreachable"
		f.Fix = c.switchOnOrReaddress(n)
	default:
		f.Cause += ": the machine accepts connections, but its daemon hangs"
	}
	if !heldUntil.IsZero() {
		f = f.With("Many nodes are unreachable at once: " + health.HoldText(heldUntil))
		f.Fix = f.Fix.WithNote("%s.", health.HoldAdvice(c.labels()))
	}
	for _, name := range c.volumesToFailOver(n.ID) {
		f.Fix = f.Fix.WithNote("If it does not come back soon, start the tasks on their standby copy: skein volume failover %s. A volume with automatic failover does that by itself.", shellquote.Word(name))
	}
	f.Fix = c.withRestores(f.Fix, n.ID) // A restore needs no new machine, so it comes first.
	f.Fix = f.Fix.WithNote("If it is lost for good, make sure that it is off, and replace it: skein machine replace %s USER@HOST. Without SSH, remove it: skein node rm --force %[1]s.", shellquote.Word(c.ref(n)))
	f.Fix = c.withUnpinning(f.Fix, n, services)
	return f.With(r.err.Error())
}

func (c *cluster) checkNodes() []Finding {
	found := each(c.nodes, func(n swarm.Node) (found []Finding) {
		host, r, ready := hostname(n), c.report(n.ID), n.Status.State == swarm.NodeStateReady
		if !available(n) {
			found = append(found, c.unavailable(n))
		}
		if m := n.ManagerStatus; ready && m != nil && m.Reachability != swarm.ReachabilityReachable {
			found = append(found, problem("manager", readLog(host), "manager %s at %s is %s", host, m.Addr, m.Reachability))
		}
		if ready || r.err == nil {
			found = append(found, r.check(host, c.diskPercent())...)
		}
		return about("node "+host, found...)
	})
	members := where(c.nodes, func(n swarm.Node) bool { return c.report(n.ID).err == nil && c.report(n.ID).Member != nil })
	// The paths of a node that has lost its address say nothing about firewalls or MTUs.
	addressed := where(members, func(n swarm.Node) bool { return !c.report(n.ID).hasLostAddress() })
	found = slices.Concat(found, c.checkClocks(members), c.checkGossip(addressed), c.checkManagerPorts(addressed), c.checkMTU(addressed))
	return c.addressBeforeFirewall(found)
}

// check finds what needs no comparison with other nodes.
func (r report) check(host string, diskPercent int) (found []Finding) {
	if r.err != nil {
		return []Finding{unanswered(host, r.err)}
	}
	for _, w := range r.Warnings {
		found = append(found, warning(host, w))
	}
	for _, d := range r.Disks {
		found = append(found, checkDisk(host, d, diskPercent)...)
	}
	found = append(found, r.checkKernel(host)...)
	if m := r.Member; m != nil {
		if m.LostAddress != nil {
			found = append(found, lostAddress(m.LostAddress))
		}
		found = append(found, checkTailscale(host, m)...)
		if m.SessionError != "" {
			found = append(found, problem("session", sessionFix(host, m.SessionReason.Code), "no session with the leader: %s", m.SessionError))
		}
		if health.RenewalIsOverdue(m.NotAfter.Sub(r.Ended), m.NotAfter.Sub(m.NotBefore)) {
			fix := restart(host).WithNote("Once the certificate has expired, the node must leave and join again.")
			found = append(found, problem("node-certificate", fix, "its certificate was not renewed in time, and is valid until %s", m.NotAfter.Format(time.RFC3339)))
		}
	}
	return found
}

// unanswered explains why a ready node gave no report.
func unanswered(host string, err error) Finding {
	text, why := err.Error(), reason.Of(err)
	switch addr := why.Name; {
	case errdefs.IsPermissionDenied(err):
		return advice("unchecked", Fix{}, "disks, clock and kernel are only checked for admins")
	case why.Code == reason.ConnectionRefused:
		return problem("refused", restart(host), "the node is listed as ready, but %s refuses connections: its daemon has stopped, or a firewall rejects them", addr)
	case why.Code == reason.HostUnreachable:
		port := addr[strings.LastIndexByte(addr, ':')+1:]
		return problem("firewall", openPort(host, addr, "tcp", port).WithNote(newAddressNote), "TCP port %s of %s cannot be reached, though the node is ready: logs and exec of its tasks fail", port, host).With(text)
	}
	return problem("unchecked", sessionFix(host, why.Code), "the node does not answer: %s", text)
}

// diskPercent is the cluster's setting, or the default where that cannot be read.
func (c *cluster) diskPercent() int {
	percent, _ := alert.DiskPercent(c.labels()[alert.LabelDisk]) // checked when it was set
	return percent
}

func checkDisk(host string, d checkup.Disk, fullAt int) []Finding {
	f := problem("disk", freeDisk(host), "the disk of %s has %s of %s free", d.Path, printable.Bytes(d.Bytes.Free), printable.Bytes(d.Bytes.Total))
	switch {
	case d.ReadOnly:
		fix := run(`mount -o remount,rw "$(findmnt -no TARGET -T {})"`, d.Path).On(host).WithNote("Look at dmesg first: after errors the disk needs fsck.")
		f = problem("disk-read-only", fix, "the disk of %s is read-only", d.Path)
	case d.Bytes.Total > 0 && d.Bytes.Free < d.Reserve:
		f.Cause += ": a manager refuses deploys below " + printable.Bytes(d.Reserve)
	case health.DiskIsFull(int64(d.Bytes.Total-d.Bytes.Free), int64(d.Bytes.Total), fullAt):
	case d.Inodes.Below(fullPercent):
		f = problem("inodes", f.Fix, "the disk of %s has %d of %d inodes free", d.Path, d.Inodes.Free, d.Inodes.Total)
	case d.Bytes.Below(lowPercent):
		f.Severity = checkup.Advice
	default:
		return nil
	}

	if d.RollbackBytes > 0 {
		f = f.With(fmt.Sprintf("images for rollbacks take %s, which a prune keeps", printable.Bytes(d.RollbackBytes)))
	}
	return []Finding{f}
}

func (r report) checkKernel(host string) (found []Finding) {
	version := make([]int, 2)
	if _, err := fmt.Sscanf(r.Kernel, "%d.%d", &version[0], &version[1]); err == nil && slices.Compare(version, []int{5, 15}) < 0 {
		found = append(found, advice("kernel", Fix{}.WithNote("Install a newer kernel, drain the node and reboot it."), "Linux %s is older than 5.15, which Skein needs", r.Kernel))
	}
	for _, name := range r.MissingCgroups {
		fix := Fix{}.WithNote("Boot with cgroup_enable=%s and without cgroup_disable; in a container, have its host delegate the controller.", name)
		if name == checkup.MemoryController {
			fix = Fix{}.WithNote("To run tasks with a memory limit here, %s. In a container, have its host delegate the controller.", checkup.EnableMemoryController)
		}
		if dir := "/sys/fs/cgroup/" + name; r.CgroupVersion == "1" {
			fix = run("mkdir -p {} && mount -t cgroup -o {} cgroup {}", dir, name, dir).On(host).WithNote("If it was missing when the daemon started, restart that.")
		}
		found = append(found, advice("cgroups", fix, "the %s controller of cgroup v%s is missing: containers cannot get such limits", name, r.CgroupVersion))
	}
	if u := r.Memory; u.Below(fullPercent) {
		fix := run("skein service update --reserve-memory {} {}", need("SIZE"), need("SERVICE")).WithNote(`Tasks that reserve what they use go where there is room. "skein stats" on the node shows who uses it.`)
		found = append(found, problem("memory", fix, "%s of %s of memory is available", printable.Bytes(u.Free), printable.Bytes(u.Total)))
	}
	found = append(found, r.checkTables(host)...)
	if u := r.Files; u.Below(fullPercent) {
		fix := run(`prlimit --nofile={} --pid "$(systemctl show -P MainPID skein)"`, 2*u.Total).On(host).WithNote("LimitNOFILE in its unit makes that last.")
		found = append(found, problem("open-files", fix, "the daemon has %d of %d file descriptors left", u.Free, u.Total))
	}
	return found
}

// checkClocks compares with the median. The caller's own clock only breaks a tie.
func (c *cluster) checkClocks(nodes []swarm.Node) (found []Finding) {
	var lows, highs []time.Duration
	if len(nodes)%2 == 0 {
		lows, highs = append(lows, 0), append(highs, 0)
	}
	for _, n := range nodes {
		r := c.report(n.ID)
		lows, highs = append(lows, r.minAhead), append(highs, r.maxAhead)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	for _, n := range nodes {
		r, host := c.report(n.ID), hostname(n)
		for way, by := range map[string]time.Duration{"ahead of": r.minAhead - highs[len(highs)/2], "behind": lows[len(lows)/2] - r.maxAhead} {
			if by > maxSkew {
				f := problem("clock", setClock(host), "its clock is %s %s the other nodes: certificates, schedules and the order of logs depend on it", printable.Duration(by), way)
				found = append(found, about("node "+host, f)...)
			}
		}
	}
	return found
}
