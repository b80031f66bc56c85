package endpoint

// Answerer is who answers a route. Its values, like those of Right and Shows, are the words of the manual.
type Answerer string

// A handler for the Leader is bound in a feature of the manager, any other in agent/api/skeinapi or agent/api/gateway.
const (
	Node        Answerer = "the node"
	Manager     Answerer = "the node, if it is a manager"
	AnyManager  Answerer = "a manager" // a worker passes the request on, as for the Leader
	Leader      Answerer = "the leader"
	NodeInPath  Answerer = "the node, or that of `{id}`" // a manager passes the request on, as for the next two
	NodeInQuery Answerer = "the node, or that of `node`"
	TaskNode    Answerer = "the task's node"
)

// Right is what a user who is no admin needs. Each has its check in agent/api/access; the zero value has none, so only admins may ask.
type Right string

// Roles are for the stack of the object. Grants are those that deploying the object would need.
const (
	AnyUser            Right = "any"
	MayReadStack       Right = "read"
	MayDeployStack     Right = "deploy"
	MayPreview         Right = "preview"
	MayApplyProject    Right = "deploy; the project's grants"
	MayPromote         Right = "deploy, or `image-ro` for each built image"
	MayRollBackStack   Right = "deploy; the stack revision's grants"
	MayChangeVariables Right = "deploy; the grants of the stack's services"
	MayRunStack        Right = "deploy; the grants of each service"
	MayReadDeploy      Right = "read, for the deploy's stack"
	MayCancelDeploy    Right = "deploy; the grants of what the stack returns to"
	MayReadService     Right = "read, for the service's stack"
	MayDeployService   Right = "deploy, for the service's stack"
	MayRunService      Right = "deploy; the service's grants"
	MayPlanService     Right = "deploy; the grants of the service and the spec"
	MayRollBackService Right = "deploy; the grants of the service and the revision"
	MayAbortCanary     Right = "deploy; the grants of the service and what it returns to"
	MayReadSecret      Right = "read, or the secret's grant"
	MayChangeSecret    Right = "deploy, also for all services with the secret"
	MayReadConfig      Right = "read, or the config's grant"
	MayChangeConfig    Right = "deploy, also for all services with the config"
	MaySearchLogs      Right = "read, for the stacks that are searched"
	MayListRequests    Right = "deploy, for the stacks that are listed"
	MayEnterContainer  Right = "deploy; the container's grants"
	MayBackUp          Right = "deploy, for the volumes' stacks"
	MaySilence         Right = "deploy, for the object's stack"
	MayEndSilence      Right = "deploy, for the silence's stack"
)

// Shows is what of an answer a user who is no admin sees. The zero value is all of it.
type Shows string

// They go by a field of the answer's objects.
const (
	ByStack   Shows = "what is in their stacks"           // Stack
	ByService Shows = "what is of their stacks' services" // ServiceID
	ByUsedBy  Shows = "only their stacks in `UsedBy`"
	ByPreview Shows = "their previews, and those of stacks that they deploy"
)

// Audit says which requests get into the audit log, besides those that are refused.
type Audit int

// A request is audited if it changes something, or opens a backup or a file.
const (
	UnlessGet Audit = iota
	Always
	Never
)
