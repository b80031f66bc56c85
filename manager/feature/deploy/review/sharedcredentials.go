package review

import (
	"fmt"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// SharedCredential is a value with a credential for something outside the stack, which other stacks of the project have.
// The stack has not shared its name with them before.
type SharedCredential struct {
	variables.Named
	// Owners are those stacks, sorted.
	Owners []string
	// EnvFiles are the files of which one has supplied the value. It is empty for the shell, a secret's file and "skein env set".
	EnvFiles []string
}

// sharedCredentialRisks keeps production's live keys from staging, however they come: by a secret's file, a copied env file or direnv.
func (c *Change) sharedCredentialRisks() (risks []project.Risk) {
	if len(c.SharedCredentials) == 0 {
		return nil
	}

	var filesAtStake []string
	for _, risk := range c.envFileRisks() {
		filesAtStake = append(filesAtStake, risk.Name)
	}

	for _, shared := range c.SharedCredentials {
		// That file has its own refusal, and whoever allows it has allowed its values.
		if shared.isOnlyFrom(filesAtStake) {
			continue
		}

		risk := project.Risk{Name: shared.Name}
		owner := describeOwner(shared.Owners, c.User)
		if shared.Kind == project.KindSecretFile {
			risk.Cause = fmt.Sprintf("secret %s would have a credential of %s, for something outside the stack", shared.Name, owner)
			risk.Fix = `Give each stack a file of its own, as with "file: ${KEY_FILE}" in the Compose file, and KEY_FILE in each stack's env file`
		} else {
			risk.Cause = fmt.Sprintf("%s would give stack %s a credential of %s, for something outside the stack", shared.Name, c.Stack, owner)
			risk.Fix = fmt.Sprintf("Give it a value of its own in its env file, or with: skein env set --stack %s %s=VALUE", c.Stack, shared.Name)
		}
		risks = append(risks, risk)
	}
	return risks
}

func (s SharedCredential) isOnlyFrom(files []string) bool {
	for _, file := range s.EnvFiles {
		if !slices.Contains(files, file) {
			return false
		}
	}
	return len(s.EnvFiles) > 0
}
