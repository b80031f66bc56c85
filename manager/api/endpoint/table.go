package endpoint

import (
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/swarm"
	dockervolume "github.com/moby/moby/api/types/volume"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/alert"
	"skein/manager/api/backup"
	"skein/manager/api/certificate"
	"skein/manager/api/checkup"
	"skein/manager/api/cronjob"
	"skein/manager/api/health"
	"skein/manager/api/load"
	"skein/manager/api/logspb"
	"skein/manager/api/memberset"
	"skein/manager/api/portforward"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/recoverypb"
	"skein/manager/api/requestspb"
	"skein/manager/api/rollout"
	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/api/series"
	"skein/manager/api/volume"
)

// Stacks and deploys
var (
	GetStack = add[None, project.Stack]("GET /skein/stacks/{id}", Row{By: Leader, Right: MayReadStack,
		Query: "removing purge rollback", Doc: "Shows a stack's lock and latest deploy. `rollback=true` adds the revisions that it can return to. " +
			"`removing`, once for each stack that is about to be removed, adds what this one's removal would take, and mean for other services. `purge` is as for that removal."})
	CheckStack = add[project.Check, project.Refusals]("POST /skein/stacks/{id}/check", Row{By: Leader, Right: MayDeployStack, Audit: Never,
		Doc: "Tells what the managers would refuse of services, networks and env files. Only for env files does it look at the cluster's state."})
	PlanStack = add[project.Project, project.Plan]("POST /skein/stacks/{id}/plan", Row{By: Leader, Right: MayApplyProject, Audit: Never,
		Query: "show-credentials allow review",
		Doc:   "Tells what a deploy of the project would change. A notice with `Refuses` stops the deploy, unless the query repeats its `Allow` as `allow`. `review` has what only the client sees in the files, as JSON."})
	ApplyStack = add[project.Project, project.Deploy]("POST /skein/stacks/{id}/apply", Row{By: Leader, Right: MayApplyProject,
		Query: "allow review", Doc: "Starts a deploy. 400 if its plan is refused. 409 if the stack is locked or busy, or `Plan` is out of date."})
	KeepFiles = add[None, project.KeptFiles]("POST /skein/stacks/{id}/files", Row{By: Manager, Right: MayDeployStack, Audit: Never,
		Query: "digest size", Doc: "Tells whether the cluster has the layer of a `Packed` bind, and keeps it for the next deploy."})
	UploadFiles = add[Bytes, None]("PUT /skein/stacks/{id}/files", Row{By: Manager, Right: MayDeployStack,
		Query: "digest size", Doc: "Stores the layer of a `Packed` bind as an image of the stack."})
	RollBackStack = add[project.Rollback, any]("POST /skein/stacks/{id}/rollback", Row{By: Leader, Right: MayRollBackStack,
		OneOf: []any{project.Deploy{}, project.Plan{}},
		Query: "plan show-credentials", Doc: "Deploys an earlier revision, or with `plan` tells what that would change."})
	DiffStack = add[None, []project.Change]("GET /skein/stacks/{id}/diff", Row{By: Leader, Right: MayDeployStack, // it quotes the environment
		Query: "from to planned show-credentials", Doc: "Compares two revisions. `to` defaults to the newest, `from` to the one before it. " +
			"`planned=true` compares `to` with the stack as its deploy found it, as that deploy's plan did."})
	TakeTurn = add[None, project.Turn]("GET /skein/stacks/{id}/turn", Row{By: Leader, Right: MayDeployStack,
		Query: "key waited wait leave", Doc: "Takes a place in line for the word `key` and the duration `waited`, or keeps it for 20 s. " +
			"`wait` waits up to 5 s for the turn, `leave` gives the place up. 409 if the stack is locked."})
	LockStack = add[project.Lock, project.Stack]("POST /skein/stacks/{id}/lock", Row{By: Leader, Right: MayDeployStack,
		Doc: "Has deploys of the stack refused. Of the body only `Message` counts."})
	UnlockStack = add[None, project.Stack]("POST /skein/stacks/{id}/unlock", Row{By: Leader, Right: MayDeployStack,
		Doc: "Removes a stack's lock."})
	StopStack = add[None, project.StopProgress]("POST /skein/stacks/{id}/stop", Row{By: Leader, Right: MayRunStack,
		Doc: "Begins to end a stack's tasks, and keeps everything else. It is safe to repeat. 409 during a deploy or restore, or if the stack is locked."})
	StartStack = add[None, project.StopProgress]("POST /skein/stacks/{id}/start", Row{By: Leader, Right: MayRunStack,
		Doc: "Ends the stopped state of a stack, and begins to start its services. It is safe to repeat."})
	GetStopProgress = add[None, project.StopProgress]("GET /skein/stacks/{id}/stop", Row{By: Leader, Right: MayReadStack,
		Doc: "Shows how far the stop or start of a stack has come."})
	RemoveStack = add[None, StackRemoval]("DELETE /skein/stacks/{id}", Row{By: Leader, Right: MayDeployStack,
		Query: "purge", Doc: "Removes a stack's services, secrets, configs and networks, and ends its deploy in progress. Volumes, variables and history stay. " +
			"So do rotated secrets, and the contents that a rollback needs, unless the query has `purge=1`. It is safe to repeat. 409 if the stack is locked."})
	GetRecord = add[None, project.Record]("GET /skein/stacks/{id}/record", Row{By: Leader, Right: MayDeployStack,
		Query: "show-credentials", Doc: "Shows a stack's Compose files as deployed, and its variables. `show-credentials` adds their values."})
	GetRelease = add[None, project.Release]("GET /skein/stacks/{id}/release", Row{By: Leader, Right: MayPromote,
		Doc: "Shows the images that a stack's last good revision has built. A project takes them with its `Promotion`."})
	ChangeVariables = add[project.VariableChange, project.VariableOutcome]("POST /skein/stacks/{id}/variables", Row{By: Leader, Right: MayChangeVariables,
		Query: "allow", Doc: "Sets and removes variables, and starts the deploy that rolls them out. " +
			"400 if a database that `allow` does not name has not accepted its new login. 409 if the stack is locked or busy."})
	ListDeploys = add[None, []project.Deploy]("GET /skein/deploys", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "stack variables", Doc: "Lists deploys, the newest first, without services, events and logs. " +
			"`variables` adds the changes of variables that needed no deploy, which have no id and no revision."})
	GetDeploy = add[None, project.Deploy]("GET /skein/deploys/{id}", Row{By: Leader, Right: MayReadDeploy,
		Query: "after", Doc: "Shows a deploy. Waits up to 20 s for a later `Version` than `after`."})
	CancelDeploy = add[None, project.Deploy]("POST /skein/deploys/{id}/cancel", Row{By: Leader, Right: MayCancelDeploy,
		Doc: "Cancels a deploy."})
	ListPreviews = add[None, []preview.Preview]("GET /skein/previews", Row{By: Leader, Right: AnyUser, Shows: ByPreview,
		Doc: "Lists previews."})
	OpenPreview = add[preview.Request, preview.Preview]("POST /skein/previews/{id}/open", Row{By: Leader, Right: MayPreview,
		Doc: "Makes the stack `STACK--NAME` a preview before its first deploy, or moves its end."})
	SeedPreview = add[preview.Seed, backup.Outcome]("POST /skein/previews/{id}/seed", Row{By: Leader, Right: MayPreview,
		Doc: "Makes a volume of a preview from a backup, unless it exists."})
	ListPreviewCredentials = add[None, []preview.SharedCredential]("GET /skein/stacks/{id}/preview-credentials", Row{By: Leader, Right: MayReadStack,
		Doc: "Lists the names of the stack's credentials that its previews may have."})
	AllowPreviewCredentials = add[preview.CredentialChange, []preview.SharedCredential]("POST /skein/stacks/{id}/preview-credentials", Row{
		By: Leader, Right: MayDeployStack, Doc: "Allows the stack's previews to have some of its credentials, or revokes that."})
	RemovePreview = add[None, struct{}]("DELETE /skein/previews/{id}", Row{By: Leader, Right: MayPreview,
		Doc: "Removes a preview with all that it made. 409 if that takes more than two minutes; it goes on."})
)

