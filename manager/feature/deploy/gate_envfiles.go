package deploy

import (
	"fmt"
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

	owners := envFileOwners(tx, stack, newly.Project)

	// Whoever gives a new stack the very --env-file of another wants that stack's values, so its other env files are no slip.
	isCopied := func(owner string) bool {
		return newly.EnvFilesDigest != "" && newly.EnvFilesDigest == appvars.SourceAt(tx, owner, appvars.AfterAllRevisions).Inputs.EnvFilesDigest
	}

	for _, file := range newly.Files {
		isNamed := file.IsTyped || slices.ContainsFunc(owners[file.Path], isCopied)
		isMeant := isNewStack && isNamed || slices.Contains(last.Inputs.ReadEnvFiles, file.Path)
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
			Fix:   fixForEnvFile(stack, file),
		})
	}
	return risks
}

// envFileOwners returns, by path, the other stacks of a project that have services and read that env file.
func envFileOwners(tx store.ReadTx, stack, projectName string) map[string][]string {
	others := map[string]bool{}
	for _, svc := range neighboursOf(tx, stack, "") {
		others[stackOf(svc.Spec)] = true
	}

	owners := map[string][]string{}
	for _, other := range keys(others) {
		inputs := appvars.SourceAt(tx, other, appvars.AfterAllRevisions).Inputs
		if inputs.Project != projectName {
			continue
		}
		for _, path := range inputs.ReadEnvFiles {
			owners[path] = append(owners[path], other)
		}
	}
	return owners
}

func fixForEnvFile(stack string, file project.NewEnvFile) string {
	if file.IsTyped {
		return "Check the name of the stack: skein deploy --env-file FILE STACK"
	}

	own := stack + ".env"
	fix := "Give it a file of its own with --env-file " + own
	if file.IsOfService {
		fix += fmt.Sprintf(`. Services read that only with "env_file: ${ENV_FILE:-%s}" in the Compose file, and ENV_FILE=%s in %[2]s`, file.Path, own)
	}
	return fix
}
