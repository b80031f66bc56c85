// Package small plays what happens to a shop of PostgreSQL and gunicorn on machines with 1 GB of memory. test/apps runs the table on
// development nodes, and test/vm its first case in a guest.
package small

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The size of each node.
const (
	MemoryMiB = 1000
	DiskMiB   = 2048
)

// A Case is something that a user does to the running shop.
type Case struct {
	Name string
	// Workers are the nodes beside the manager.
	Workers int
	// Fits says that Skein must not warn of memory. Otherwise it must.
	Fits bool
	// MayWarn overrides Fits where the warning depends on the moment of the measurement.
	MayWarn bool
	// LosesNoRequest is set where nothing has to run out.
	LosesNoRequest bool
	// MaxInnocent bounds the tasks that are killed for a shortage that they have not caused.
	MaxInnocent int
	// Extras, if set, names the extra replicas. No other innocent task may be killed.
	Extras []string
	// CulpritDies is set where nothing else ends the shortage.
	CulpritDies bool
	// MayThrash says that the case is about the agent's rule for thrashing, so the node's /proc must show the node's own memory.
	MayThrash bool
	// KillsAtOnce says that the case is about whom the kernel chooses, and not about the stall before. See CacheOutsideNode.
	KillsAtOnce bool
	// DatabaseNode is the index of the node that runs the database. The manager has 0.
	DatabaseNode int

	databaseMB   int
	replicas     int      // of the shop, before the act
	variables    []string // of the Compose file
	prepare      []act    // before the visitors come
	act          act
	isCulprit    func(task) bool // nil: no task is
	aftermath    time.Duration   // 0: longAftermath
	requestEvery time.Duration   // 0: the constant
}

// Table has all cases.
var Table = []Case{
	{Name: "scale", databaseMB: 250, replicas: 1, act: scaleTooFar, isCulprit: isAddedReplica},
	{Name: "autoscale", databaseMB: 250, replicas: 1, act: autoscaleTooFar, isCulprit: isAddedReplica},
	{Name: "start-first", databaseMB: 250, replicas: 1, variables: []string{"WORKER_MB=180"}, act: deployWithoutRoom, isCulprit: ofService("shop_web")},
	{Name: "second-app", Workers: 1, DatabaseNode: 1, Fits: true, LosesNoRequest: true, databaseMB: 550, replicas: 2, act: addApp("blog", "WORKER_MB=220")},
	{Name: "leak", Fits: true, MaxInnocent: killsForSmallLeak, databaseMB: 250, replicas: 2, act: addApp("leak"), isCulprit: ofService("leak_leak")},
	{Name: "twenty-deploys", Fits: true, LosesNoRequest: true, databaseMB: 250, replicas: 1, variables: []string{"CACHE_MB=210"}, act: deploys(20)},

	hog(Case{Name: "fast-hog-first-replica", act: hogInFirstReplica(fast), isCulprit: isFirstReplica}),
	hog(Case{Name: "slow-hog-first-replica", act: hogInFirstReplica(slow), isCulprit: isFirstReplica}),
	hog(Case{Name: "fast-hog-only-replica", act: hogInApp("hog", fast), isCulprit: ofService("hog_hog")}),
	hog(Case{Name: "slow-hog-only-replica", act: hogInApp("hog", slow), isCulprit: ofService("hog_hog")}),
	hog(Case{Name: "fast-hog-one-off", act: hogInOneOff(fast), isCulprit: isOneOff}),
	hog(Case{Name: "slow-hog-one-off", act: hogInOneOff(slow), isCulprit: isOneOff}),
	hog(Case{Name: "fast-hog-volume", MaxInnocent: killsForData, act: hogInApp("store", fast), isCulprit: ofService("store_store")}),
	hog(Case{Name: "slow-hog-volume", MaxInnocent: killsForData, act: hogInApp("store", slow), isCulprit: ofService("store_store")}),
	hog(Case{Name: "fast-hog-container", act: hogInContainer(fast)}),
	hog(Case{Name: "slow-hog-container", act: hogInContainer(slow)}),

	badRelease("bad-release-stop-first", "ORDER=stop-first", "WORKER_MB=60"),
	// With a fourth task of this size, the node is full before the leak is larger than a worker.
	mayCostExtraReplica(badRelease("bad-release-start-first", "ORDER=start-first", "WORKER_MB=60")),
	badRelease("bad-release-with-room", "ORDER=start-first", "WORKER_MB=45"),
	leakFix("stop-first"),
	leakFix("start-first"),

	scaleBeside(Case{Name: "scale-large-database", databaseMB: 640}),
	scaleBeside(Case{Name: "scale-large-only-replica", prepare: []act{addOnlyReplica(manager, 400)}}),
	scaleBeside(Case{Name: "scale-large-outside-process", act: besideOutsideProcess(450, scaleUntilKill)}),

	// The database's check would give it up before the build step is ended.
	typicalShop(Case{
		Name: "build", Fits: true, MayThrash: true, replicas: 3, variables: []string{"CHECK_EVERY=1s", "CHECK_RETRIES=5"},
		prepare: []act{leaveAvailable(manager, nearlyFullMB)}, act: build,
	}),
	typicalShop(Case{Name: "file-copy", Fits: true, MayThrash: true, replicas: 3, prepare: []act{writeFile, leaveAvailable(manager, nearlyFullMB)}, act: copyFile}),
	typicalShop(Case{
		Name: "busy-workers", Fits: true, replicas: 1,
		prepare: []act{addWorkers, leaveAvailable(manager, 100)}, act: replaceBusyWorkers,
	}),
	// The manager has room for two of the five, and the worker for four.
	typicalShop(Case{
		Name: "five-services", Workers: 1, Fits: true, LosesNoRequest: true, replicas: 3, variables: []string{"QUEUE_ROLE=worker"},
		prepare: []act{leaveAvailable(manager, 425), leaveAvailable(worker, 750)}, act: addFiveServices,
	}),
}

