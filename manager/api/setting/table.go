// This file has the settings of scheduling, nodes, networks and the cluster. A row without a variable is read by its label's name.

package setting

import (
	"time"
)

// MaxPriority bounds priorities, both ways.
const MaxPriority = 1000

var deploys = &Section{Title: "Deploys", Page: "reference/deploy.md", On: Service}

// Deploys.
var (
	_ = add(deploys, "hook", oneOf("before", "after", "mask"), Setting{
		Title: "hook",
		Help:  "Runs the service once in each deploy that changes something. `mask` is like `before`, but runs only in previews."})
	CompareAnswers = add(deploys, "compare-answers", boolean(), Setting{
		Title: "comparison of answers", Default: "on",
		Help: "Fails a deploy whose new version answers requests worse than the old one."})
	_ = add(deploys, "comment", textUpTo(1024), Setting{
		Title: "comment",
		Help:  "Why the service was changed. `skein service history` shows it."})
	_ = add(deploys, "freeze", boolean(), Setting{
		Title: "freeze", Default: "off", On: Service | Cluster,
		Help: "Stops automatic changes, such as scaling and cron runs."})
)

var stackKeys = &Section{Title: "The top of a Compose file", Page: "reference/compose.md#x-skein-and-routes", On: File, ItemNoun: "path"}

// The top of a Compose file.
var (
	_ = add(stackKeys, "notify", list("a URL or a list of them"), Setting{
		Title: "webhooks",
		Help:  "The webhooks that are told about the stack's deploys."})
	_ = add(stackKeys, "binds.PATH", oneOf("files", "node"), Setting{
		Title: "kind of bind",
		Help:  "Whether a bound path is uploaded from the project, or is a path on the nodes."})
)

var placement = &Section{Title: "Placement", Page: "reference/labels.md#placement", On: Service}

// Placement.
var (
	Strategy = add(placement, "placement.strategy", oneOf("spread", "binpack"), Setting{
		Title: "placement strategy", Default: "spread",
		Help: "Spreads tasks over the nodes, or fills one node after the other."})
	Priority = add(placement, "priority", integer(-MaxPriority, MaxPriority), Setting{
		Title: "priority", Default: "0", NeedsGrant: true,
		Help: "Tasks with a higher priority are placed first. One that fits nowhere preempts the fewest, least important tasks of a lower priority."})
	_ = add(placement, "volume.group", textUpTo(255).except(""), Setting{
		Title: "volume group",
		Help:  "The stack's services with this value get one node, and so share their local volumes. A replica whose volumes are elsewhere stays there. Not for global services."})
	_ = add(placement, "volume.home", boolean(), Setting{
		Title: "staying with the data", Default: "on",
		Help: "A replica with a local volume or a writable bind runs where its data is, or waits. Written out, `on` also keeps a deploy from grouping the service. With `off` it runs anywhere, with whatever is there."})
	_ = add(placement, "volume.writers", oneOf("one", "many"), Setting{
		Title: "writers of a volume", Default: "one", NeedsGrant: true,
		Help: "With `many`, an old and a new task of a single replica may write to its volume side by side, so that `start-first` and canaries apply."})
	_ = add(placement, "volume.allow", text("the name of the service"), Setting{
		Title: "allowed scale-up",
		Help:  "Stands for `skein scale --allow` in one `service update`. It is not stored, and has no effect in a Compose file."})
	_ = add(placement, "rebalance", oneOf(on, "join", off), Setting{
		Title: "rebalancing", On: Service | Cluster,
		Help: "`off`: tasks stay when nodes are rebalanced. `on`: a single replica moves too. `join`: as `on`, and automatically when a node joins."})
	_ = add(placement, "member-of", name(`\w`, 63), Setting{
		Title: "member set",
		Help:  "The replicas of a stack's services with this value run on different nodes, and stop one at a time."})
)

var draining = &Section{Title: "Draining and replacing", Page: "reference/nodes.md#draining-and-replacing", On: Service | Cluster}

