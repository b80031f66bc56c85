package review

import (
	"skein/manager/api/project"
	"skein/manager/dblogin"
)

// databaseLoginRisks finds the apps that would be locked out, while the former password goes on working.
func (c *Change) databaseLoginRisks() []project.Risk { return dblogin.Risks(c.Logins) }
