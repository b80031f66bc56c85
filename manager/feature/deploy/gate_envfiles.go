package deploy

import (
	"fmt"
	"path"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/previewstate"
)

// envFileRisks finds the env files that a stack newly reads, and that belong to another stack of its project. Such a deploy would give
// staging the live keys, or production the test keys. Another stack's Compose files count too, if the command names no stack.
func envFileRisks(tx store.ReadTx, stack string, before revision, user *api.User, newly project.NewEnvFiles) (risks []project.Risk) {
	if _, isPreview := previewstate.Get(tx, stack); isPreview || newly.IsEmpty() {
		return nil
	}

	last := appvars.SourceAt(tx, stack, appvars.AfterAllRevisions)
	isNewStack := last.Deploy == "" && len(before.Services) == 0
	if !isNewStack && last.Inputs.Project == "" {
		return nil // It may always have read these files.
	}

	owners := fileOwners(tx, stack, newly)
	if !isNewStack {
		risks = composeFileRisks(stack, last, user, newly, owners)
	}

	// Whoever gives a new stack the very --env-file of another wants that stack's values, so its other env files are no slip.
	isCopied := func(owner string) bool {
		return newly.EnvFilesDigest != "" && newly.EnvFilesDigest == appvars.SourceAt(tx, owner, appvars.AfterAllRevisions).Inputs.EnvFilesDigest
	}

	for _, file := range newly.Files {
		isNamed := file.IsTyped || slices.ContainsFunc(owners[file.Path], isCopied)
		isMeant := isNewStack && isNamed || readsEnvFile(last.Inputs, newly.Folder, file.Path)
		if isMeant || len(owners[file.Path]) == 0 {
			continue
		}

		owner := describeOwner(owners[file.Path], user)
		risks = append(risks, project.Risk{
			Name:  file.Path,
			Cause: fmt.Sprintf("stack %s would get the values of %s, which is the env file of %s", stack, file.Path, owner),
			Fix:   fixForEnvFile(stack, file, newly.EnvFilesDigest != ""),
		})
	}
	return risks
}

// composeFileRisks is the part of envFileRisks for -f. last is the stack's source in force.
func composeFileRisks(stack string, last project.Source, user *api.User, newly project.NewEnvFiles, owners map[string][]string) (risks []project.Risk) {
	// A stack that was deployed without -f remembers no file, but compose.yaml is not new to it.
	own := slices.Clone(last.Inputs.Files)
	if len(own) == 0 {
		for _, file := range last.Files {
			own = append(own, file.Name)
		}
	}

	for _, file := range newly.ComposeFiles {
		if len(owners[file]) == 0 || hasFile(last.Inputs.Folder, own, newly.Folder, file) {
			continue
		}

		owner := describeOwner(owners[file], user)
		risks = append(risks, project.Risk{
			Name:  file,
			Cause: fmt.Sprintf("stack %s would get the settings of %s, which is a Compose file of %s", stack, file, owner),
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

// fileOwners returns, by path, the other stacks of a project that have services, and read that env file or remember that Compose file.
func fileOwners(tx store.ReadTx, stack string, newly project.NewEnvFiles) map[string][]string {
	others := map[string]bool{}
	for _, svc := range neighboursOf(tx, stack, "") {
		others[stackOf(svc.Spec)] = true
	}

	owners := map[string][]string{}
	for _, other := range keys(others) {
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
