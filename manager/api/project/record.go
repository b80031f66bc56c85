package project

import "time"

// Record is what the cluster keeps of an app beside its deploys. Only those who may deploy the stack get it.
type Record struct {
	Stack string
	// Source is that of the revision in force; nil if no client has sent one.
	Source *Source `json:",omitempty"`
	// Variables are those that were set for the stack and those that its last deploy took from a folder, by name.
	// A preview has those that were set for previews here, and never production's.
	Variables []Variable
	// Previews are the variables that were set for the stack's previews.
	Previews []Variable
	// Version grows with each change of the variables that were set for the stack: see Source.Basis.
	Version uint64
	// Scopes has the variables that Compose files of the stack have named since they were set.
	Scopes map[string]Scope `json:",omitempty"`
	// OthersImages has the names that a build for this stack must not move.
	OthersImages OthersImages `json:",omitzero"`
	// PastBuilds has, by the key of a service, the repositories in which the revisions of the stack's history have built or promoted it.
	PastBuilds map[string][]string `json:",omitempty"`
	// EnvFilesByProject has the env files of the deployed stacks, by the NameDigest of their project. A client keeps them out of its images.
	EnvFilesByProject map[string][]EnvFiles `json:",omitempty"`
	// UnfilledBinds has the paths of the project, such as "dist", that were deployed without files and still count as new binds.
	UnfilledBinds []string `json:",omitempty"`
	// RemovedEnv has, by service, the environment that a removed stack last had, unless it is Purged. It is set only if the request asks for credentials.
	RemovedEnv map[string][]string `json:",omitempty"`
	// AskedEnv has, by service, the environment that the deploy of Source has asked for. It has the jobs, which no rollback writes, and
	// all services if that deploy has not succeeded. It is set only if the request asks for credentials.
	AskedEnv map[string][]string `json:",omitempty"`
	// Purged: the stack was removed with its volumes, so its next deploy neither keeps nor protects the values of the last one.
	Purged bool `json:",omitempty"`
	// TakesDetails is always true. Without it, a client of 0.16.0 leaves Source.Remarks, Inputs, Commit and more out of a project.
	TakesDetails bool `json:",omitempty"`
}

// Scope limits where a variable goes. It outlasts the line of the file that it comes from, or deleting that line would hand the value to other services.
type Scope string

// A variable without a Scope is added to the services that run the app's code.
const (
	ScopeKeys       Scope = "keys"       // only to references, and to keys of its name
	ScopeReferences Scope = "references" // only to references such as ${NAME}
)

// Origins of a Variable.
const (
	OriginSet      = "env set"
	OriginPreviews = "previews" // it was set for all previews of the stack that this one copies
	OriginFolder   = "folder"   // the shell or an env file of whoever deployed
)

// Variable is one variable of an app.
type Variable struct {
	Name    string
	Value   string `json:",omitempty"` // only if the request asks for credentials
	Origin  string
	Author  string    `json:",omitempty"`
	Changed time.Time `json:",omitzero"`
	// UsedBy names the services, secrets and configs that it feeds. Pending names those that do not have this value yet.
	UsedBy, Pending []string `json:",omitempty"`
	// Services were named when it was set: see VariableChange.Services. The names lack the stack's prefix.
	Services []string `json:",omitempty"`
	// ByOtherDeployer: it was set by somebody else than the caller, who is no admin and may have fewer grants.
	ByOtherDeployer bool `json:",omitempty"`
	// IsCredential: it is a deployed credential, which no VariableChange may set to an empty value.
	IsCredential bool `json:",omitempty"`
	// IfUnset says, for each place at which the stored files still use it, what that would get without it.
	IfUnset []string `json:",omitempty"`
}

// MaxSource bounds a Source as JSON, in bytes.
const MaxSource = 1 << 20

