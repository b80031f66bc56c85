package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/program"
)

// The ways out of a disaster, word for word as docs/operate/recovery.md has them.
const (
	forceNewCluster = "skein swarm init --force-new-cluster"
	makeRecoveryKey = "skein swarm recovery-key recovery.key"
	backUpCluster   = "skein swarm backup --recovery-key age1… /mnt/backup/cluster.backup"
	restoreCluster  = "skein swarm restore --recovery-key recovery.key /mnt/backup/cluster.backup"
	takeOver        = "skein swarm recovery take-over"
	removeDeadNode  = "docker node rm --force NODE"
	compareNetworks = "skein net check"
)

const (
	noticeTime   = 30 * time.Second // from a machine's death, with nobody leading, to the last connection that a living node sends it
	reattachTime = 60 * time.Second // from the command that makes a cluster again to all living nodes being ready, and then to all tasks
	workersPort  = 8082             // of a service that runs on workers alone
)

// disaster chooses the managers that are lost for good, with their disks, and says what makes a cluster again.
type disaster struct {
	name    string
	prepare func(context.Context, *world) (dead []*dev.Node, rescue func() error, err error)
}

var (
	quorumLost   = disaster{"quorum", loseQuorum}
	managersLost = disaster{"restore", loseManagers}
)

func quorum(ctx context.Context, args []string) (int, error) { return quorumLost.command(ctx, args) }

func restore(ctx context.Context, args []string) (int, error) { return managersLost.command(ctx, args) }

func (d disaster) command(ctx context.Context, args []string) (broken int, err error) {
	o := options{managers: 3}
	f := program.Flags("chaos "+d.name, &o.name, "chx", &o.binary)
	f.IntVar(&o.workers, "workers", 2, "number of workers")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the choice of managers")
	f.BoolVar(&o.keep, "keep", false, "leave the cluster up when a promise was broken")
	f.BoolVar(&o.verbose, "v", false, "tell of every request that failed")
	_ = f.Parse(args) // ExitOnError
	return d.run(ctx, o)
}

// run returns how many promises were broken.
func (d disaster) run(ctx context.Context, o options) (broken int, err error) {
	w, err := newWorld(ctx, o)
	if err != nil {
		return 0, err
	}
	defer func() {
		w.finish()
		broken = w.broken
	}()
	if err := os.MkdirAll(w.outside("/mnt/backup"), 0o700); err != nil {
		return 0, err
	}
	for _, s := range []*service{
		{name: "home", port: workersPort, replicas: 2, order: swarm.UpdateOrderStopFirst, workers: true},
		{name: "store", replicas: 1, order: swarm.UpdateOrderStopFirst, workers: true, volume: "store"},
	} {
		if err := w.create(ctx, w.Nodes[0], s); err != nil {
			return 0, err
		}
	}
	w.check(ctx, "start", true)
	for _, n := range w.Nodes {
		if err := w.standalone(ctx, n); err != nil {
			return 0, err
		}
	}
	if w.before, err = w.whole(ctx); err != nil {
		return 0, err
	}
	dead, rescue, err := d.prepare(ctx, w)
	if err != nil {
		return 0, err
	}
	if err := w.overcome(ctx, d.name, dead, rescue); err != nil {
		return 0, err
	}
	return 0, w.restartAfterRecovery(ctx, d.name)
}

// restartAfterRecovery reboots each manager, and then all nodes at once. Managers start from the snapshot that the recovery has left.
func (w *world) restartAfterRecovery(ctx context.Context, name string) error {
	w.Nodes = w.living() // The dead ones have been removed from the cluster.

	var rounds [][]*dev.Node
	for _, manager := range w.managers() {
		rounds = append(rounds, []*dev.Node{manager})
	}
	rounds = append(rounds, w.Nodes)

	for _, nodes := range rounds {
		for _, n := range nodes {
			w.say("  %s loses power", n.Name)
			if err := w.Kill(n); err != nil {
				return err
			}
		}
		for _, n := range nodes {
			if err := w.start(ctx, n); err != nil {
				return err
			}
		}

		if err := w.firstWriteAfterRestart(ctx); err != nil {
			w.violate("%s: no write after a restart: %v", name, err)
		}
		w.check(ctx, name+", then a restart", true)
	}
	return nil
}

// loseQuorum leaves one of the managers.
func loseQuorum(ctx context.Context, w *world) ([]*dev.Node, func() error, error) {
	managers := w.managers()
	w.rand.Shuffle(len(managers), func(i, j int) { managers[i], managers[j] = managers[j], managers[i] })
	survivor := managers[0]
	return managers[1:], func() error { return w.follow(ctx, survivor, forceNewCluster) }, nil
}

// loseManagers leaves no manager, a backup and its key. The next one is a new machine with another address.
func loseManagers(ctx context.Context, w *world) ([]*dev.Node, func() error, error) {
	dead := w.managers()
	if err := errors.Join(w.follow(ctx, dead[0], makeRecoveryKey), w.follow(ctx, dead[0], backUpCluster)); err != nil {
		return nil, nil, err
	}
	return dead, func() error {
		n, err := w.Spare(ctx, "manager")
		if err != nil {
			return err
		}
		w.say("  %s (%s) is a new machine", n.Name, n.Address)
		err = w.follow(ctx, n, restoreCluster)
		if err != nil {
			return err
		}
		return w.follow(ctx, n, takeOver)
	}, nil
}

