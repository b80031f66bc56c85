// This file has the groups of a service's settings: routes, updates, schedules, scaling, secrets and the protection of volumes.

package setting

import "time"

const (
	routesGroup = "skein.routes"

	// MaxReplicas bounds autoscaling, and MaxCronRetries the attempts after a failed run.
	MaxReplicas    = 10_000
	MaxCronRetries = 10
)

var routes = &Section{Title: "Routes", Page: "guides/routes.md", Group: routesGroup, ItemNoun: "route", On: Service}

// Routes.
var (
	_ = add(routes, "", list("addresses of the form HOST[:PORT][/PATH]"), Setting{
		Title: "routes",
		Help:  "The addresses whose HTTP requests go to the service. Each option holds for all routes, or as `skein.routes.N.OPTION` for route number N."})
	RouteHost = add(routes, "host", list("HOST[:PORT][/PATH]"), Setting{
		Title: "address",
		Help:  "The address of the route."})
	RoutePath = add(routes, "path", text("a path such as /api"), Setting{
		Title: "path", Default: "/",
		Help: "The route covers this path and all below it."})
	RoutePort = add(routes, "port", unsigned(1, 16, "the port of the container, from 1 to 65535"), Setting{
		Title: "container port",
		Help:  "Where the tasks listen. The default is the only port that is exposed, else 80."})
	RouteHTTPS = add(routes, "https", oneOf("auto", "always", "optional", off), Setting{
		Title: "HTTPS", Default: "auto",
		Help: "When HTTP is redirected: once there is a certificate, always, or never. With `off` no certificate is ordered."})
	RouteProtocol = add(routes, "protocol", oneOf("http", "h2c"), Setting{
		Title: "protocol", Default: "http",
		Help: "With `h2c`, tasks get all requests but WebSockets by HTTP/2."})
	RouteStripPath = add(routes, "strip-path", boolean().storingTrueAndFalse(), Setting{
		Title: "path stripping", Default: "off",
		Help: "Removes the route's path from requests."})
	RouteSticky = add(routes, "sticky", boolean().storingTrueAndFalse(), Setting{
		Title: "sticky sessions", Default: "off",
		Help: "A cookie keeps a client with one task."})
	RouteCompress = add(routes, "compress", boolean().storingTrueAndFalse(), Setting{
		Title: "compression", Default: "off",
		Help: "Sends text responses in gzip."})
	RouteLog = add(routes, "log", boolean().storingTrueAndFalse(), Setting{
		Title: "request log", Default: "off",
		Help: "Writes a line for each request to the daemon's log."})
	RouteMaxBody = add(routes, "max-body", size(0, noLimit, "a size such as 10M, or 0 for no limit"), Setting{
		Title: "largest request body", Default: "0",
		Help: "A larger body gets 413."})
	RouteTimeout = add(routes, "timeout", duration(0, noLimit), Setting{
		Title: "response timeout", Default: "60s",
		Help: "The time from the end of a request to the header of its response; 0: no limit."})
	RouteHold = add(routes, "hold", duration(0, noLimit), Setting{
		Title: "wait for a ready task", Default: "30s",
		Help: "How long a request waits for a ready task."})
	RouteMaxConcurrency = add(routes, "max-concurrency", integer(0, noLimit), Setting{
		Title: "concurrency limit",
		Help: "How many requests each node may have open at one task. A streamed page counts until it ends. Further requests wait in a queue; 0: no limit. " +
			"A service without it on any route learns a limit for page loads when it collapses."})
	RouteQueueTimeout = add(routes, "queue-timeout", duration(0, noLimit), Setting{
		Title: "wait in the queue", Default: "5s",
		Help: "With `max-concurrency`, how long a request waits for a task with room before it gets 503; 0: it gets 503 at once. Unless it is set, the site's own scripts and styles may wait three times as long."})
	RouteBufferUploads = add(routes, "buffer-uploads", boolean().storingTrueAndFalse(), Setting{
		Title: "upload buffering",
		Help:  "Whether the node reads the whole body of a request before a task gets it. Unless it is set, the node does so for most bodies of up to 100 MiB."})
	RouteResponseHeader = add(routes, "response-headers.NAME", text("one line of text"), Setting{
		Title: "response header",
		Help:  "Sets this header on the route's responses, in place of the app's. An empty value removes the header."})
	RouteRetries = add(routes, "retries", integer(0, 10), Setting{
		Title: "request retries", Default: "2",
		Help: "How many further tasks are tried for a request that is safe to repeat."})
	RouteProxies = add(routes, "trusted-proxies", list("up to 32 addresses or networks"), Setting{
		Title: "trusted proxies",
		Help:  "The proxies whose `X-Forwarded` headers are believed."})
	RouteIdentityHeaders = add(routes, "identity-headers", list("up to 16 names of headers, or off"), Setting{
		Title: "identity headers", Default: "off",
		Help: "The headers in which trusted proxies name the user."})
	RouteRedirect = add(routes, "redirect", text("[https://]HOST[:PORT][/PATH], or off"), Setting{
		Title: "redirect", Default: "off",
		Help: "Redirects the route's requests to another address."})
	RoutePassword = add(routes, "password", list("up to 32 of USER:HASH, or off"), Setting{
		Title: "password", Owner: Operator, Secret: true,
		Help: "Basic auth, with bcrypt hashes. The default is that of the route above."})
	RouteAllow = add(routes, "allow", list("up to 64 addresses or networks, or off"), Setting{
		Title: "IP allowlist", Owner: Operator,
		Help: "Other clients get 403. The default is that of the route above."})
	RouteAsk = add(routes, "ask", text("a path"), Setting{
		Title: "approval path",
		Help:  "For the host `*`: where the app agrees to a customer's domain."})
	RouteMaintenance = add(routes, "maintenance", boolean().storingTrueAndFalse(), Setting{
		Title: "maintenance mode", Default: "off", Owner: Operator,
		Help: "Answers 503 with a page, also for the routes below this one. A written `off` keeps such a route open."})
	RouteMaintenancePage = add(routes, "maintenance-page", text("HTML"), Setting{
		Title: "maintenance page",
		Help:  "The page that is shown during maintenance."})
)

