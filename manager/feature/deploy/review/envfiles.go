package review

import (
	"fmt"
	"path"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// newFiles is what the rules on other stacks' files have in common.
type newFiles struct {
	project.NewEnvFiles
	last       project.Source // the stack's source in force
	isNewStack bool
	owners     map[string][]string // see fileOwners
}

// newFiles returns no owners if the stack reads nothing new, or may always have read these files.
func (c *Change) newFiles() newFiles {
	newly := newFiles{NewEnvFiles: c.Client.NewEnvFiles}
	if newly.IsEmpty() {
		return newly
	}

	newly.last = appvars.SourceAt(c.Cluster, c.Stack, appvars.AfterAllRevisions)
	newly.isNewStack = newly.last.Deploy == "" && len(c.Before.Services) == 0
	if newly.isNewStack || newly.last.Inputs.Project != "" {
		newly.owners = fileOwners(c.Cluster, c.Stack, newly.NewEnvFiles)
	}
	return newly
}

// envFileRisks finds the env files that a stack newly reads, and that belong to another stack of its project. Such a deploy would give
// staging the live keys, or production the test keys. Even a plan without changes counts, since later deploys repeat its env files.
func (c *Change) envFileRisks() (risks []project.Risk) {
	newly := c.newFiles()

	// Whoever gives a new stack the very --env-file of another wants that stack's values, so its other env files are no slip.
	isCopied := func(owner string) bool {
		return newly.EnvFilesDigest != "" && newly.EnvFilesDigest == appvars.SourceAt(c.Cluster, owner, appvars.AfterAllRevisions).Inputs.EnvFilesDigest
	}

	for _, file := range newly.Files {
		isNamed := file.IsTyped || slices.ContainsFunc(newly.owners[file.Path], isCopied)
		isMeant := newly.isNewStack && isNamed || readsEnvFile(newly.last.Inputs, newly.Folder, file.Path)
		if isMeant || len(newly.owners[file.Path]) == 0 {
			continue
		}

		owner := describeOwner(newly.owners[file.Path], c.User)
		risks = append(risks, project.Risk{
			Name:  file.Path,
			Cause: fmt.Sprintf("stack %s would get the values of %s, which is the env file of %s", c.Stack, file.Path, owner),
			Fix:   fixForEnvFile(c.Stack, file, newly.EnvFilesDigest != ""),
		})
	}
	return risks
}

// composeFileRisks is envFileRisks for -f. The client lists such files only if the command names no stack.
func (c *Change) composeFileRisks() (risks []project.Risk) {
	newly := c.newFiles()
	if newly.isNewStack {
		return nil
	}

	// A stack that was deployed without -f remembers no file, but compose.yaml is not new to it.
	own := slices.Clone(newly.last.Inputs.Files)
	if len(own) == 0 {
		for _, file := range newly.last.Files {
			own = append(own, file.Name)
		}
	}

	for _, file := range newly.ComposeFiles {
		if len(newly.owners[file]) == 0 || hasFile(newly.last.Inputs.Folder, own, newly.Folder, file) {
			continue
		}

		owner := describeOwner(newly.owners[file], c.User)
		risks = append(risks, project.Risk{
			Name:  file,
			Cause: fmt.Sprintf("stack %s would get the settings of %s, which is a Compose file of %s", c.Stack, file, owner),
			Fix:   "You probably mean that stack: add its name to the command",
		})
	}
	return risks
}

// describeOwner names only a stack that the user may read.
func describeOwner(owners []string, user *api.User) string {
	if i := slices.IndexFunc(owners, user.MayRead); i >= 0 {
		return "stack " + owners[i]
	}
	return "another stack of this project"
}

// OtherStacks returns, by name, the services of all other stacks that have some and are no previews.
func OtherStacks(tx store.ReadTx, stack string) map[string]ledger.Revision {
	others := map[string]ledger.Revision{}
	for _, svc := range neighboursOf(tx, stack, "") {
		other := ledger.StackOf(svc.Spec)
		if others[other].Services == nil {
			others[other] = ledger.Revision{Services: map[string]ledger.Service{}}
		}
		others[other].Services[svc.Spec.Name] = ledger.Service{ID: svc.Id, Spec: svc.Spec}
	}
	return others
}

// fileOwners returns, by path, the other stacks of a project that have services, and read that env file or remember that Compose file.
func fileOwners(tx store.ReadTx, stack string, newly project.NewEnvFiles) map[string][]string {
	owners := map[string][]string{}
	for _, other := range ledger.SortedKeys(OtherStacks(tx, stack)) {
		inputs := appvars.SourceAt(tx, other, appvars.AfterAllRevisions).Inputs
		if inputs.Project != newly.Project {
			continue
		}
		for _, file := range newly.Files {
			if readsEnvFile(inputs, newly.Folder, file.Path) {
				owners[file.Path] = append(owners[file.Path], other)
			}
		}
		for _, file := range newly.ComposeFiles {
			if hasFile(inputs.Folder, inputs.Files, newly.Folder, file) {
				owners[file] = append(owners[file], other)
			}
		}
	}
	return owners
}

// readsEnvFile reports whether a stack reads the env file that has a name in a folder.
func readsEnvFile(inputs project.Inputs, folder project.Folder, name string) bool {
	return hasFile(inputs.Folder, inputs.ReadEnvFiles, folder, name)
}

// hasFile reports whether the files that a stack has recorded include the one that has a name in a folder. Only checkouts can tell
// prod/.env from staging/.env. Elsewhere, the path from the first Compose file is all that two deploys have in common.
func hasFile(recordedFolder project.Folder, recorded []string, folder project.Folder, name string) bool {
	areFoldersKnown := recordedFolder.InCheckout && folder.InCheckout
	return slices.ContainsFunc(recorded, func(file string) bool {
		return path.Join(recordedFolder.Path, file) == path.Join(folder.Path, name) || !areFoldersKnown && file == name
	})
}

// fixForEnvFile is told by hasOwnFile whether the stack has an --env-file.
func fixForEnvFile(stack string, file project.NewEnvFile, hasOwnFile bool) string {
	if file.IsTyped {
		return "Check both the file and the name of the stack: skein deploy --env-file FILE STACK"
	}
	if file.IsOfService && hasOwnFile {
		return fmt.Sprintf(`--env-file does not replace env_file. Write "env_file: ${ENV_FILE:-%s}" in the Compose file, `+
			"and set ENV_FILE in this stack's env file to that file's name", file.Path)
	}

	own := stack + ".env"
	fix := "Give it a file of its own with --env-file " + own
	if file.IsOfService {
		fix += fmt.Sprintf(`. Services read that only with "env_file: ${ENV_FILE:-%s}" in the Compose file, and ENV_FILE=%s in %[2]s`, file.Path, own)
	}
	return fix
}
