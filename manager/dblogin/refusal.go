// This file words the refusal of a login that its database has not accepted. No text has the value of a variable.

package dblogin

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/knowndb"
	"skein/manager/api/project"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// Risks returns one for each change that was not accepted.
func Risks(changes []Change) (risks []project.Risk) {
	for _, c := range changes {
		if c.Outcome != Accepted {
			risks = append(risks, project.Risk{Code: project.RiskDatabaseLogin, Name: c.Successor, Cause: c.cause(), Fix: c.fix()})
		}
	}
	return risks
}

// Refuse is the gate for a command that shows no plan, such as "skein env set". It returns nil if all risks are allowed.
func Refuse(risks []project.Risk, allowed []string, command string) error {
	var plan project.Plan
	var flags []string
	for _, risk := range risks {
		if !slices.Contains(allowed, risk.Name) {
			plan.Notices = append(plan.Notices, risk.Refusal())
			flags = append(flags, "--allow "+shellquote.Word(risk.Name))
		}
	}

	if len(flags) == 0 {
		return nil
	}
	return errkind.Invalid("%v\nNothing was changed. If this is meant, run %q with %s", plan.Refusal(), command, strings.Join(slices.Compact(flags), " "))
}

func (c Change) cause() string {
	var variables []string
	for _, p := range c.parts {
		if variable := c.after.valueOf(c.login, p).variable; !slices.Contains(variables, variable) {
			variables = append(variables, variable)
		}
	}

	verdict := "the database rejects that login"
	if c.Outcome != Rejected {
		verdict = "that login cannot be tried, because " + c.Obstacle
	}
	return fmt.Sprintf("service %s would get a new %s, and %s. Its image reads logins only into an empty volume",
		c.Successor, strings.Join(variables, " and "), verdict)
}

func (c Change) fix() string {
	const changeFirst = "Change the password in the database first"

	switch command := c.passwordCommand(); {
	case c.Outcome == NotRunning:
		return "Start it with its deployed login, and then change that in the database first"
	case slices.Contains(c.parts, userPart), slices.Contains(c.parts, databasePart):
		return "Create the user or database in it first, or keep the deployed name"
	case command == "":
		return changeFirst
	default:
		return changeFirst + ", with yours in place of NEW: " + command
	}
}

// passwordCommand returns the command that changes the password in the task that runs, or "" if there is none. That task's variables have
// the former password, so the new one is a placeholder.
//
// A terminal wraps the command so that it can still be pasted, if it begins with "skein" and no word ends in a comma or a semicolon.
func (c Change) passwordCommand() string {
	service := shellquote.Word(c.Service)
	user := c.before.expansion(c.login.User)

	switch c.login.Reset {
	case knowndb.ResetByPsql:
		const statement = `"ALTER ROLE CURRENT_USER PASSWORD 'NEW'"`
		if user == "" {
			return fmt.Sprintf(`skein exec %s -- psql -U %s -c %s`, service, c.login.User.Default, statement)
		}
		return fmt.Sprintf(`skein exec %s -- sh -c 'psql -U "%s" -d postgres -c "$0"' %s`, service, user, statement)

	case knowndb.ResetByMySQL:
		client := c.before.mysqlClient()
		if c.isOfRoot() {
			const statement = `"ALTER USER IF EXISTS root IDENTIFIED BY 'NEW',root@localhost IDENTIFIED BY 'NEW'"`
			return fmt.Sprintf(`skein exec -it %s -- %s -uroot -p -e %s`, service, client, statement)
		}

		// The user changes its own password, since that of root may be random.
		password := c.before.expansion(c.login.Password)
		if user == "" || password == "" {
			return ""
		}
		statement := `"SET PASSWORD = 'NEW'"`
		if client == "mariadb" {
			statement = `"SET PASSWORD = PASSWORD('NEW')"`
		}
		return fmt.Sprintf(`skein exec %s -- sh -c '%s -u"%s" -p"%s" -e "$0"' %s`, service, client, user, password, statement)
	}
	return ""
}