// Draining and replacing.
var (
	DrainParallelism = add(draining, "drain.parallelism", integer(0, noLimit), Setting{
		Title: "drain parallelism", On: Service | Node | Cluster,
		Help: "How many replicas of a service leave a drained node at once; 0: all. The node's label counts first. The default is the service's update parallelism, or a quarter of its replicas."})
	DrainOrder = add(draining, "drain.order", oneOf("stop-first", "start-first"), Setting{
		Title: "drain order", On: Service,
		Help: "Whether a task on a drained node ends when its successor is ready to start, or when it runs. The default is the order of updates."})
	DrainTimeout = add(draining, "drain.timeout", duration(0, noLimit), Setting{
		Title: "drain timeout", Default: "15s",
		Help: "How long a task that is to stop may keep its open connections."})
	HoldTimeout = add(draining, "hold.timeout", duration(0, 30*time.Second), Setting{
		Title: "connection hold", Default: "30s", On: Service,
		Help: "How long new connections wait while the only replica is replaced. After that they are refused. It also limits their wait for a node that is down."})
	_ = add(draining, "drain.force", boolean(), Setting{
		Title: "forced drain", Default: "off", On: Node,
		Help: "Lets a drain stop members of a set while others are missing. It ends with the drain."})
	ReplaceRate = add(draining, "replace.rate", integer(0, noLimit), Setting{
		Title: "replacement rate",
		Help:  "How many tasks of a service are replaced per second; 0: no limit. The default is 500, or a tenth of the replicas."})
)

var silentNodes = &Section{Title: "Nodes that do not answer", Page: "reference/nodes.md#nodes-that-do-not-answer", On: Cluster}

// Nodes that do not answer.
var (
	DownShare = add(silentNodes, "node.down-share", integer(0, 100), Setting{
		Title: "share of nodes marked down", Default: "33",
		Help: "The percentage of nodes that may be marked down at once; 100: no limit."})
	DownHold = add(silentNodes, "node.down-hold", duration(0, noLimit).except("0", "0s"), Setting{
		Title: "wait for silent nodes", Default: "10m",
		Help: "After this time, which must be above zero, silent nodes are marked down in any case."})
	DownGrace = add(silentNodes, "node.down-grace", duration(0, noLimit), Setting{
		Title: "wait for a node that is down", Default: "10s", On: Service | Node | Cluster,
		Help: "How long tasks stay on a node after it was marked down. Rented machines pause more often than they die."})
	OrphanAfter = add(silentNodes, "node.orphan-after", duration(0, noLimit), Setting{
		Title: "time until tasks are given up", Default: "24h", On: Node | Cluster,
		Help: "After this time the tasks of a node that is down are given up."})
	EndAfter = add(silentNodes, "node.end-after", duration(time.Second, noLimit).orOff(0), Setting{
		Title: "life of tasks without a daemon", Default: "24h", On: Service | Node | Cluster,
		Help: "This long after its daemon has gone, a node ends the tasks that run elsewhere by then. `skein.node.down-grace` is added to it."})
)

var networks = &Section{Title: "Networks", Page: "concepts/networking.md", On: Network, ItemNoun: "port"}

// Networks.
var (
	_ = add(networks, "network.grow", boolean(), Setting{
		Title: "growth of the network", Default: "on",
		Help: "A full network gets a further address range. With `--ip-range` the default is `off`."})
	_ = add(networks, "network.overlap", oneOf("allow"), Setting{
		Title: "overlap with host routes", NeedsGrant: true,
		Help: "Accepts a subnet to which nodes have other routes. The network's containers cannot reach what is behind those routes."})
	_ = add(networks, "ports.PORT", list("addresses such as 127.0.0.1,::1"), Setting{
		Title: "host addresses", On: Service,
		Help: "The only addresses on which a published port answers. PORT is `PUBLISHED:TARGET/PROTOCOL`. A deploy makes it of `ports`. " +
			"`0.0.0.0` alone says that a database's port is public on purpose."})
)

var remoteAccess = &Section{Title: "Access over TCP", Page: "operate/access.md", On: Cluster}

// APIPort is 0 while it is off.
var APIPort = add(remoteAccess, "api.port", apiPort(), Setting{
	Title: "port of the API", Default: off,
	Help: "The TCP port on which every manager serves users who have a client certificate. Managers open it in their own firewalls."})

var encryption = &Section{Title: "Encryption", Page: "operate/encryption.md", On: Cluster}

// Encryption.
var (
	Site = add(encryption, "site", name(letterOrDigit, 63), Setting{
		Title: "site", On: Node,
		Help: "The site that the node is in."})
	_ = add(encryption, "encryption", boolean(), Setting{
		Title: "encryption",
		Help:  "Whether traffic between nodes is encrypted."})
	_ = add(encryption, "encryption.plain-sites", list("names of sites, with commas"), Setting{
		Title: "sites without encryption",
		Help:  "The nodes of each of these sites talk to each other in plain text."})
)

