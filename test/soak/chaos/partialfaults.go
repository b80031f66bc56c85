package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/moby/moby/client"
	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/runtime/backoff"
	"skein/runtime/cgroup"
	"skein/test/soak/chaos/rules"
	"skein/test/soak/nemesis"
)

const (
	nodeDiskMiB = 512
	nodeMemory  = 512 << 20 // of a node that has a memory hog
)

// injection breaks the round's victim. Unless it fails, mend must be called, also after ctx has ended.
type injection func(ctx context.Context, r *rolloutRound) (mend func() error, err error)

// partialFault leaves a node or a task half working. The rounds of "chaos rollouts" and the table of "chaos measure" share these.
type partialFault struct {
	name      string
	about     string
	inject    injection
	needsDisk bool
	// keepsLease: the fault is no reason to drop writes, so a database on the node must not fail over.
	keepsLease bool
	// blocksDatabase: a database on the node cannot serve, and no failover is promised.
	blocksDatabase bool
}

var partialNodeFaults = []partialFault{
	{name: "disk-full", about: "the disk stays full", inject: keepDiskFull, needsDisk: true, keepsLease: true, blocksDatabase: true},
	{name: "disk-hung", about: "the disk completes no write", inject: hangDisk, needsDisk: true, blocksDatabase: true},
	{name: "disk-dead", about: "the disk answers with I/O errors", inject: killDisk, needsDisk: true},
	{name: "tunnel", about: "incoming tunnel packets are dropped", inject: blockTunnel, keepsLease: true, blocksDatabase: true},
	{name: "supervisor", about: "the supervisor is stopped", inject: stopSupervisor, keepsLease: true},
	{name: "memory", about: "a task takes all memory, again and again", inject: startMemoryHog, keepsLease: true},
}

var replicaFaults = []partialFault{
	{name: "slow", about: "a web task answers one request a second", inject: signalReplica(rules.BecomeSlow)},
	{name: "hanging", about: "a web task answers no request", inject: signalReplica(rules.BecomeHanging)},
	{name: "failing", about: "a web task answers with 500", inject: signalReplica(rules.BecomeFailing)},
}

// keepDiskFull also takes the room that the node frees, as a runaway log does.
func keepDiskFull(ctx context.Context, r *rolloutRound) (func() error, error) {
	makeRoom, err := nemesis.FillDisk(r.victim, 0)
	if err != nil {
		return nil, err
	}
	filling, stop := context.WithCancel(ctx)
	result := make(chan error)
	go func() {
		var err error
		for err == nil && filling.Err() == nil {
			backoff.Sleep(filling, time.Second)
			_, err = nemesis.FillDisk(r.victim, 0)
		}
		result <- err
	}()
	return func() error {
		stop()
		err := <-result
		return errors.Join(err, makeRoom())
	}, nil
}

func hangDisk(_ context.Context, r *rolloutRound) (func() error, error) {
	return nemesis.FreezeDisk(r.victim)
}

// killDisk is mended by a reboot, after which the disk has what was synced.
func killDisk(ctx context.Context, r *rolloutRound) (func() error, error) {
	mend := func() error {
		if err := errors.Join(r.powerOffVictim(), r.DetachDisk(r.victim), r.AttachDisk(r.victim)); err != nil {
			return err
		}
		return r.startVictim(ctx)
	}
	return mend, nemesis.FailDisk(r.victim)
}

func blockTunnel(_ context.Context, r *rolloutRound) (func() error, error) {
	return nemesis.BlockTunnel(r.Cluster, r.victim)
}

func stopSupervisor(_ context.Context, r *rolloutRound) (func() error, error) {
	pid, err := supervisorPID(r.victim)
	if err != nil {
		return nil, err
	}
	return signalUntilMended(pid, syscall.SIGSTOP, syscall.SIGCONT)
}

// signalUntilMended sends a process one signal now and another to mend it, unless the cluster has replaced it by then.
func signalUntilMended(pid int, breaking, mending syscall.Signal) (func() error, error) {
	process, err := os.FindProcess(pid)
	if err != nil {
		return nil, err
	}
	mend := func() error {
		if err := process.Signal(mending); !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		return nil
	}
	return mend, process.Signal(breaking)
}

// startMemoryHog runs a task without a limit. The node's cap stays afterwards, because the task may be slow to end.
func startMemoryHog(ctx context.Context, r *rolloutRound) (func() error, error) {
	if err := capMemory(r.Group(r.victim)); err != nil {
		return nil, fmt.Errorf("cap the memory of %s: %w", r.victim.Name, err)
	}
	_, err := r.insist(ctx, "service", "create", "--detach", "--name", "hog", "--env", "ROLE=hog", "--restart-delay", "1s",
		"--constraint", "node.hostname=="+r.hostname(r.victim), r.repo+"/app:1")
	mend := func() error {
		r.skein(ctx, "service", "ps", "--no-trunc", "hog") // The account shows what became of it.
		_, err := r.insist(ctx, "service", "rm", "hog")
		return err
	}
	return mend, err
}

func capMemory(path string) error {
	host, err := cgroup.Probe()
	if err != nil {
		return err
	}
	group, err := host.OpenPath(path)
	if err != nil {
		return err
	}
	return group.Update(&specs.LinuxResources{Memory: &specs.LinuxMemory{Limit: new(int64(nodeMemory))}})
}

// signalReplica hits the first task of the web service. The victim has to be that task's node.
func signalReplica(signal syscall.Signal) injection {
	return func(ctx context.Context, r *rolloutRound) (mend func() error, err error) {
		task := r.settled[webService].Tasks[0]
		err = r.call(ctx, r.victim, func(ctx context.Context, api *client.Client) error {
			filters := make(client.Filters).Add("label", "com.docker.swarm.task.id="+task.ID)
			list, err := api.ContainerList(ctx, client.ContainerListOptions{Filters: filters})
			if err != nil {
				return err
			}
			if len(list.Items) == 0 {
				return fmt.Errorf("task %s has no running container on %s", task.ID, r.victim.Name)
			}
			found, err := api.ContainerInspect(ctx, list.Items[0].ID, client.ContainerInspectOptions{})
			if err != nil {
				return err
			}
			mend, err = signalUntilMended(found.Container.State.Pid, signal, rules.BecomeWell)
			return err
		})
		return mend, err
	}
}

// during calls f while the round's victim has the fault.
func (fault partialFault) during(ctx context.Context, r *rolloutRound, f func()) (err error) {
	r.note("FAULT on %s: %s", r.victim.Name, fault.about)
	mend, err := fault.inject(ctx, r)
	if err != nil {
		return err
	}
	defer func() {
		r.note("FAULT ENDS on %s", r.victim.Name)
		err = mend()
	}()
	f()
	return nil
}