var cron = &Section{Title: "Cron jobs", Page: "guides/cron.md", Group: "skein.cron", On: Service}

// Cron jobs.
var (
	CronSchedule = add(cron, "schedule", cronSchedule(), Setting{
		Title: "cron schedule",
		Help:  "When the job runs. Required."})
	CronZone = add(cron, "zone", timeZone(), Setting{
		Title: "cron time zone", Default: "UTC", Aliases: []string{"timezone"},
		Help: "The time zone of the schedule."})
	CronOverlap = add(cron, "overlap", oneOf("skip", "queue", "replace", "allow"), Setting{
		Title: "overlap of runs", Default: "skip",
		Help: "What happens when a run is due and the one before has not ended."})
	CronDeadline = add(cron, "deadline", duration(time.Second, 365*day), Setting{
		Title: "deadline of a run",
		Help:  "Stops a run after this time, retries included."})
	CronStartDeadline = add(cron, "start-deadline", duration(time.Second, 365*day), Setting{
		Title: "latest start of a run",
		Help:  "Skips a run that would start later than this."})
	CronRetries = add(cron, "retries", integer(0, MaxCronRetries), Setting{
		Title: "retries of a run",
		Help:  "Further attempts after a failure. The default is the restart policy's attempts, or 0."})
	CronHistory = add(cron, "history", integer(1, 100), Setting{
		Title: "runs kept", Default: "10",
		Help: "How many runs of each outcome are kept."})
)

var autoscale = &Section{Title: "Autoscaling", Page: "guides/scaling.md", Group: "skein.autoscale", ItemNoun: "scaling window", On: Service}

