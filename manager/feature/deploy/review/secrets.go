package review

import (
	"fmt"

	"skein/manager/api/project"
)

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
