// This file has the commands of "dump: true". They run in the database's own container, and read its login there.

package knowndb

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Dumps has the shell scripts that dump and load a product in its usual layout. The others have other logins and sockets.
//
// A script finds the values of the Login in $user, $password and $root_password. It puts no password into an argument, where the node's
// other users could read it, and fails at the first error.
type Dumps struct {
	// Prepare runs before each of the two others.
	Prepare string
	// Dump prints all databases. Load reads that in a server that the image has just set up on empty volumes.
	Dump, Load string
	// Except lists the images of that layout whose dumps need further steps.
	Except []string
}

var postgresDumps = &Dumps{
	Prepare: `export PGUSER="$user" PGPASSWORD="$password"`,

	// With --clean, the dump replaces the databases that the image and its init scripts have created.
	Dump: `exec pg_dumpall --no-password --clean --if-exists`,

	// No role is dropped, since one of them is loading the dump. Those that exist get their attributes from the ALTER ROLE that follows.
	// A template cannot be dropped, and PostGIS creates one. The planner's statistics are worth no failed restore.
	Load: `{
	echo "UPDATE pg_database SET datistemplate = false WHERE datname NOT IN ('template0', 'template1');"
	LC_ALL=C sed -E '1,/^\\connect /{
		/^DROP ROLE /d
		s/^CREATE ROLE .*/DO $skein$ BEGIN & EXCEPTION WHEN duplicate_object THEN NULL; END $skein$;/
	}' || echo 'sed has failed;'
} | psql --no-psqlrc --no-password --quiet --output=/dev/null --set=ON_ERROR_STOP=1 postgres
vacuumdb --no-password --quiet --all --analyze-only || true`,

	Except: []string{"timescaledb"}, // It wants timescaledb_pre_restore() in each database.
}

var mysqlDumps = &Dumps{
	// Newer images of MariaDB have no program mysql. Where the variables do not tell root's password, the app's user dumps what it may read.
	Prepare: `client=mysql
if command -v mariadb-dump >/dev/null; then
	client=mariadb
fi
if [ -z "$MYSQL_RANDOM_ROOT_PASSWORD$MARIADB_RANDOM_ROOT_PASSWORD$MARIADB_ROOT_PASSWORD_HASH$MARIADB_ROOT_PASSWORD_HASH_FILE" ]; then
	user=root password=$root_password
fi
if [ -z "$user" ]; then
	echo 'No variable has a login: give the service MYSQL_ROOT_PASSWORD, or MYSQL_USER with MYSQL_PASSWORD.' >&2
	exit 1
fi
export MYSQL_PWD="$password"`,

	// With --all-databases, MySQL's dump sets global variables, which only root could load.
	Dump: `set -- --all-databases
if [ "$user" != root ]; then
	names=$($client --user="$user" --skip-column-names --raw --execute="SHOW DATABASES")
	set -f
	IFS='
'
	set -- --databases $(printf '%s\n' "$names" | sed -E '/^(information|performance)_schema$/d')
fi
set -- --user="$user" --single-transaction --routines --events --hex-blob --no-tablespaces --max-allowed-packet=1G "$@"
if [ "$client" = mariadb ]; then
	exec mariadb-dump "$@"
fi
exec mysqldump --set-gtid-purged=OFF "$@"`,

	// MariaDB's image writes a random password for its health check into each new volume. The dump has that of the old one.
	Load: `if [ "$client $user" != 'mariadb root' ]; then
	exec $client --user="$user" --max-allowed-packet=1G
fi
{
	echo "CREATE TEMPORARY TABLE mysql.skein_kept SELECT * FROM mysql.global_priv WHERE user = 'healthcheck';"
	cat
	echo 'REPLACE INTO mysql.global_priv SELECT * FROM mysql.skein_kept;'
} | $client --user="$user" --max-allowed-packet=1G`,
}

var mongoDumps = &Dumps{
	// The tools take a password from no variable, but from a YAML file.
	Prepare: `log_in() {
	if [ -z "$user" ]; then
		"$@"
		return
	fi
	"$@" --username="$user" --authenticationDatabase=admin --config=/dev/fd/3 3<<END
password: '$(printf %s "$password" | sed "s/'/''/g")'
END
}`,

	Dump: `log_in mongodump --archive`,

	// With --drop, mongorestore would replace the user who is logged in, and then fail to create the indexes. So the users get a pass
	// of their own, which leaves those that exist.
	Load: `archive=$(mktemp)
cat >"$archive"
log_in mongorestore --archive="$archive" --stopOnError --drop --nsExclude='admin.system.*'
log_in mongorestore --archive="$archive" --stopOnError --nsInclude='admin.system.*'`,
}

// DumpCommands returns the commands that dump and load the database of an image. Both are nil if Skein has none for it.
func DumpCommands(image string) (dump, load []string) {
	known, found := OfImage(image)
	if !found || known.Dumps == nil {
		return nil, nil
	}

	hasUsualLayout := slices.Equal(known.Repositories, known.Layouts[0].Repositories)
	if !hasUsualLayout || slices.Contains(known.Dumps.Except, path.Base(Repository(image))) {
		return nil, nil
	}

	login := known.Login
	start := "set -e\n" + login.User.readInto("user") + login.Password.readInto("password") + login.RootPassword.readInto("root_password") +
		known.Dumps.Prepare + "\n"
	return []string{"sh", "-c", start + known.Dumps.Dump}, []string{"sh", "-c", start + known.Dumps.Load}
}

// readInto returns the lines of a script that give a shell variable the value of the setting.
func (s Setting) readInto(name string) string {
	var script strings.Builder
	fmt.Fprintf(&script, "%s='%s'\n", name, s.Default)

	for _, variable := range slices.Backward(s.Variables) {
		fmt.Fprintf(&script, `[ -z "$%s_FILE" ] || %s=$(cat "$%[1]s_FILE")`+"\n", variable, name)
		fmt.Fprintf(&script, `[ -z "$%s" ] || %s=$%[1]s`+"\n", variable, name)
	}
	return script.String()
}
