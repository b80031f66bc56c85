// This file writes the commands that give a restored database its own passwords again. They read each value inside the container.

package dblogin

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/knowndb"
	"skein/runtime/shellquote"
)

// expansion returns what a shell in the container expands to the value of a setting, or "" if the service does not have it.
func (s databaseService) expansion(setting knowndb.Setting) string {
	variable := s.lookUp(setting).variable
	switch {
	case variable == "":
		return ""
	case strings.HasSuffix(variable, fileSuffix):
		return `$(cat "$` + variable + `")`
	}
	return "$" + variable
}

// execCommand runs a script that has no single quote in the service's container. Flags end with a space.
func (s databaseService) execCommand(flags, script string) string {
	return fmt.Sprintf("skein exec %s%s -- sh -c '%s'", flags, shellquote.Word(s.name), script)
}

// resetStep returns the step that gives the restored database the target's passwords, if a command can do that.
func resetStep(login knowndb.Login, source, target databaseService) (_ backup.Step, found bool) {
	switch login.Reset {
	case knowndb.ResetByPsql:
		return resetPostgres(login, source, target)
	case knowndb.ResetByMySQL:
		return resetMySQL(login, source, target)
	}
	return backup.Step{}, false
}

// resetPostgres needs no password of the source, since the official image trusts its local socket.
func resetPostgres(login knowndb.Login, source, target databaseService) (backup.Step, bool) {
	password := target.expansion(login.Password)
	if password == "" {
		return backup.Step{}, false
	}

	// If the users differ, an earlier step adds or removes the variable.
	user := target.expansion(login.User)
	if user == "" || source.expansion(login.User) == "" {
		user = "${POSTGRES_USER:-postgres}"
	}

	// psql quotes its variables only in what it reads from standard input.
	script := fmt.Sprintf(`psql -U "%s" -d postgres -v ON_ERROR_STOP=1 -v new="%s"`, user, password)
	return backup.Step{
		Text:    fmt.Sprintf("Give %s its own password again:", target.name),
		Command: `echo "ALTER ROLE CURRENT_USER PASSWORD :'new'" | ` + target.execCommand("-i ", script),
	}, true
}

// defineEscape is a shell function that escapes a text for a string in double quotes of MySQL.
const defineEscape = `esc() { printf %s "$1" | sed "s/[\\\"]/\\\\&/g"; }; `

func resetMySQL(login knowndb.Login, source, target databaseService) (backup.Step, bool) {
	rootPassword := target.expansion(login.RootPassword)
	if rootPassword == "" || source.expansion(login.RootPassword) == "" {
		return backup.Step{}, false // Root's password is random or empty.
	}

	var accounts []string
	change := func(account, password string) {
		accounts = append(accounts, fmt.Sprintf(`%s IDENTIFIED BY \"$(esc "%s")\"`, account, password))
	}
	if differingVariable(source, target, login, passwordPart) != "" {
		user, password := target.expansion(login.User), target.expansion(login.Password)
		if user == "" || password == "" {
			return backup.Step{}, false
		}
		change(`\"`+user+`\"`, password)
	}

	text := fmt.Sprintf("Give %s its own passwords again:", target.name)
	passwordFlag := `-p"` + rootPassword + `"`
	flags := ""
	if differingVariable(source, target, login, rootPasswordPart) != "" {
		change("root", rootPassword)
		change("root@localhost", rootPassword)
		text = fmt.Sprintf("Give %s its own passwords again. The command asks for the root password of %s:", target.name, source.name)
		passwordFlag = "-p"
		flags = "-it "
	}

	script := fmt.Sprintf(`%s -uroot %s -e "ALTER USER IF EXISTS %s"`, target.mysqlClient(), passwordFlag, strings.Join(accounts, ", "))
	return backup.Step{Text: text, Command: target.execCommand(flags, defineEscape+script)}, true
}

// mysqlClient returns the name of the client. Newer images of MariaDB have no program mysql.
func (s databaseService) mysqlClient() string {
	if name := path.Base(knowndb.Repository(s.container.Image)); name == "mariadb" || name == "mysql" {
		return name
	}

	// An image that is built from one of the two has only its variables to tell by.
	if slices.ContainsFunc(s.container.Env, func(entry string) bool { return strings.HasPrefix(entry, "MARIADB_") }) {
		return "mariadb"
	}
	return "mysql"
}