// Autoscaling.
var (
	AutoscaleMin = add(autoscale, "min", integer(0, MaxReplicas), Setting{
		Title: "fewest replicas", Default: "1",
		Help: "The fewest replicas. With 0 an idle service sleeps."})
	AutoscaleMax = add(autoscale, "max", integer(1, MaxReplicas), Setting{
		Title: "most replicas",
		Help:  "The most replicas. Required."})
	AutoscaleCPU = add(autoscale, "cpu", shareOr(cpus()), Setting{
		Title: "CPU target",
		Help:  "CPUs for each replica, or a share of its reservation, else of its limit, else of one CPU."})
	AutoscaleMemory = add(autoscale, "memory", shareOr(memory()), Setting{
		Title: "memory target",
		Help:  "Memory for each replica, or a share of its reservation, else of its limit."})
	AutoscaleRequests = add(autoscale, "requests", positive(), Setting{
		Title: "request target",
		Help:  "Requests a second for each replica."})
	AutoscaleConcurrency = add(autoscale, "concurrency", positive(), Setting{
		Title: "concurrency target",
		Help:  "Open requests for each replica, including streamed responses. WebSockets and event streams count only on routes without max-concurrency."})
	AutoscaleLatency = add(autoscale, "latency", duration(time.Millisecond, time.Hour), Setting{
		Title: "latency target",
		Help:  "The 95th percentile of the time to a response's header."})
	MetricURL = add(autoscale, "metric.url", text("a URL").except(""), Setting{
		Title: "metric URL",
		Help:  "Where to read a number to scale by, such as the length of a queue."})
	MetricField = add(autoscale, "metric.field", text("a path with dots").except(""), Setting{
		Title: "metric field",
		Help:  "Where that number is in a JSON answer."})
	MetricTarget = add(autoscale, "metric.target", positive(), Setting{
		Title: "metric target",
		Help:  "How much of the metric one replica handles."})
	AutoscaleCooldown = add(autoscale, "cooldown", duration(5*time.Second, day), Setting{
		Title: "scaling cooldown", Default: "5m",
		Help: "How long fewer replicas must have been enough."})
	AutoscaleWarmup = add(autoscale, "warmup", duration(0, time.Hour), Setting{
		Title: "scaling warm-up", Default: "10s",
		Help: "How long the load of a new task does not count."})
	AutoscaleZone = add(autoscale, "timezone", timeZone().except(""), Setting{
		Title: "scaling time zone", Default: "UTC", Aliases: []string{"zone"},
		Help: "The time zone of the scaling windows."})
	WindowCron = add(autoscale, "schedule.N.cron", cronSchedule().except(""), Setting{
		Title: "start",
		Help:  "When a window with other bounds begins."})
	WindowFor = add(autoscale, "schedule.N.for", duration(time.Minute, 31*day), Setting{
		Title: "length",
		Help:  "How long the window lasts."})
	WindowMin = add(autoscale, "schedule.N.min", integer(0, MaxReplicas), Setting{
		Title: "fewest replicas",
		Help:  "The fewest replicas during the window."})
	WindowMax = add(autoscale, "schedule.N.max", integer(1, MaxReplicas), Setting{
		Title: "most replicas",
		Help:  "The most replicas during the window."})
)

var resources = &Section{Title: "Automatic limits and reservations", Page: "guides/scaling.md", Group: "skein.resources", On: Service}

// Automatic limits and reservations.
var (
	ResourcesMode = add(resources, "mode", oneOf("recommend", "auto"), Setting{
		Title: "automatic sizing",
		Help:  "Whether sizes are only measured, or also applied. Required."})
	ResourcesMinCPU = add(resources, "cpu.min", cpus(), Setting{
		Title: "least CPU", Default: "0.05",
		Help: "The lower bound of a task's CPUs."})
	ResourcesMaxCPU = add(resources, "cpu.max", cpus(), Setting{
		Title: "most CPU",
		Help:  "The upper bound. Without it, `auto` leaves the CPUs alone."})
	ResourcesMinMemory = add(resources, "memory.min", memory(), Setting{
		Title: "least memory", Default: "32M",
		Help: "The lower bound of a task's memory."})
	ResourcesMaxMemory = add(resources, "memory.max", memory(), Setting{
		Title: "most memory",
		Help:  "The upper bound. Without it, `auto` leaves the memory alone."})
	ResourcesWindow = add(resources, "window", duration(10*time.Second, 31*day), Setting{
		Title: "sizing window", Default: "24h",
		Help: "How long a peak is remembered."})
)

