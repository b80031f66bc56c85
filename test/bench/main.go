// Command bench measures and prints one table: wall times (min, median, p95) and CPU. It needs root.
//
//	go run ./test/bench -name spd
//	go run ./test/bench -name spd -only run,scale -rounds 100
//	go run ./test/bench -name spd -only scale -profile /tmp/scale   # perf record of all nodes while it runs
//	go run ./test/bench -only supervisor,oci,crowd -rounds 60 -crun /tmp/crun-new
//	go run ./test/bench c1m                                         # a million simulated containers: package test/bench/c1m, flags of its own
//	go run ./test/bench net                                         # the overlay network: package test/bench/netbench, flags of its own
//
// The steps supervisor, oci and crowd measure the runtime alone: containers like an engine makes them (all namespaces, default mounts, masks,
// devices, filter, limits) of a static program that ends at once. What is compared takes turns in one run, once warm, once after 100 ms
// of rest, which is when kernels' locks are cold. supervisor: each step of a container and of an additional process, by one client, with
// a supervisor of a few MiB and one of 1 GiB of heap. oci: the commands of skein-oci against crun and runc where they are installed, and
// against those that -crun and -runc name; on hybrid hosts all of them without the v2 side, which new crun refuses. crowd: a thousand at once.
//
// The steps task-memory, task-snapshot and commit measure the managers' store in this process: -million tasks of 1,000 services on 5,000 nodes,
// written by 500 as controllers write them and reported running with a container's id. Memory is the live heap after a collection; CPU is
// that of the whole process, which for commit holds all three managers, their logs on the disk of $TMPDIR.
//
// growth runs each of its workloads on a new cluster, at the usual size and at ten times that, in turns with the build that -old names. It ends
// with pull and oci.
//
// nodes, one-more, bystander, managers and swarm start their own clusters, also of the build that -old names, and print ratios beside their targets.
//
// The others start a development cluster of three managers, taken down at the end, and measure it through its API; CPU is that of
// everything in the nodes' cgroups: daemons, supervisors, containers.
//
// Swarm, Compose, the classic builder and containerd are Debian 13's after ". test/setup docker-peer". Each step prints their versions.
//
// build asks the first node as docker does without buildx, in turns with the classic builder of a dockerd that it starts in namespaces and on files
// of its own, where one is installed or named by -dockerd. With -old, that build takes turns too. Build steps have no network.
//
// pull takes turns with a containerd that it starts on files of its own. The time of its ctr, which does little, is in the wall time and not in the CPU.
//
// Files: growth.go with workloads.go, growdata.go, floors.go and plaintasks.go, build.go, pull.go with layers.go,
// runtime.go (supervisor, crowd), oci.go (commands), cluster.go (cluster, images, CPU and memory counters), container.go (one node),
// service.go (services) with swarm.go, managers.go, deploy.go, rollouts.go, gooddeploys.go, route.go with proxies.go, nodes.go with trial.go, alarms.go and
// machine.go, onemore.go, bystander.go, site.go and visitor.go (the routed service), compare.go (two builds, targets), peer.go (Docker),
// downtime.go, overload*.go with ownshare.go, streams*.go, routecost.go, statuscost.go, safedeploys.go, roundtrips.go with triprelay.go, slowreplica.go, snapshot.go and move.go (volumes), store.go (the managers' store), table.go.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"runtime"

	"skein/test/bench/c1m"
	"skein/test/bench/netbench"
	"skein/test/lib/overload"
)

// options of a run.
type options struct {
	name    string
	binary  string
	only    string
	rounds  int
	tasks   int
	keep    bool
	profile string
	crowd   int
	crun    string
	runc    string
	dockerd string

	containerd  string
	million     int
	old         string
	oldBench    string
	workloads   string
	cases       regexp.Regexp
	usual       bool
	passes      int
	nodes       string
	others      int
	equalShares bool
}

// step is one measurement.
type step struct {
	name    string
	what    string
	cluster clusterUse
	run     func(*bench, context.Context) error
}