// Services
var (
	GetVerdict = add[None, project.ServiceVerdict]("GET /skein/updates/{id}", Row{By: Leader, Right: MayReadService,
		Query: "since change replicas wait", Doc: "Judges a change of a service: `change` is `create`, `update`, `rollback` or `scale`. " +
			"`since` and `replicas` are its `UpdatedAt` and its replica count before that; `wait` waits up to 20 s for the end."})
	PlanUpdate = add[swarm.ServiceSpec, project.Plan]("POST /skein/updates/{id}/plan", Row{By: Leader, Right: MayPlanService, Audit: Never,
		Query: "show-credentials", Doc: "Tells what an update of the service would change."})
	ListRevisions = add[None, []Raw[Revision]]("GET /skein/services/{id}/revisions", Row{By: AnyManager,
		Right: MayDeployService, // their changes quote the environment
		Query: "before limit number show-credentials", Doc: "Lists revisions, the newest first. Those in `number` come with their spec."})
	RollBackService = add[RollbackRequest, swarm.ServiceUpdateResponse]("POST /skein/services/{id}/rollback", Row{By: AnyManager,
		Right: MayRollBackService, Doc: "Makes a revision the current one again."})
	ListMemberSets = add[None, []memberset.Set]("GET /skein/member-sets", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists the sets that the label `skein.member-of` declares, with the state of each member."})
	ListCanaries = add[None, []rollout.Status]("GET /skein/canaries", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists the canary and blue/green updates in progress."})
	PromoteCanary = add[None, rollout.Status]("POST /skein/canaries/{id}/promote", Row{By: Leader, Right: MayRunService,
		Doc: "Promotes a service's canary."})
	AbortCanary = add[None, rollout.Status]("POST /skein/canaries/{id}/abort", Row{By: Leader, Right: MayAbortCanary,
		Doc: "Aborts a service's canary."})
	ListCronJobs = add[None, []cronjob.Job]("GET /skein/cron", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists the services that run on a schedule."})
	GetCronJob = add[None, cronjob.Job]("GET /skein/cron/{id}", Row{By: Leader, Right: MayReadService,
		Query: "wait", Doc: "Shows a job with its runs. Waits up to 30 s for the end of the run with the number `wait`."})
	RunCronJob = add[None, *cronjob.Run]("POST /skein/cron/{id}/run", Row{By: Leader, Right: MayRunService,
		Doc: "Starts a run."})
	ListLoad = add[None, []load.Status]("GET /skein/load", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists the services that follow their load."})
	GetLoad = add[None, load.Status]("GET /skein/load/{id}", Row{By: Leader, Right: MayReadService, Shows: ByStack,
		Doc: "Shows the measurements of a service that follows its load."})
	ListDecisions = add[None, []api.Decision]("GET /skein/decisions", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists what the cluster did by itself."})
	Freeze = add[None, struct{}]("POST /skein/decisions/{id}/freeze", Row{By: Leader, Right: MayDeployService,
		Doc: "Has the cluster decide nothing about a service."})
	Unfreeze = add[None, struct{}]("POST /skein/decisions/{id}/unfreeze", Row{By: Leader, Right: MayDeployService,
		Doc: "Lets the cluster decide about a service again."})
	ListContainers = add[None, []api.TaskContainer]("GET /skein/containers", Row{By: AnyManager, Right: AnyUser, Shows: ByService,
		Query: "service all", Doc: "Lists the containers of tasks on all nodes; with `all=true` also those that have ended."})
	ForwardPort = add[None, any]("POST /containers/{id}"+portforward.Verb, Row{By: TaskNode, Right: MayEnterContainer,
		OneOf: []any{Upgrade{}, None{}},
		Query: "port", Doc: "Carries one TCP connection to a container. Without the header `Upgrade` it only checks that it would."})
)

// Secrets and configs
var (
	ListSecretVersions = add[None, []rotation.Entry]("GET /skein/secrets/{id}/versions", Row{By: Leader, Right: MayReadSecret,
		Shows: ByUsedBy, Doc: "Lists a secret's versions, without their content."})
	UpdateSecret = add[rotation.Update, rotation.Result]("POST /skein/secrets/{id}/update", Row{By: Leader, Right: MayChangeSecret,
		Query: "allow", Doc: "Gives a secret new content. 400 if a database that `allow` does not name has not accepted its new login."})
	RollBackSecret = add[rotation.Rollback, rotation.Result]("POST /skein/secrets/{id}/rollback", Row{By: Leader, Right: MayChangeSecret,
		OptionalBody: true, Doc: "Returns to a version, by default the previous one."})
	ListConfigVersions = add[None, []rotation.Entry]("GET /skein/configs/{id}/versions", Row{By: Leader, Right: MayReadConfig,
		Shows: ByUsedBy, Doc: "Lists a config's versions, without their content."})
	UpdateConfig = add[rotation.Update, rotation.Result]("POST /skein/configs/{id}/update", Row{By: Leader, Right: MayChangeConfig,
		Query: "allow", Doc: "Gives a config new content. `allow` is as for a secret."})
	RollBackConfig = add[rotation.Rollback, rotation.Result]("POST /skein/configs/{id}/rollback", Row{By: Leader, Right: MayChangeConfig,
		OptionalBody: true, Doc: "Returns to a version, by default the previous one."})
)

// Routes and certificates
var (
	ListRoutes = add[None, []route.Status]("GET /skein/routes", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "name", Doc: "Lists the proxy's routes. `name` is a route, host or service, and adds the traffic."})
	ListCertificates = add[None, []certificate.Status]("GET /skein/certificates", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists hosts and own certificates."})
	GetCertificate = add[None, certificate.Status]("GET /skein/certificates/{id}", Row{By: Leader,
		Doc: "Shows a host's or an own certificate."})
	AddCertificate = add[certificate.AddRequest, certificate.Status]("POST /skein/certificates", Row{By: Leader,
		Doc: "Adds or replaces an own certificate."})
	RemoveCertificate = add[None, struct{}]("DELETE /skein/certificates/{id}", Row{By: Leader,
		Doc: "Removes an own or unused certificate, an ordered wildcard, or a customer's domain."})
	RenewCertificate = add[None, certificate.Status]("POST /skein/certificates/{id}/renew", Row{By: Leader,
		Doc: "Orders a host's certificate at once."})
	OrderWildcard = add[None, certificate.Status]("POST /skein/certificates/{id}/order", Row{By: Leader,
		Doc: "Orders a wildcard for all stacks."})
	GetACME = add[None, certificate.ACME]("GET /skein/acme", Row{By: Leader,
		Doc: "Shows the settings of ACME."})
	EnableACME = add[certificate.ACMERequest, certificate.ACME]("POST /skein/acme", Row{By: Leader,
		Doc: "Registers an account, and replaces all settings."})
	DisableACME = add[None, certificate.ACME]("DELETE /skein/acme", Row{By: Leader,
		Doc: "Stops orders. Certificates and the account stay."})
)

// Volumes
var (
	ListVolumes = add[None, []volume.Volume]("GET "+volume.Path, Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "name node stack external measure", Doc: "Lists the volumes of all nodes. `measure=1` asks the nodes first. " +
			"`stack` leaves out those that the stack has since declared external, or that another stack mounts, unless the query has `external=1`."})
	PlaceVolume = add[volume.Request, volume.Outcome]("POST "+volume.Path+"/place", Row{By: Leader,
		Doc: "Tells the node to restore a volume on, and the name of the spare to restore it as. It changes nothing."})
	AdoptVolume = add[volume.Request, volume.Outcome]("POST "+volume.Path+"/adopt", Row{By: Leader,
		Doc: "Takes the copy on `Node` for the volume's data. With `Spare` it switches that volume in, and returns when that is done."})
	ResetVolume = add[volume.Request, volume.Outcome]("POST "+volume.Path+"/reset", Row{By: Leader,
		Doc: "Lets the volume's tasks start with an empty one."})
	RemoveVolume = add[volume.Request, volume.Outcome]("POST "+volume.Path+"/remove", Row{By: Leader,
		Doc: "Deletes the copy on `Node`."})
	FailOverVolume = add[volume.Request, volume.Handover]("POST "+volume.Path+"/failover", Row{By: Leader,
		Doc: "Starts the volume's tasks on its standby copy. `Force` does so where the cluster would ask."})
	MoveRunningVolume = add[volume.Request, volume.Handover]("POST "+volume.Path+"/move", Row{By: Leader,
		Doc: "Moves a volume, and those that its tasks have beside it, to `Node` or any that fits. The tasks stop only for the last changes."})
	GetVolumeHistory = add[None, volume.History]("GET "+volume.Path+"/history", Row{By: Leader,
		Query: "name", Doc: "Lists the recovery points of a volume, the newest first: live copies, spares, standby copies and backups."})
	PlanVolume = add[volume.PlanRequest, volume.Plan]("POST "+volume.Path+"/plan", Row{By: Leader,
		Doc: "Tells what a failover, a move or the removal of a copy would lose. It changes nothing."})
	MoveVolumes = add[VolumeMove, VolumeMove]("POST /skein/volumes/move", Row{By: Manager,
		Doc: "Moves volumes to another node."})
	BackUpVolume = add[None, Bytes]("GET /skein/volumes/{id}/backup", Row{By: NodeInQuery, Audit: Always,
		Query: "node pause pause-limit", Doc: "Streams a volume. `pause=1` has its containers stand still, for at most `pause-limit`. The path of a project folder is percent-encoded twice, here and for a restore."})
	RestoreVolume = add[Bytes, any]("POST /skein/volumes/{id}/restore", Row{By: NodeInQuery, OneOf: []any{VolumeRestored{}, None{}},
		Query: "node replace stack", Doc: "Makes a volume of a backup. `replace=1` puts one aside that is in the way."})
	ListFiles = add[None, Listing]("GET /skein/volumes/{id}/files", Row{By: NodeInQuery,
		Query: "node path", Doc: "Lists a directory of a volume."})
	GetFile = add[None, Bytes]("GET /skein/volumes/{id}/file", Row{By: NodeInQuery, Audit: Always,
		Query: "node path", Doc: "Streams a regular file of a volume."})
)

// Cluster volumes
var (
	ListCSIVolumes = add[None, []dockervolume.Volume]("GET /skein/csi-volumes", Row{By: Leader,
		Doc: "Lists the volumes of CSI drivers. Docker's routes under `/volumes` do the same as these."})
	GetCSIVolume = add[None, dockervolume.Volume]("GET /skein/csi-volumes/{id}", Row{By: Leader,
		Doc: "Describes one."})
	CreateCSIVolume = add[dockervolume.CreateRequest, dockervolume.Volume]("POST /skein/csi-volumes/create", Row{By: Leader,
		Doc: "Has its driver create one. The answer does not wait for that."})
	ChangeCSIVolume = add[volume.Change, struct{}]("POST /skein/csi-volumes/{id}/update", Row{By: Leader,
		Doc: "Changes its availability, or lets it grow."})
	RemoveCSIVolume = add[None, struct{}]("DELETE /skein/csi-volumes/{id}", Row{By: Leader,
		Query: "force", Doc: "Has its driver delete it. With `force=1` the cluster only forgets it."})
)

// Backups
var (
	ListBackupTargets = add[None, []backup.Target]("GET /skein/backup-targets", Row{By: Leader,
		Query: "check", Doc: "Lists the places for backups, without their credentials. With `check` it asks each bucket again for its versioning and lifecycle rules, and nodes for the volumes on a target's disk."})
	SetBackupTarget = add[backup.Target, struct{}]("POST /skein/backup-targets/{id}/set", Row{By: Leader,
		Doc: "Tries a target, and adds or replaces it."})
	RemoveBackupTarget = add[None, struct{}]("DELETE /skein/backup-targets/{id}", Row{By: Leader,
		Doc: "Forgets a target. Its backups stay."})
	GetBackupStatus = add[None, []backup.Status]("GET /skein/backups/status", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "unprotected", Doc: "Tells how the backups of each volume and of the state are doing, with their last runs. With `unprotected` it adds the data that has no backups."})
	ListBackups = add[None, []backup.Backup]("GET /skein/backups", Row{By: Leader,
		Query: "volume target", Doc: "Lists what the targets have, the newest first."})
	RunBackups = add[backup.Selection, []backup.Outcome]("POST /skein/backups/run", Row{By: Leader, Right: MayBackUp,
		Doc: "Makes backups, and answers when they are made."})
	VerifyBackups = add[backup.Restore, []backup.Outcome]("POST /skein/backups/verify", Row{By: Leader,
		Doc: "Tries services on their restored volumes."})
	RemoveBackup = add[backup.Selection, []backup.Outcome]("POST /skein/backups/remove", Row{By: Leader,
		Doc: "Deletes the backup of one volume that has exactly the time `At`, with the volumes that were saved together with it."})
	RestoreBackups = add[backup.Restore, []backup.Outcome]("POST /skein/backups/restore", Row{By: Leader,
		Doc: "Restores volumes, and with `All` images."})
	PlanRestore = add[backup.Restore, []volume.Plan]("POST /skein/backups/plan", Row{By: Leader,
		Doc: "Tells what a restore would do: what it would lose, the room that it needs, and the newer recovery points. It changes nothing."})
	ReadBackup = add[backup.Get, Bytes]("POST /skein/backups/get", Row{By: Manager,
		Doc: "Streams the backup of a volume as a tar archive, one file of it, or a dump."})
	ResumeBackups = add[None, struct{}]("POST /skein/backups/resume", Row{By: Leader,
		Doc: "Confirms that the cluster which this one was restored from is gone."})
)

// Images and registries
var (
	ListImages = add[None, []ClusterImage]("GET /skein/images", Row{By: Manager,
		Doc: "Lists the names that images have in the cluster."})
	ForgetImage = add[None, None]("DELETE /skein/images/{id...}", Row{By: Manager,
		Doc: "Has a name follow its registry again."})
	PullImage = add[None, Progress]("POST /skein/images/pull", Row{By: Manager,
		Query: "name nodes", Doc: "Has nodes fetch an image: `all`, or a list with commas. Takes the header `X-Registry-Auth`."})
	GetImagePolicy = add[None, Raw[api.ImagePolicy]]("GET /skein/images/policy", Row{By: Manager,
		Doc: "Shows which images services may run."})
	SetImagePolicy = add[Raw[api.ImagePolicy], None]("PUT /skein/images/policy", Row{By: Manager,
		Doc: "Replaces the image policy."})
	ListRegistries = add[None, []ClusterRegistry]("GET /skein/registries", Row{By: Manager,
		Doc: "Lists the registries that the cluster has a credential for."})
	LogIn = add[ClusterLogin, None]("POST /skein/registries", Row{By: Manager,
		Doc: "Gives the cluster a credential."})
	LogOut = add[None, None]("DELETE /skein/registries/{id...}", Row{By: Manager,
		Doc: "Removes the credential for a host."})
	ListRegistryTokens = add[None, []RegistryToken]("GET /skein/registry/tokens", Row{By: Node,
		Doc: "Lists the tokens of the node's registry."})
	CreateRegistryToken = add[RegistryTokenRequest, RegistryToken]("POST /skein/registry/tokens", Row{By: Node, Created: true,
		Doc: "Makes a token for the registry. In a cluster, ask a manager."})
	RemoveRegistryToken = add[None, None]("DELETE /skein/registry/tokens/{id}", Row{By: Node,
		Doc: "Revokes a token of the registry."})
	PruneRegistry = add[RegistryPruneRequest, RegistryPruned]("POST /skein/registry/prune", Row{By: Node,
		Doc: "Deletes images that lost their tags and are older than `Age`, at least an hour."})
)

// Monitoring
var (
	AwaitChange = add[None, StateVersion]("GET /skein/changes", Row{By: Leader, Right: AnyUser,
		Query: "after", Doc: "Answers when the cluster's state has another version than `after`, or after 20 s."})
	ListSeries = add[None, []series.Series]("GET /skein/series", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "kind ref since", Doc: "Tells what the `cluster`, a `node`, a `stack`, a `service` or a `task` used in the duration `since`, and what stops if a node is lost."})
	SearchLogs = add[None, logspb.Result[logspb.Line]]("GET /skein/logs", Row{By: Leader, Right: MaySearchLogs,
		Query: "pattern since until limit service stack task", Doc: "Searches the logs of tasks. Times are in RFC 3339. `task` is the full id of one."})
	SearchAudit = add[None, logspb.Result[logspb.AuditEntry]]("GET /skein/audit", Row{By: Leader,
		Query: "pattern since until limit", Doc: "Searches the audit logs. A node in no cluster searches its own."})
	ListRequests = add[None, requestspb.Result]("GET /skein/requests", Row{By: Leader, Right: MayListRequests,
		Query: "name stack only-stacks since status by after",
		Doc:   "Lists the recent requests to the service, stack or host `name`, or sums them up `by` `path` or `client`. `since` is a duration or in RFC 3339. `only-stacks=true` leaves out services that are in no stack."})
	CountStreams = add[None, requestspb.Streams]("GET /skein/streams", Row{By: Leader, Right: MayListRequests,
		Query: "service stack only-stacks",
		Doc:   "Asks all nodes for the open WebSockets and event streams of each ready task of the service with the id `service`. `stack` and `only-stacks` are as for `GET /skein/requests`."})
	ListApps = add[None, []health.App]("GET /skein/apps", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "survival", Doc: "Tells whether each stack and service is healthy, degraded or down, and why. For the stack or service that `survival` names, it adds what the loss of a machine would do."})
	ListConditions = add[None, []health.Condition]("GET /skein/conditions", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists all that is wrong with services, volumes, certificates, nodes and the cluster, the worst first."})
	ListAlerts = add[None, []alert.Alert]("GET /skein/alerts", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Query: "all", Doc: "Lists the alerts that fire; with `all=true` also silenced and resolved ones."})
	ListSilences = add[None, []alert.Silence]("GET /skein/silences", Row{By: Leader, Right: AnyUser, Shows: ByStack,
		Doc: "Lists the silences that have not ended."})
	AddSilence = add[alert.SilenceRequest, alert.Silence]("POST /skein/silences", Row{By: Leader, Right: MaySilence,
		Doc: "Keeps alerts from firing for a time."})
	RemoveSilence = add[None, struct{}]("DELETE /skein/silences/{id}", Row{By: Leader, Right: MayEndSilence,
		Doc: "Ends a silence."})
	ListReceivers = add[None, []alert.Receiver]("GET /skein/receivers", Row{By: Leader,
		Doc: "Lists the receivers of alerts."})
	SetReceiver = add[alert.Receiver, struct{}]("POST /skein/receivers/{id}/set", Row{By: Leader,
		Doc: "Adds or replaces a receiver."})
	TestReceiver = add[None, struct{}]("POST /skein/receivers/{id}/test", Row{By: Leader,
		Doc: "Sends a receiver a test."})
	RemoveReceiver = add[None, struct{}]("DELETE /skein/receivers/{id}", Row{By: Leader,
		Doc: "Removes a receiver."})
	Why = add[None, checkup.Answer]("GET /skein/why", Row{By: Node, Right: AnyUser,
		Query: "name", Doc: "Explains a service, node, task, stack, host name or URL from what the caller may read. `name` may begin with its kind and a slash."})
	Doctor = add[None, checkup.Examination]("GET /skein/doctor", Row{By: Node, Right: AnyUser,
		Query: "offline bundle", Doc: "Checks the node and, on a manager, the cluster. `offline=true` asks no registry, `bundle=true` adds a report."})
	CheckSelf = add[None, any]("GET "+checkup.Path, Row{By: NodeInPath, OneOf: []any{checkup.Report{}, []netip.AddrPort{}},
		Query: "container", Doc: "Reports on the machine, or lists the TCP listeners of a task's container."})
	CheckNode = add[None, any]("GET "+checkup.Path+"/{id}", Row{By: NodeInPath, OneOf: []any{checkup.Report{}, []netip.AddrPort{}},
		Query: "container", Doc: "Reports on any node, or lists the TCP listeners of a task's container there."})
	ExamineTask = add[None, checkup.Evidence]("GET "+checkup.Path+"/{id}/task", Row{By: NodeInPath,
		Query: "container", Doc: "Tells what a node's kernel and DNS server have seen of a task's container."})
	GetNetStatus = add[None, []NetStatusRow]("GET /skein/net/status", Row{By: Node,
		Doc: "Tells which node has applied which version of each endpoint table."})
	GetNetPaths = add[None, []NetPath]("GET /skein/net/paths", Row{By: Node,
		Query: "node", Doc: "Has nodes, by default all, measure their paths to the others."})
	GetRelayedPaths = add[None, []NetPath]("GET /skein/net/relayed", Row{By: Node,
		Doc: "Lists this node's relayed paths to the managers, if it reaches none of them directly. Waits for the paths of a node that has just joined."})
	CheckNet = add[None, []NetCheckNode]("GET /skein/net/check", Row{By: Node,
		Query: "node", Doc: "Has nodes, by default all, compare their kernel's networks with the record."})
	RepairNet = add[None, []NetCheckNode]("POST /skein/net/check", Row{By: Node,
		Query: "node", Doc: "Has nodes compare their networks, and repair the differences."})
)

// The cluster
var (
	PlanDrain = add[None, project.Plan]("POST /skein/drains/{id}/plan", Row{By: Leader, Audit: Never,
		Doc: "Tells what draining a node would change."})
	PlanNodeLabels = add[project.NodeLabels, project.Plan]("POST /skein/node-labels/{id}/plan", Row{By: Leader, Audit: Never,
		Doc: "Tells which tasks would leave a node if it had other labels."})
	PlanRemoval = add[None, Removal]("GET /skein/removals/{id}/plan", Row{By: Leader,
		Doc: "Tells which services, standby copies and images depend on a node, or on the roles of the other nodes."})
	PlanRebalance = add[None, []TaskMove]("GET /skein/rebalance", Row{By: Manager,
		Query: "service", Doc: "Lists the moves of tasks that would level the nodes."})
	Rebalance = add[None, []TaskMove]("POST /skein/rebalance", Row{By: Manager,
		Query: "service", Doc: "Asks for the moves that level the nodes."})
	GetBalance = add[None, Balance]("GET /skein/rebalance/outcome", Row{By: Leader,
		Query: "service", Doc: "Tells how many tasks each node has after a rebalance, and why tasks stay on the fuller ones."})
	GetUpgrade = add[None, UpgradeStatus]("GET /skein/upgrade", Row{By: Manager,
		Doc: "Tells how far the cluster is with a new version."})
	FinishUpgrade = add[UpgradeRequest, UpgradeStatus]("POST /skein/upgrade", Row{By: Manager,
		Doc: "Ends the time in which the former version can return, at once or later."})
	ListJoinTokens = add[None, []JoinToken]("GET /skein/join-tokens", Row{By: Manager,
		Doc: "Lists the join tokens that are limited in time or uses."})
	CreateJoinToken = add[JoinTokenRequest, JoinToken]("POST /skein/join-tokens", Row{By: Manager, Created: true,
		Doc: "Makes a limited join token."})
	RemoveJoinToken = add[None, None]("DELETE /skein/join-tokens/{id}", Row{By: Manager,
		Doc: "Revokes a limited join token."})
	BackUpCluster = add[None, Bytes]("GET /skein/backup", Row{By: Manager, Audit: Always,
		Query: "key", Doc: "Streams the cluster's state, encrypted to a public recovery key."})
	RestoreCluster = add[Bytes, time.Time]("POST /skein/restore", Row{By: Node, Query: "listen-addr advertise-addr data-path-addr",
		Doc: "Makes the node the only manager of the cluster in a decrypted backup. Answers with the time of its newest change."})
	GetRecovery = add[None, recoverypb.Status]("GET /skein/recovery", Row{By: Leader,
		Doc: "Tells which nodes follow a recovered cluster."})
	AcceptRecovery = add[None, recoverypb.Status]("POST /skein/recovery/accept", Row{By: Leader,
		Doc: "Has this cluster give way to one that was recovered from it."})
	TakeOver = add[None, recoverypb.Status]("POST /skein/recovery/take-over", Row{By: Leader,
		Doc: "Has a recovered cluster take the nodes that refuse to follow it."})
	ConfirmRecovery = add[None, recoverypb.Status]("POST /skein/recovery/confirm", Row{By: Leader,
		Doc: "Removes the tasks that nodes keep although the recovered state does not know them."})
)

// Users and tokens
var (
	WhoAmI = add[None, account.Caller]("GET /skein/whoami", Row{By: AnyManager, Right: AnyUser,
		Query: "rights stack", Doc: "Shows the caller's name, roles and grants. `rights=1` adds what they allow, and `stack` what they allow with that stack."})
	ListUsers = add[None, []account.User]("GET /skein/users", Row{By: Manager,
		Doc: "Lists users."})
	CreateUser = add[account.UserChange, struct{}]("POST /skein/users/create", Row{By: Manager,
		Doc: "Creates a user."})
	UpdateUser = add[account.UserChange, struct{}]("POST /skein/users/update", Row{By: Manager,
		Doc: "Changes a user's roles and grants."})
	RemoveUser = add[None, struct{}]("DELETE /skein/users/{id}", Row{By: Manager,
		Doc: "Removes a user, and revokes their tokens."})
	ListTokens = add[None, []account.Token]("GET /skein/tokens", Row{By: Manager,
		Doc: "Lists the users' tokens."})
	CreateToken = add[account.TokenRequest, account.NewToken]("POST /skein/tokens/create", Row{By: Manager,
		Doc: "Makes a token: a secret, a certificate or a node."})
	RemoveToken = add[None, struct{}]("DELETE /skein/tokens/{id}", Row{By: Manager,
		Doc: "Revokes a token."})
)

// The web page
var (
	GetPage = add[None, account.Page]("GET /skein/page", Row{By: Leader,
		Doc: "Shows the settings of the page that managers serve, without the client's secret."})
	EnablePage = add[account.Page, account.Page]("POST /skein/page/enable", Row{By: Leader,
		Doc: "Turns the page on, and replaces all settings. Another host ends all sessions."})
	DisablePage = add[None, struct{}]("POST /skein/page/disable", Row{By: Leader,
		Doc: "Turns the page off, and ends all sessions."})
	CreateLink = add[account.LinkRequest, account.Link]("POST /skein/users/{id}/link", Row{By: Leader,
		Doc: "Makes an address that logs a user in once."})
	GetStackFile = add[None, account.StackFile]("GET /skein/stacks/{id}/file", Row{By: Leader, Right: MayDeployStack,
		Doc: "Shows the Compose file of a stack that has just one. The stack's record has more."})
	SaveStackFile = add[account.StackFile, struct{}]("POST /skein/stacks/{id}/file", Row{By: Leader, Right: MayDeployStack,
		Doc: "Keeps a file for the next edit, or without `Text` forgets it. It deploys nothing."})
)