var backups = &Section{Title: "Backups", Page: "reference/backups.md#settings-of-a-volume", Group: "skein.backup", ItemNoun: "volume", On: Service, Owner: Data}

// Backups.
var (
	BackupTo = add(backups, "VOLUME.to", name(letterOrDigit, 63), Setting{
		Title: "backup target", NeedsGrant: true,
		Help: "One of `skein backup target ls`. Required, unless a volume with `dump` has it from its stack."})
	BackupSchedule = add(backups, "VOLUME.schedule", cronSchedule().orOff(off), Setting{
		Title: "backup schedule", Default: "@daily", NeedsGrant: true,
		Help: "When the volume is backed up."})
	BackupZone = add(backups, "VOLUME.timezone", timeZone(), Setting{
		Title: "backup time zone", Aliases: []string{"zone"}, NeedsGrant: true,
		Help: "The time zone of both schedules. The default is UTC."})
	BackupKeep = add(backups, "VOLUME.keep", retention(), Setting{
		Title: "backup retention", Default: "30d", NeedsGrant: true,
		Help: "Which backups are kept."})
	BackupFreeze = add(backups, "VOLUME.freeze", duration(aboveZero, noLimit), Setting{
		Title: "longest pause for a backup", Default: "2s", NeedsGrant: true,
		Help: "How long the app may be paused for a snapshot."})
	BackupDump = add(backups, "VOLUME.dump", commandOrTrue(), Setting{
		Title: "dump command", NeedsGrant: true,
		Help: "Its output is saved in place of a snapshot. It runs in the service's container. `true` takes Skein's own commands."})
	BackupLoad = add(backups, "VOLUME.load", command(), Setting{
		Title: "load command", NeedsGrant: true,
		Help: "Reads a dump from standard input, to restore or verify it. It runs in a copy of the service that has started on empty volumes."})
	BackupVerify = add(backups, "VOLUME.verify", cronSchedule().orOff(off), Setting{
		Title: "verification schedule", NeedsGrant: true,
		Help: "When a backup is restored as a test."})
	BackupCheck = add(backups, "VOLUME.check", command(), Setting{
		Title: "verification command", NeedsGrant: true,
		Help: "It runs in the restored service, and must succeed."})
	BackupCheckTimeout = add(backups, "VOLUME.check-timeout", duration(aboveZero, noLimit), Setting{
		Title: "verification timeout", Default: "5m", NeedsGrant: true,
		Help: "The time that the restored service has to pass."})
	_ = add(backups, "VOLUME.enabled", oneOf(off).storingTrueAndFalse(), Setting{
		Title: "backups",
		Help:  "Ends the backups. A deploy makes it of `backup: off`."})
	_ = add(backups, "VOLUME.service", text("the name of a service"), Setting{
		Title: "service for backups", On: VolumeInFile,
		Help: "Whose container runs `dump` and is verified. The default is the first that keeps running and writes to the volume."})
)

var standbys = &Section{Title: "Standby copies", Page: "guides/standby.md", Group: "skein.standby", ItemNoun: "volume", On: Service, Owner: Data}

// Standby copies.
var (
	StandbyEvery = add(standbys, "VOLUME.every", duration(time.Second, 30*day), Setting{
		Title: "standby interval", Default: "1m",
		Help: "How often the copy is brought up to date."})
	StandbyFreeze = add(standbys, "VOLUME.freeze", duration(time.Millisecond, 30*day), Setting{
		Title: "longest pause for the standby copy", Default: "2s",
		Help: "How long the app may be paused for a snapshot."})
	StandbyFailover = add(standbys, "VOLUME.failover", duration(10*time.Second, 30*day).orOff(0), Setting{
		Title: "automatic failover", Default: "off",
		Help: "After how long without its node the volume fails over. The minimum leaves a daemon the time to restart."})
	StandbyMaxLoss = add(standbys, "VOLUME.max-loss", duration(time.Second, 30*day), Setting{
		Title: "largest loss in a failover",
		Help:  "The most that a failover may lose without asking. The default is 10 times `every`, at least 1m, plus twice `failover`."})
	_ = add(standbys, "VOLUME.enabled", oneOf(off).storingTrueAndFalse(), Setting{
		Title: "standby copy",
		Help:  "Ends the standby copy. A deploy makes it of `standby: off`."})
	_ = add(standbys, "VOLUME.service", text("the name of a service"), Setting{
		Title: "service for the standby copy", On: VolumeInFile,
		Help: "Which of the services that mount the volume gets the labels."})
)