// outside is where the run keeps what a path of the documentation names.
func (w *world) outside(path string) string { return filepath.Join(w.dir, "outside", path) }

// follow runs a command of docs/operate/recovery.md on a node, as its reader does: with the key and the node that are meant, and files kept outside of
// the cluster.
func (w *world) follow(ctx context.Context, n *dev.Node, command string, node ...string) error {
	args := strings.Fields(command)
	for i, a := range args {
		switch {
		case a == "age1…":
			b, err := os.ReadFile(w.outside("public"))
			if err != nil {
				return err
			}
			args[i] = strings.TrimSpace(string(b))
		case a == "NODE":
			args[i] = strings.Join(node, "")
		case strings.HasPrefix(a, "/mnt/"):
			args[i] = w.outside(a)
		}
	}
	if args[0] == "skein" {
		args[0] = filepath.Join(w.dir, "skein")
	}
	ctx, cancel := context.WithTimeout(ctx, w.limit(reattachTime))
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = w.outside("")
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+n.Socket, "SKEIN_HOST=unix://"+n.Socket)
	begun := time.Now()
	out, err := cmd.CombinedOutput()
	w.say("  %s: %s (%v)\n%s", n.Name, command, time.Since(begun).Round(10*time.Millisecond), strings.TrimSpace(string(out)))
	if err != nil {
		return fmt.Errorf("%s on %s: %w: %s", command, n.Name, err, out)
	}
	if command == makeRecoveryKey {
		err = os.WriteFile(w.outside("public"), out, 0o600)
	}
	return err
}

// overcome loses machines with their disks, makes a cluster again, and checks what the living nodes and their clients saw of it.
func (w *world) overcome(ctx context.Context, name string, dead []*dev.Node, rescue func() error) error {
	for _, n := range dead {
		w.away(n, true)
		for id := range w.before {
			if strings.HasPrefix(id, n.Name+"/") {
				delete(w.before, id)
			}
		}
	}
	steady := w.startLoad(workersPort)
	defer w.nothingLost(name+", tasks on living nodes", steady)
	for _, n := range dead {
		if err := errors.Join(w.Kill(n), os.RemoveAll(n.StateDir)); err != nil {
			return err
		}
		w.say("  %s and its disk are gone", n.Name)
	}
	if err := w.noticed(ctx); err != nil {
		w.violate("%s: %v", name, err)
	}
	spread := w.startLoad(8080, 8081)
	defer w.nothingLost(name+", tasks that were everywhere", spread)

	begun := time.Now()
	if err := rescue(); err != nil {
		return err
	}
	w.services["probe"].replicas = len(w.living())
	if _, err := within(ctx, w.limit(reattachTime), func() error { _, err := w.allReady(ctx); return err }); err != nil {
		w.violate("%s: the living nodes are not back after %v: %v", name, w.limit(reattachTime), err)
		return nil
	}
	w.say("  the living nodes are back after %v", time.Since(begun).Round(10*time.Millisecond))
	var pids map[string]int
	took, err := within(ctx, w.limit(reattachTime), func() (err error) { pids, err = w.whole(ctx); return err })
	if err != nil {
		w.violate("%s: not whole %v after the nodes were back: %v", name, w.limit(reattachTime), err)
		w.dump(ctx)
		return nil
	}
	w.heals[name] = append(w.heals[name], time.Since(begun))
	w.say("  whole %v later", took.Round(10*time.Millisecond))
	w.sameContainers(name, pids)
	for _, n := range dead {
		if err := w.follow(ctx, w.managers()[0], removeDeadNode, w.Name+"-"+n.Name); err != nil {
			return err
		}
	}
	if err := w.follow(ctx, w.managers()[0], compareNetworks); err != nil {
		w.violate("%s: %v", name, err)
	}
	return nil
}

// noticed waits until no living node sends a client to a dead one.
func (w *world) noticed(ctx context.Context) error {
	took, err := within(ctx, w.limit(noticeTime), func() error {
		for _, n := range w.living() {
			for range 4 * w.services["web"].replicas {
				if _, err := fresh(fmt.Sprintf("http://%s:8080/", n.Address), time.Second); err != nil {
					return fmt.Errorf("%s still sends clients to dead nodes: %w", n.Name, err)
				}
			}
		}
		return nil
	})
	if err == nil {
		w.say("  no client is sent to a dead node after %v", took.Round(10*time.Millisecond))
	}
	return err
}

// within repeats f until it succeeds or the limit is over.
func within(ctx context.Context, limit time.Duration, f func() error) (time.Duration, error) {
	begun := time.Now()
	for {
		err := f()
		if took := time.Since(begun); err == nil || took > limit || ctx.Err() != nil {
			return took, err
		}
		backoff.Sleep(ctx, pollStep)
	}
}

// nothingLost ends a load of which no request may have failed.
func (w *world) nothingLost(what string, l *load) {
	rep := l.stop()
	w.say("  %s: %d requests, %d failed, longest gap %v", what, rep.sent, rep.failed, rep.gap.Round(10*time.Millisecond))
	if rep.failed > 0 {
		w.violate("%s: %d of %d requests failed%s", what, rep.failed, rep.sent, rep.reason())
	}
}