// Source is what a project was made from. It is stored with the deploy: add fields, change none.
type Source struct {
	// Files are the Compose files that the user named, as they were written. Those that they include or extend are not among them.
	Files    []SourceFile `json:",omitempty"`
	Profiles []string     `json:",omitempty"`
	// Values has the variables that Uses refer to, unless they were unset. A Record has them only if the request asks for credentials.
	// It also has COMPOSE_PROFILES, with those of Profiles that an env file names.
	Values map[string]string `json:",omitempty"`
	Uses   []Use             `json:",omitempty"`
	// Origins says where Values came from, as far as that is known. It is nil if the client does not say.
	// It also has "--profile=NAME" for each of Profiles that the stack remembers.
	Origins map[string]ValueOrigin `json:",omitzero"`
	// Built names the services whose images the files build. ReadsDotEnv names those that have .env as an env_file.
	Built, ReadsDotEnv []string `json:",omitempty"`
	// Repositories has, for each repository that the files build in, the one that this stack uses. It is empty for a stack that has its
	// project's name.
	Repositories map[string]string `json:",omitempty"`

	// Basis is the Record.Version that the files were read with. The leader refuses a project that has missed a change.
	Basis uint64 `json:",omitempty"`
	// Kept names the Values that were taken from the Record because the folder lacks them.
	// Overridden names those for which the folder has another value than the one that was set.
	Kept, Overridden []string `json:",omitempty"`
	// Reported names those of Overridden whose ignored values an earlier deploy had too. It is not stored.
	Reported []string `json:",omitempty"`
	// Ignored has digests of the last values of the folder that were overridden, by "NAME", or "NAME SERVICE" for a key of an environment.
	// Shadowed has the values of env files that the shell has overridden. Both are hidden like Values.
	Ignored, Shadowed map[string]string `json:",omitempty"`

	// Remarks has a digest of each warning and ignored key of the files, so that the next deploy does not repeat them.
	Remarks []string `json:",omitempty"`
	// HiddenImages has, by name, the digest of a registry's image to which a deploy was allowed to prefer the cluster's.
	HiddenImages map[string]string `json:",omitempty"`

	Inputs Inputs `json:",omitzero"`
	Commit Commit `json:",omitzero"`

	// Builds has the images that the files have built, by the key of the service. The leader adds those that an earlier deploy has built.
	Builds map[string]Build `json:",omitempty"`
	// ImagesFrom is the revision of another stack that they were taken from, if any. The leader sets it.
	ImagesFrom string `json:",omitempty"`

	// Memory is set by the leader, from the Supply of this deploy and of earlier ones.
	Memory ValueMemory `json:",omitzero"`

	// The leader sets the rest: the deploy that sent the files, with its author and time.
	Deploy, Author string    `json:",omitempty"`
	Time           time.Time `json:",omitzero"`
	// Outdated: a client that sends no files has deployed since, such as docker stack deploy.
	Outdated bool `json:",omitempty"`
}

// ValueOrigin says where a deploy took a value from. A value that a later deploy keeps also keeps its origin.
type ValueOrigin string

// Values that were set in the cluster, typed into the web UI or deployed by an older client have no origin.
const (
	ValueFromFile  ValueOrigin = "file"
	ValueFromShell ValueOrigin = "shell"
	// ValueForOneDeploy is from the shell, and only hooks or one-off jobs use it. It is stored so that it can be hidden, and no deploy keeps it.
	ValueForOneDeploy ValueOrigin = "shell-once"
	// ValueFromFlag marks a profile that --profile has named, and that later deploys repeat.
	ValueFromFlag ValueOrigin = "flag"
)

// SourceFile is a Compose file, before its variables are replaced.
type SourceFile struct{ Name, Text string }

// UseKind is the kind of place that a Use describes.
type UseKind string

// Managers can give all but the last two a new value without the project's folder.
const (
	UseEnv         UseKind = "environment" // Key is the name in the environment. Those without variables are listed too.
	UseEnvFile     UseKind = "env_file"    // the same, from File. It has no Text.
	UseCommand     UseKind = "command"
	UseEntrypoint  UseKind = "entrypoint"
	UseHealthcheck UseKind = "healthcheck"
	UseSecret      UseKind = "secret"
	UseConfig      UseKind = "config"
	UseBuild       UseKind = "build" // Key is the path in the Compose file, such as services.web.build.args.API
	UseOther       UseKind = "other" // the same
)

// Use is a place in the Compose files that a variable can feed.
type Use struct {
	Kind   UseKind
	Object string `json:",omitempty"` // the full name of the service, secret or config
	Key    string `json:",omitempty"`
	File   string `json:",omitempty"`
	// Text is as in the file, such as postgres://app:${PASSWORD}@db. Only a command has several words.
	Text []string `json:",omitempty"`
	// Split: the command is one string, which is split into words after its variables are replaced.
	Split bool `json:",omitempty"`
	// Bare: the key has no value in the file, so it has none in the environment while its variable is unset.
	Bare bool `json:",omitempty"`
}

// VariableChange sets and removes variables of a stack in one step.
type VariableChange struct {
	Set   map[string]string `json:",omitempty"`
	Unset []string          `json:",omitempty"`
	// Services get the variables of Set even if the files do not give them any, beside the services that were named for them before.
	Services []string `json:",omitempty"`
	// Previews changes the variables for the stack's previews, which get them with their next deploy.
	Previews bool `json:",omitempty"`
	// Explicit: the user has named each variable, and not imported a file. An unchanged value then counts as set anew.
	Explicit bool `json:",omitempty"`
	Options
}

// VariableOutcome answers a VariableChange.
type VariableOutcome struct {
	// Deploy rolls the change out. If it is rolled back, so are the variables. It is nil if nothing that runs has to change.
	Deploy *Deploy `json:",omitempty"`
	// Warnings say where the change has no effect yet, and why.
	Warnings []string `json:",omitempty"`
}

// RouteExposed is a route of the leader for agent/api/access. It answers with the values of variables that stand in a stack's commands and labels.
const RouteExposed = "values in the specs of a stack"