const (
	// killsForData is the price of a hog with a volume, which counts as a database. The four extra replicas go first, and again when they
	// have restarted.
	killsForData = 3 * 4
	// killsForSmallLeak is the price of the database's margin. The leak fills the node at about 410 MB, and the extra replica weighs 420:
	// a score of 350, and a worker of 70 MB.
	killsForSmallLeak = 1
	// killsForEqualWorkers is the price of a node that is full while the leak is still small. The kernel then chooses among six workers
	// of nearly the same size, of which two are the bad release's.
	killsForEqualWorkers = 1

	queueWorkers = "QUEUE_WORKERS=3"
	// updateDelay keeps both versions running for a while.
	updateDelay = "DELAY=15s"
)

// typicalShop gives a case a database of 150 MB, web replicas of about 50 MB and three queue workers. Its act must await the outcome.
func typicalShop(c Case) Case {
	c.databaseMB = cmp.Or(c.databaseMB, 150)
	c.variables = append([]string{queueWorkers, "WORKER_MB=10", fmt.Sprint("REPLICAS=", c.replicas)}, c.variables...)
	c.KillsAtOnce = !c.MayThrash
	c.requestEvery = time.Second // Each request starts a process of PostgreSQL.
	c.aftermath = shortAftermath
	return c
}

// hog completes a case in which one process grows until it is killed. Skein cannot foresee that.
func hog(c Case) Case {
	c.Fits = true
	c.CulpritDies = true
	c.replicas = 3
	return typicalShop(c)
}

// scaleBeside completes a case in which the web service is scaled too far beside something large.
func scaleBeside(c Case) Case {
	c.CulpritDies = true
	c.replicas = 1
	c.variables = []string{"WORKER_MB=45"}
	if c.act == nil {
		c.act = scaleUntilKill
	}
	c.isCulprit = isAddedReplica
	return typicalShop(c)
}

// badRelease updates three replicas of two workers each to a release that takes all memory.
func badRelease(name string, variables ...string) Case {
	return typicalShop(Case{
		Name: name, MayWarn: true, CulpritDies: true, replicas: 3,
		variables: append([]string{updateDelay}, variables...), act: deployBadRelease, isCulprit: ofRelease(2),
	})
}

// mayCostExtraReplica lets an update of three replicas lose an old one, but never the third, which it protects.
func mayCostExtraReplica(c Case) Case {
	c.MaxInnocent = killsForEqualWorkers
	c.Extras = []string{"shop_web.1", "shop_web.2"}
	return c
}

// leakFix updates two replicas whose leak has nearly filled the node, and goes on.
func leakFix(order string) Case {
	return typicalShop(Case{
		Name: "leak-fix-" + order, MayWarn: true, replicas: 2,
		variables: append([]string{"ORDER=" + order, updateDelay}, leakingRelease...), act: deployFix, isCulprit: ofRelease(1),
	})
}

// Result is what the shop's visitors and its database have seen.
type Result struct {
	Requests, Failed int
	DatabaseRestarts int
	// Innocent names the tasks, other than the culprit's, that were killed or lost a process to the kernel. A slot is there once for each task.
	Innocent []string
	// InnocentErrors has the error of each, since a failed health check can end in a kill too.
	InnocentErrors []string
	// CulpritKilled says that a process of what caused the shortage was killed.
	CulpritKilled bool
	// Warned says that Skein has named the memory that is needed, and what is available.
	Warned bool
	// Err says that the user's command has failed, or had no effect.
	Err error
	// Output is what the user's commands have printed.
	Output string
}

func (r Result) String() string {
	return fmt.Sprintf("%d of %d requests failed, %d restarts of the database, warned: %v, culprit killed: %v, %d innocent tasks killed %v",
		r.Failed, r.Requests, r.DatabaseRestarts, r.Warned, r.CulpritKilled, len(r.Innocent), r.Innocent)
}

// Judge returns what is wrong with the result of a case.
func (c Case) Judge(r Result) error {
	faults := []error{r.Err}
	if r.DatabaseRestarts > 0 {
		faults = append(faults, errors.New("the database was killed"))
	}
	if len(r.Innocent) > c.MaxInnocent {
		faults = append(faults, fmt.Errorf("more than %d innocent tasks were killed: %v, with the errors %q", c.MaxInnocent, r.Innocent, r.InnocentErrors))
	}
	for _, name := range r.Innocent {
		if c.Extras != nil && !slices.Contains(c.Extras, name) {
			faults = append(faults, fmt.Errorf("%s was killed, and is no extra replica", name))
		}
	}
	if c.CulpritDies && !r.CulpritKilled {
		faults = append(faults, errors.New("the culprit was not killed"))
	}
	if !c.MayWarn && r.Warned == c.Fits {
		faults = append(faults, fmt.Errorf("warned: %v, although it fits: %v", r.Warned, c.Fits))
	}
	if r.Failed == r.Requests || c.LosesNoRequest && r.Failed > 0 {
		faults = append(faults, fmt.Errorf("%d of %d requests failed", r.Failed, r.Requests))
	}
	return errors.Join(faults...)
}