// clusterUse says which cluster a step measures.
type clusterUse int

const (
	noCluster     clusterUse = iota
	sharedCluster            // the one of three managers that is started before the first such step
	ownClusters              // the step starts and removes them
)

func ociStep() step { return step{"oci", "OCI commands", noCluster, (*bench).oci} }

func pullStep() step {
	return step{"pull", "pull and unpack of 300 MB, in gzip and zstd", sharedCluster, (*bench).pulls}
}

func steps() []step {
	return []step{
		{"supervisor", "one container after the other, with small and large heap; processes in a container", noCluster, (*bench).supervisors},
		ociStep(),
		{"crowd", "containers at once", noCluster, (*bench).crowd},
		{"task-memory", "the store's memory, log and CPU per running task", noCluster, (*bench).taskMemory},
		{"task-snapshot", "a snapshot of all tasks: bytes, time, entries meanwhile; and back", noCluster, (*bench).taskSnapshot},
		{"commit", "tasks through three managers: raft over loopback TCP, fsync on", noCluster, (*bench).commits},
		{"snapshot", "the pause of a volume that gets 1,000 pages a second", noCluster, (*bench).snapshots},
		{"growth", "costs at the usual size and at ten times that", ownClusters, (*bench).growth},
		{"rollouts", "scaling, rolling updates, and from an edit to the new version, beside -old", ownClusters, (*bench).rollouts},
		{"good-deploys", "when a good deploy returns, and how long two versions run side by side, beside -old", ownClusters, (*bench).goodDeploys},
		{"deadnode", "a dead machine: until traffic has moved, and until its tasks are replaced", ownClusters, (*bench).deadNode},
		{"zero-downtime", "what users see of good and bad releases of gunicorn, beside -old", ownClusters, (*bench).zeroDowntime},
		{"deploy-times", "good deploys of gunicorn, routed and behind nginx, beside -old", ownClusters, (*bench).deployTimes},
		{"streams", "WebSockets, downloads and queue workers through scaling and deploys, beside -old and HAProxy", ownClusters, (*bench).streams},
		{"route-cost", "the CPU of a request to a route with four tasks, beside -old", ownClusters, (*bench).routeCost},
		{"status-cost", "the CPU of status and of status APP with 50 stacks, beside -old", ownClusters, (*bench).statusCost},
		{"safe-deploys", "the gate, variables, credentials, promotions, large binds, volumes and log search at two sizes, beside -old", ownClusters, (*bench).safeDeploys},
		{"round-trips", "sequential round trips of everyday commands over TCP, beside -old and docker", ownClusters, (*bench).roundTrips},
		{"build", "a Dockerfile of five instructions: cold, unchanged, one file changed, beside -old", ownClusters, (*bench).builds},
		{"nodes", "a routed service on clusters of real daemons", ownClusters, (*bench).nodes},
		{"one-more", "what one more task of a small service costs a node that does not run it", ownClusters, (*bench).oneMore},
		{"bystander", "what an update of 20 tasks costs a node that runs none of them", ownClusters, (*bench).bystander},
		{"managers", "idle cost, failover and leader election, beside -old and Docker Swarm", ownClusters, (*bench).managers},
		{"swarm", "run --rm, scale and update, beside Docker Swarm", ownClusters, (*bench).dockerSwarm},
		{"simulated", "the CPU of a task of c1m at two sizes, beside -old-bench; a million need 11 GiB", ownClusters, (*bench).simulated},
		{"memory", "idle memory and CPU of daemons and supervisors", sharedCluster, (*bench).idle},
		{"run", "run --rm IMAGE true, networks none and bridge", sharedCluster, (*bench).runs},
		{"exec", "exec in a running container", sharedCluster, (*bench).execs},
		{"density", "memory per idle container", sharedCluster, (*bench).density},
		{"scale", "service scale 1→n until all run", sharedCluster, (*bench).scale},
		{"update", "rolling update of 10 tasks, 2 at a time", sharedCluster, (*bench).update},
		{"deploy", "from an edit to the new version, beside docker compose", sharedCluster, (*bench).deploys},
		pullStep(),
		{"route", "32 requests at once, for 1 KiB: a route beside Traefik, Caddy, HAProxy and nginx", sharedCluster, (*bench).routes},
		{"slow-replica", "one slow gunicorn task of four: a route beside HAProxy with leastconn", sharedCluster, (*bench).slowReplica},
		{"overload-learned", "sites with no setting: spikes beside -old and HAProxy, then harmless traffic and releases", sharedCluster, withServers((*bench).overloadLearned, overload.Gunicorn, overload.Node)},
		{"overload-pages", "whole pages, alone and among other clients, beside HAProxy with and without priorities", sharedCluster, withServers((*bench).overloadPages, overload.Node)},
		{"overload-browser", "Chromium among visitors at three times the capacity", ownClusters, onOneNode(withServers((*bench).overloadBrowser, overload.Node))},
		{"overload-next", "Next.js with a loading.js, fixed and autoscaled", ownClusters, onOneNode(withServers((*bench).overloadNext, overload.Next))},
		{"overload-streams", "slow readers, downloads and event streams, beside -old", ownClusters, onOneNode(withServers((*bench).overloadStreams, overload.Node))},
		{"overload-page-scaling", "autoscaling with whole pages, beside -old", ownClusters, onOneNode(withServers((*bench).overloadPageScaling, overload.Node))},
		{"overload-backends", "autoscaled services that wait for php-fpm or PostgreSQL", ownClusters, onOneNode(withServers((*bench).overloadBackends, overload.Nginx, overload.FPM, overload.Gunicorn, overload.Postgres))},
		{"overload-spike", "1.5, 3 and 10 times the capacity for a minute, beside HAProxy with maxconn", sharedCluster, withServers((*bench).overloadSpike, appServers...)},
		{"overload-bursts", "0.8 of the capacity, with bursts and a deploy", sharedCluster, withServers((*bench).overloadBursts, appServers...)},
		{"overload-cold", "scale from zero and a stop-first update, with a start of 15 s", sharedCluster, withServers((*bench).overloadCold, appServers...)},
		{"overload-autoscale", "four times the capacity of one replica", sharedCluster, withServers((*bench).overloadAutoscale, overload.Gunicorn)},
		{"overload-releases", "good, hung and slow releases, beside -old", sharedCluster, withServers((*bench).overloadReleases, overload.Gunicorn)},
		{"overload-uploads", "ten slow uploads to one worker, beside nginx", sharedCluster, withServers((*bench).overloadUploads, overload.Gunicorn, overload.Nginx)},
		{"overload-photos", "20 uploads at once from each visitor over HTTP/2, on a node of 1 GB; a single one beside -old", ownClusters, (*bench).overloadPhotos},
		{"overload-bounds", "10,000 clients at once, and uploads beyond the bound", sharedCluster, withServers((*bench).overloadBounds, overload.Gunicorn)},
		{"move", "a volume of 1 and of 10 GiB moves while its task runs; a standby copy", sharedCluster, (*bench).moves},
		{"failover", "a killed node's tasks run elsewhere", sharedCluster, (*bench).failover},
	}
}

