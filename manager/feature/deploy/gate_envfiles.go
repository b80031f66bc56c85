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
// staging the live keys, or production the test keys.
func envFileRisks(tx store.ReadTx, stack string, before revision, user *api.User, newly project.NewEnvFiles) (risks []project.Risk) {
	if _, isPreview := previewstate.Get(tx, stack); isPreview || len(newly.Files) == 0 {
		return nil
	}

	last := appvars.SourceAt(tx, stack, appvars.AfterAllRevisions)
	isNewStack := last.Deploy == "" && len(before.Services) == 0
	if !isNewStack && last.Inputs.Project == "" {
		return nil // It may always have read these files.
	}

	owners := envFileOwners(tx, stack, newly)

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

		owner := "another stack of this project"
		if i := slices.IndexFunc(owners[file.Path], user.MayRead); i >= 0 {
			owner = "stack " + owners[file.Path][i]
		}
		risks = append(risks, project.Risk{
			Name:  file.Path,
			Cause: fmt.Sprintf("stack %s would get the values of %s, which is the env file of %s", stack, file.Path, owner),
			Fix:   fixForEnvFile(stack, file, newly.EnvFilesDigest != ""),
		})
	}
	return risks
}

// envFileOwners returns, by path, the other stacks of a project that have services and read that env file.
func envFileOwners(tx store.ReadTx, stack string, newly project.NewEnvFiles) map[string][]string {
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
	}
	return owners
}

// readsEnvFile reports whether a stack reads the env file that has a name in a folder. Only checkouts can tell prod/.env from
// staging/.env. Elsewhere, the path from the first Compose file is all that two deploys have in common.
func readsEnvFile(inputs project.Inputs, folder project.Folder, name string) bool {
	areFoldersKnown := inputs.Folder.InCheckout && folder.InCheckout
	return slices.ContainsFunc(inputs.ReadEnvFiles, func(read string) bool {
		return path.Join(inputs.Folder.Path, read) == path.Join(folder.Path, name) || !areFoldersKnown && read == name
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