var monitoring = &Section{Title: "Alerts and webhooks", Page: "operate/monitoring.md#send-alerts-to-a-chat", On: Cluster}

// Alerts and webhooks.
var (
	AlertsDisk = add(monitoring, "alerts.disk", percentage(integer(5, 100)).emptyAs("90"), Setting{
		Title: "disk alert", Default: "90",
		Help: "How full a node's disk may get before it raises an alert."})
	_ = add(monitoring, "outbound.allow", list("addresses or networks"), Setting{
		Title: "allowed internal addresses",
		Help:  "Internal addresses that webhooks and metric URLs may lead to."})
)

var serving = &Section{Title: "Nodes that serve routes", Page: "guides/certificates.md#choose-the-nodes-that-serve-routes", On: Cluster}

// Nodes that serve routes.
var (
	_ = add(serving, "node.routes", boolean(), Setting{
		Title: "serving of routes", Default: "on", On: Node | Cluster,
		Help: "A node that is `off` does not listen for routes, and gets no keys of certificates."})
	_ = add(serving, "routes.trusted-proxies", list("up to 64 addresses or networks"), Setting{
		Title: "trusted proxies",
		Help:  "The load balancers in front of all routes."})
)

var previews = &Section{Title: "Previews", Page: "guides/previews.md", On: Cluster}

// Previews.
var (
	_ = add(previews, "preview.domain", text("a domain in lower case"), Setting{
		Title: "domain of previews",
		Help:  "The domain under which previews get their host names."})
	_ = add(previews, "preview.allow", list("a list of STACK:KIND:NAME"), Setting{
		Title: "what previews may use",
		Help:  "What previews may use outside their own stack."})
)

var containers = &Section{Title: "Containers", Page: "reference/labels.md#options-of-docker-run-in-a-service", On: Container}

// Containers.
var (
	_ = add(containers, "run", text("options of docker run"), Setting{
		Title: "options of docker run", NeedsGrant: true,
		Help: "Options that a service has no field for, quoted as in a shell."})
	_ = add(containers, "cloud.metadata", oneOf("allow"), Setting{
		Title: "access to cloud metadata", NeedsGrant: true,
		Help: "Lets the containers call their machine's metadata service."})
)

var clusterVolumes = &Section{Title: "Cluster volumes", Page: "guides/cluster-volumes.md", On: Container, ItemNoun: "cluster volume"}

// Cluster volumes.
var (
	ClusterVolume = add(clusterVolumes, "cluster-volume.VOLUME.spec", text("a request to create a volume, in JSON"), Setting{
		Title: "definition", On: Service, NeedsGrant: true,
		Help: "Creates a cluster volume that the service mounts. A deploy makes it of `x-cluster-spec`."})
	_ = add(clusterVolumes, "csi.driver", name(letterOrDigit, 128).except("local"), Setting{
		Title: "CSI driver", NeedsGrant: true,
		Help: "Makes the service a CSI driver with this name."})
	DriverRole = add(clusterVolumes, "csi.role", oneOf("node", "controller", "both"), Setting{
		Title: "CSI role", Default: "both", NeedsGrant: true,
		Help: "Which part of the driver the service is."})
	DriverSocket = add(clusterVolumes, "csi.socket", text("an absolute path in a directory of its own"), Setting{
		Title: "CSI socket", Default: "/csi/csi.sock", NeedsGrant: true,
		Help: "Where the driver listens in its container."})
	DriverFence = add(clusterVolumes, "csi.fence", oneOf("detach", "lease"), Setting{
		Title: "CSI fencing", NeedsGrant: true,
		Help: "How a volume is taken from a node that does not answer."})
)

var volumeMarks = &Section{Title: "Labels that Skein gives to volumes", Page: "guides/volumes.md", On: Volume}

// Labels that Skein gives to volumes.
var (
	_ = add(volumeMarks, "volume.stack", text("the name of a stack"), Setting{
		Title: "stack", Owner: Data,
		Help: "The stack whose deployers may use the volume."})
	_ = add(volumeMarks, "volume.unnamed", text("any text"), Setting{
		Title: "anonymous volume", Owner: Data, NeedsGrant: true,
		Help: "Marks an anonymous volume that a replica keeps from task to task."})
)
