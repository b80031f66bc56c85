package review

import (
	"fmt"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// ReplacedSecret is a deployed secret whose file has another content, with a verdict that needs consent.
type ReplacedSecret struct {
	Name    string
	Verdict variables.Verdict
}

// replacedSecretRisks keeps a colleague's file for development, or the placeholder of a fresh clone, out of production.
func (c *Change) replacedSecretRisks() (risks []project.Risk) {
	for _, secret := range c.ReplacedSecrets {
		risks = append(risks, project.Risk{
			Name:  secret.Name,
			Cause: fmt.Sprintf("secret %s would %s", secret.Name, secret.Verdict.Describe("its file")),
			Fix:   `Put the deployed content into that file, or declare the secret "external"`,
		})
	}
	return risks
}

// retiredSecretRisks is for a secret that was removed with its stack. The newer content went with it, so there is none to keep.
func (c *Change) retiredSecretRisks() (risks []project.Risk) {
	for _, name := range c.RetiredSecrets {
		risks = append(risks, project.Risk{
			Name:  name,
			Cause: fmt.Sprintf("secret %s would get a content back that was replaced before the secret was removed, and may have leaked", name),
			Fix:   "Give the project the newer one",
		})
	}
	return risks
}
