// Package stack deploys Compose files as a stack. A Source is the files; one of two readers makes a Stack of it; Prepare checks that and builds its images.
//
// The reader "compose" is compose-go, as in docker compose. The reader "docker" is the loader of docker stack deploy. They differ in quoting,
// merging and the keys they honour, so a deployed stack keeps its reader: the same files must not replace its tasks or give them privileges.
package stack

import (
	"iter"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

// Stack is what a deploy sends. All paths are resolved and all files read. The maps have the keys of the Compose file.
type Stack struct {
	Name             string
	Services         map[string]*swarm.ServiceSpec // secrets and configs are named, without ids
	Networks         map[string]Network
	Secrets, Configs map[string]Data

	// Ignored is what the stack runs without; Refused is what keeps it from being deployed.
	Ignored, Refused []stackfile.Note
	warnings         []stackfile.Note
	missingValues    []stackfile.Note // see warnOfMissingValue
	notices          []project.PlanNotice
	risks            []project.Risk
	// localRisks are those that the client refuses itself.
	localRisks  []project.Risk
	misreadKeys []misreadKey
	droppedKeys []droppedKey
	harmless    []harmlessKey     // among Ignored
	aliasAdvice map[string]string // by the key of a service: see adviseAliases
	files       []stackfile.File
	secretFiles []string
	// dockerEnvFiles has the env_file of each service that Docker's reader has made, by its key.
	dockerEnvFiles map[string][]string

	source *project.Source // for the cluster's record, if it keeps one

	git *checkouts // the Source's
	// findCandidates finds the files that are credential files unless Git tracks them. It is set for a deploy.
	findCandidates builder.CredentialFinder
	// databaseFolders is set for a deploy: see findDatabaseFolders.
	databaseFolders map[string]string

	dependsOn map[string]map[string]string // conditions
	builds    map[string]build
	notBuilt  map[string]string // by image: services with a build that no profile enables
	settings  map[string][]labelOrigin
	notify    []string
	backup    map[string]string // see project.Project.Backup
	unpaced   []string          // services that may start first, and for which the files name neither parallelism nor delay
	unordered []string          // start-first services for which the files name no order
	pullOnce  []string          // services whose pull_policy keeps the deployed image
	pullUnset []string          // services that follow the tag of somebody else's image only because they have no pull_policy

	withUpdateConfig, withRollbackConfig []string // services for which the files have that key

	writesRestartAlways bool                          // see project.Review
	publicOnPurpose     map[string]project.PortRanges // the same

	maskingHooks []string // also those that are not enabled

	repositories map[string]string // see project.Source.Repositories
	imageChoices imageChoices

	// keptImages has, for the services of a Text whose image is built, a deployed task with that image.
	keptImages map[string]swarm.TaskSpec

	binding
}

// binding is what a stack knows of the paths that its services bind. The maps have the paths as keys.
type binding struct {
	localFiles []project.LocalFiles // see sampleBinds

	dir     string // of the project
	bound   map[string]*boundPath
	decided map[string]string // by bindsKey
	binds   []project.Bind    // for the leader

	before map[string]swarm.Service // the deployed services, by name

	unfilledBinds []string     // see project.Record
	packed        []packedPath // see UploadPacked
}

// Network is one that a service of the stack is on.
type Network struct {
	Name     string
	External bool
	client.NetworkCreateOptions
}

// Data is a secret or config. A config's spec is a secret's without Driver.
type Data struct {
	External bool
	swarm.SecretSpec

	file      string // that a secret is read from
	ifMissing string // the refusal of one that is meant to keep its content, if the cluster does not have it
}

func (s *Source) newStack(name string) *Stack {
	return &Stack{
		Name: name, files: s.located, git: &s.git,
		Services: map[string]*swarm.ServiceSpec{}, Networks: map[string]Network{}, Secrets: map[string]Data{}, Configs: map[string]Data{},
		dependsOn: map[string]map[string]string{}, builds: map[string]build{}, notBuilt: map[string]string{}, settings: map[string][]labelOrigin{},
		dockerEnvFiles: map[string][]string{},
		binding:        binding{dir: s.dir, decided: map[string]string{}},
	}
}

func (s *Stack) ignore(advice string, path ...string) {
	s.Ignored = append(s.Ignored, stackfile.At(s.files, "ignored: "+advice, path...))
}

func (s *Stack) warn(text string, path ...string) {
	s.warnings = append(s.warnings, stackfile.At(s.files, "warning: "+text, path...))
}

// warnOfMissingValue is about the folder or the shell of this very deploy.
func (s *Stack) warnOfMissingValue(text string, path ...string) {
	s.missingValues = append(s.missingValues, stackfile.At(s.files, "warning: "+text, path...))
}

func (s *Stack) refuse(why string, path ...string) {
	s.Refused = append(s.Refused, stackfile.At(s.files, why, path...))
}

// place is the beginning of a message about a key.
func (s *Stack) place(path ...string) string { return stackfile.At(s.files, "", path...).String() }

// sorted ranges over a map in the order of its keys: the same files must give the same specs.
func sorted[V any](m map[string]V) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}

// orZero returns what p points to, if anything.
func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