var (
	canary    = &Section{Title: "Canary updates", Page: "guides/canary.md", Group: "skein.canary", On: Service}
	blueGreen = &Section{Title: "Blue/green updates", Page: "guides/canary.md", Group: "skein.blue-green", On: Service}
)

// Canary and blue/green updates.
var (
	Canary      = addRollout(canary, "canary")
	CanarySteps = add(canary, "steps", risingPercentages(), Setting{
		Title: "canary steps", Default: "10,50",
		Help: "The new version's share of the requests in each step."})
	CanaryInterval = add(canary, "interval", duration(aboveZero, 30*day), Setting{
		Title: "canary interval", Default: "1m",
		Help: "How long each step lasts."})

	BlueGreen     = addRollout(blueGreen, "blue/green")
	BlueGreenKeep = add(blueGreen, "keep", duration(aboveZero, 30*day), Setting{
		Title: "time that the old version stays", Default: "2m",
		Help: "How long the old tasks stay after the switch."})
)

// Rollout is the settings that canary and blue/green updates both have.
type Rollout struct {
	Enabled     Of[bool]
	Promote     Of[string]
	MaxErrors   Of[float64]
	MaxLatency  Of[time.Duration]
	MinRequests Of[uint64]
	Timeout     Of[time.Duration]
}

func addRollout(section *Section, kind string) Rollout {
	return Rollout{
		Enabled: add(section, "", boolean().storingTrueAndFalse(), Setting{
			Title: kind + " updates",
			Help:  "Turns " + kind + " updates on with their defaults. Any other key of the group turns them on too."}),
		Promote: add(section, "promote", oneOf("auto", "manual"), Setting{
			Title: kind + " promotion", Default: "auto",
			Help: "With `manual`, the update waits for `skein service promote`."}),
		MaxErrors: add(section, "max-errors", percentage(number(0, 100, "a number from 0 to 100")), Setting{
			Title: kind + " error limit", Default: "2%",
			Help: "By how many percentage points the error rate may exceed the old version's."}),
		MaxLatency: add(section, "max-latency", duration(aboveZero, 30*day), Setting{
			Title: kind + " latency limit",
			Help:  "The limit of the 95th percentile."}),
		MinRequests: add(section, "min-requests", unsigned(0, 32, "a whole number"), Setting{
			Title: kind + " minimum of requests", Default: "0",
			Help: "How many requests the new version must have had in a step."}),
		Timeout: add(section, "timeout", duration(aboveZero, 30*day), Setting{
			Title: kind + " timeout", Default: "5m",
			Help: "The longest wait for new tasks, or for `min-requests`."}),
	}
}

// Secrets and configs.
var (
	Secrets = addRotation("Secrets", "secret")
	Configs = addRotation("Configs", "config")
)

// Rotation is the settings that secrets and configs both have.
type Rotation struct {
	OnChange, Signal Of[string]
	Version          Of[uint64]
}

func addRotation(title, kind string) Rotation {
	section := &Section{Title: title, Page: "guides/secrets.md", Group: Prefix + kind + "s", ItemNoun: kind, On: Service}
	return Rotation{
		OnChange: add(section, "on-change", oneOf("restart", "signal", "file"), Setting{
			Title: "reaction to a new " + kind, Default: "restart",
			Help: "Whether a new version replaces the tasks, or the file in the running containers, with or without a signal."}),
		Signal: add(section, "signal", signal(), Setting{
			Title: "signal for a new " + kind, Default: "HUP",
			Help: "What the main process gets with `on-change: signal`."}),
		Version: add(section, "version.NAME", unsigned(1, 64, `a number that "skein `+kind+` history" lists`), Setting{
			Title: "version", Default: "1",
			Help: "The version that the tasks get. Skein sets it."}),
	}
}