func main() {
	var err error
	switch { // what it starts itself as
	case len(os.Args) > 1 && os.Args[1] == "c1m":
		err = c1m.Main(os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "net":
		err = netbench.Main(os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "supervisor":
		err = supervise(os.Args[2:])
	case len(os.Args) == 5 && os.Args[1] == hiddenWord:
		err = hidden(context.Background(), os.Args[2], os.Args[3], os.Args[4])
	case len(os.Args) == 3 && os.Args[1] == plainWord:
		err = runPlainNode(os.Args[2])
	default:
		err = byFlags()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// byFlags reads the flags and measures.
func byFlags() error {
	var o options
	flag.StringVar(&o.name, "name", "bench", "name of the development cluster")
	flag.StringVar(&o.binary, "binary", "", "the skein executable (default: build it)")
	flag.StringVar(&o.only, "only", "", "measurements to make, separated by commas; overload stands for all overload-* (default: all)")
	flag.IntVar(&o.rounds, "rounds", 40, "rounds of short measurements")
	flag.IntVar(&o.tasks, "tasks", 100, "tasks of the scale measurement, and of growth at the usual size")
	flag.IntVar(&o.crowd, "crowd", 1000, "containers of the crowd measurement")
	flag.StringVar(&o.crun, "crun", "", "further crun executables, separated by commas")
	flag.StringVar(&o.runc, "runc", "", "further runc executables, separated by commas")
	flag.StringVar(&o.dockerd, "dockerd", peerProgram("dockerd"), "docker engine of the steps build, deploy, managers and swarm, where it is installed")
	flag.StringVar(&o.containerd, "containerd", peerProgram("containerd"), "containerd whose pull is compared with, where it is installed; its ctr is beside it")
	flag.StringVar(&o.old, "old", "", "an older skein executable that growth, rollouts, good-deploys, zero-downtime, deploy-times, streams, route-cost, overload-learned, overload-streams, overload-page-scaling, overload-releases, status-cost, safe-deploys, round-trips, nodes, one-more, bystander, managers, swarm, build and pull measure too")
	flag.IntVar(&o.million, "million", 1_000_000, "tasks of task-memory, task-snapshot, commit and simulated, a multiple of 1,000")
	flag.StringVar(&o.oldBench, "old-bench", "", "an older build of this program, whose c1m the step simulated runs too")
	flag.StringVar(&o.workloads, "workloads", "", "workloads of growth, separated by commas (default: all)")
	flag.TextVar(&o.cases, "cases", regexp.MustCompile(""), "a regular expression for the cases of streams, route-cost, overload-learned, overload-pages, overload-next, overload-streams, overload-page-scaling and overload-backends")
	flag.IntVar(&o.passes, "passes", 0, "clusters on which growth measures each workload; 0: up to five for the short ones. Also those of rollouts and good-deploys (0: two), and of deploy-times, nodes, one-more and bystander (0: one)")
	flag.IntVar(&o.others, "others", 2000, "other tasks of one-more, a multiple of 20")
	flag.BoolVar(&o.equalShares, "equal-shares", false, "give a manager the processor share of one worker, not of 16")
	flag.StringVar(&o.nodes, "nodes", "4,40", "sizes of the clusters of the nodes measurement")
	flag.BoolVar(&o.usual, "usual", false, "growth measures the usual size only, and pull leaves out the 300,000 small files")
	flag.BoolVar(&o.keep, "keep", false, "leave the cluster up")
	flag.StringVar(&o.profile, "profile", "", "record profiles with perf to this path, one file per measurement")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	return measure(ctx, o)
}

func measure(ctx context.Context, o options) (err error) {
	b, err := newBench(ctx, o)
	if err != nil {
		return err
	}
	defer func() {
		if cerr := b.close(); err == nil {
			err = cerr
		}
	}()
	for _, s := range steps() {
		isInGroup := strings.HasPrefix(s.name, "overload-") && selects(o.only, "overload")
		if !selects(o.only, s.name) && !isInGroup {
			continue
		}
		if s.cluster == sharedCluster && b.Cluster == nil {
			begun := time.Now()
			if err := b.up(ctx, 3, 0); err != nil {
				return err
			}
			fmt.Printf("cluster of %d managers is up after %v; kernel objects and %d CPUs are shared with whatever else runs here\n", len(b.Nodes), time.Since(begun).Round(time.Millisecond), runtime.NumCPU())
		}
		fmt.Printf("\n%s: %s\n", s.name, s.what)
		stop, err := b.record(s.name)
		if err != nil {
			return err
		}
		err = s.run(b, ctx)
		stop()
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// selects reports whether a list with commas has the name. An empty one has all.
func selects(list, name string) bool {
	return list == "" || slices.Contains(strings.Split(list, ","), name)
}
