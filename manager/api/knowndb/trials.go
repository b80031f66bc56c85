// This file has the scripts that try a login inside the container of a running server.

package knowndb

// Trial tries a login with the client that the server's image has.
type Trial struct {
	// Script is for sh. It reads the Trial variables, prints one Answer, and exits with 0. It is "" if the product has none.
	Script string
	// RootUser is the account of the login's RootPassword.
	RootUser string
	// IgnoresDatabase says that the login's Database is nothing that a client needs to find.
	IgnoresDatabase bool
}

// The variables of a script. No script puts the password into an argument, where other processes would see it.
const (
	// TrialHost is the task's own address. PostgreSQL's image trusts loopback, and would take any password there.
	TrialHost     = "SKEIN_LOGIN_HOST"
	TrialUser     = "SKEIN_LOGIN_USER"
	TrialPassword = "SKEIN_LOGIN_PASSWORD"
	TrialDatabase = "SKEIN_LOGIN_DATABASE" // may be empty
)

// Answer is what a script prints.
type Answer string

// The answers.
const (
	Accepted Answer = "accepted"
	Rejected Answer = "rejected"
	NoServer Answer = "no-server"
	NoClient Answer = "no-client"
	// NoVariables comes from a node of 0.16.0, which runs a command without them.
	NoVariables Answer = "no-variables"
)

const trialBegins = `answer() { echo "$1"; exit 0; }
has() { command -v "$1" >/dev/null; }
exec 2>/dev/null
[ -n "$SKEIN_LOGIN_HOST" ] || answer no-variables
`

var postgresTrial = Trial{RootUser: "postgres", Script: trialBegins + `
has psql && has pg_isready || answer no-client
unset PGHOSTADDR PGSERVICE
export PGHOST="$SKEIN_LOGIN_HOST" PGUSER="$SKEIN_LOGIN_USER" PGPASSWORD="$SKEIN_LOGIN_PASSWORD"
export PGDATABASE="${SKEIN_LOGIN_DATABASE:-postgres}" PGCONNECT_TIMEOUT=10

pg_isready -q -t 10 || answer no-server
psql -X -w -c 'SELECT 1' >/dev/null || answer rejected
answer accepted
`}

// Root has up to two accounts. The one for the socket always exists. The one for all hosts is missing with MYSQL_ROOT_HOST=localhost,
// so the server is asked for it. A password in ~/.my.cnf would win over MYSQL_PWD.
var mysqlTrial = Trial{RootUser: "root", Script: trialBegins + `
client=$(command -v mariadb || command -v mysql) || answer no-client
export HOME=/nonexistent MYSQL_PWD="$SKEIN_LOGIN_PASSWORD"

ask() {
	said=$("$client" --user="$SKEIN_LOGIN_USER" ${SKEIN_LOGIN_DATABASE:+"--database=$SKEIN_LOGIN_DATABASE"} --connect-timeout=10 -N "$@" 2>&1) && return
	case $said in
	*"ERROR 104"[459]* | *"ERROR 1130"* | *"ERROR 1698"*) answer rejected ;;
	esac
	answer no-server
}

if [ "$SKEIN_LOGIN_USER" = root ]; then
	ask --host=localhost --protocol=socket -e "SELECT 'for-all-hosts' FROM mysql.user WHERE user = 'root' AND host = '%'"
	[ "${said%for-all-hosts*}" != "$said" ] || answer accepted
fi
ask --host="$SKEIN_LOGIN_HOST" --protocol=tcp -e 'SELECT 1'
answer accepted
`}

// The error code 18 is AuthenticationFailed. MONGO_INITDB_DATABASE only says where init scripts run.
var mongoTrial = Trial{IgnoresDatabase: true, Script: trialBegins + `
has mongosh || answer no-client

HOME=/tmp mongosh --quiet --norc --host "$SKEIN_LOGIN_HOST" --eval '
	try {
		db.getSiblingDB("admin").auth(process.env.SKEIN_LOGIN_USER, process.env.SKEIN_LOGIN_PASSWORD)
	} catch (e) {
		quit(e.code === 18 ? 65 : 1)
	}' >/dev/null
case $? in
0) answer accepted ;;
65) answer rejected ;;
esac
answer no-server
`}

// rabbitmqctl reads a password that it is not given from standard input.
var rabbitTrial = Trial{Script: trialBegins + `
has rabbitmqctl || answer no-client

vhosts=$(rabbitmqctl --silent list_vhosts) || answer no-server
printf '%s\n' "$vhosts" | grep -qxF -e "$SKEIN_LOGIN_DATABASE" || answer rejected
printf '%s\n' "$SKEIN_LOGIN_PASSWORD" | rabbitmqctl authenticate_user -- "$SKEIN_LOGIN_USER" >/dev/null || answer rejected
answer accepted
`}
