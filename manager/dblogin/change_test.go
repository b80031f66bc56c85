package dblogin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// changesOf compares two environments of an image. The secret "db" has the content "hidden1".
func changesOf(image, before, after string) (changes []Change) {
	service := func(env string) databaseService {
		container := &swarm.ContainerSpec{Image: image, Env: strings.Fields(env)}
		return databaseService{name: "shop_db", container: container, files: map[string]string{"/run/secrets/db": "hidden1\n"}}
	}

	known, _ := knowndb.OfImage(image)
	for _, parts := range changedAccounts(known.Login, service(before), service(after)) {
		changes = append(changes, Change{
			Service: "shop_db", Successor: "shop_db", Outcome: Rejected,
			login: known.Login, before: service(before), after: service(after), parts: parts,
		})
	}
	return changes
}

func TestWhichLoginsAreTried(t *testing.T) {
	const mysql = "MYSQL_ROOT_PASSWORD=r MYSQL_USER=u MYSQL_PASSWORD=p MYSQL_DATABASE=d "
	tests := []struct {
		name, image   string
		before, after string
		want          string // USER:PASSWORD/DATABASE of each trial, or why there can be none
	}{
		{name: "another variable", image: "postgres", before: "POSTGRES_PASSWORD=p", after: "POSTGRES_PASSWORD=p TZ=UTC"},
		{name: "a password", image: "postgres", before: "POSTGRES_PASSWORD=p", after: "POSTGRES_PASSWORD=q", want: "postgres:q/postgres"},
		{name: "a removed password", image: "postgres", before: "POSTGRES_PASSWORD=p"},
		{name: "a removed user", image: "postgres", before: "POSTGRES_USER=u POSTGRES_PASSWORD=p", after: "POSTGRES_PASSWORD=p"},
		{name: "the defaults, spelled out", image: "postgres", after: "POSTGRES_USER=postgres POSTGRES_DB=postgres"},
		{name: "the user's database, spelled out", image: "postgres", before: "POSTGRES_USER=u", after: "POSTGRES_USER=u POSTGRES_DB=u"},
		{name: "a user brings its database", image: "postgres", before: "POSTGRES_PASSWORD=p", after: "POSTGRES_USER=u POSTGRES_PASSWORD=p", want: "u:p/u"},
		{name: "a move into a secret", image: "postgres", before: "POSTGRES_PASSWORD=hidden1", after: "POSTGRES_PASSWORD_FILE=/run/secrets/db"},
		{name: "and a rotation", image: "postgres", before: "POSTGRES_PASSWORD=p", after: "POSTGRES_PASSWORD_FILE=/run/secrets/db", want: "postgres:hidden1/postgres"},
		{name: "a move into a bind", image: "postgres", before: "POSTGRES_PASSWORD=p", after: "POSTGRES_PASSWORD_FILE=/mnt/p"},
		{
			name: "a user whose password is in a bind", image: "postgres", before: "POSTGRES_PASSWORD_FILE=/mnt/p", after: "POSTGRES_USER=u POSTGRES_PASSWORD_FILE=/mnt/p",
			want: "POSTGRES_PASSWORD_FILE names a file that is no secret or config",
		},
		{name: "another name for the variable", image: "mariadb", before: mysql, after: strings.ReplaceAll(mysql, "MYSQL", "MARIADB")},
		{name: "only root", image: "mysql", before: mysql, after: mysql + "MYSQL_ROOT_PASSWORD=s", want: "root:s/"},
		{name: "both accounts", image: "mysql", before: mysql, after: mysql + "MYSQL_ROOT_PASSWORD=s MYSQL_PASSWORD=q", want: "u:q/d root:s/"},
		{name: "a database of root", image: "mysql", before: "MYSQL_ROOT_PASSWORD=r", after: "MYSQL_ROOT_PASSWORD=r MYSQL_DATABASE=d", want: "root:r/d"},
		{name: "a password without a user", image: "mysql", before: "MYSQL_PASSWORD=p", after: "MYSQL_PASSWORD=q"},
		{name: "where MongoDB runs its init scripts", image: "mongo", after: "MONGO_INITDB_DATABASE=d"},
		{name: "RabbitMQ", image: "rabbitmq", after: "RABBITMQ_DEFAULT_PASS=q", want: "guest:q//"},
		{name: "SQL Server", image: "mssql/server", before: "SA_PASSWORD=p", after: "SA_PASSWORD=q", want: "there is no command for this image"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var trials []string
			for _, change := range changesOf(test.image, test.before, test.after) {
				trials = append(trials, describeTrial(change))
			}

			if got := strings.Join(trials, " "); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func describeTrial(change Change) string {
	_, env, err := change.Trial()
	if err != nil {
		return err.Error()
	}

	values := map[string]string{}
	for _, entry := range env {
		name, text, _ := strings.Cut(entry, "=")
		values[name] = text
	}
	return fmt.Sprintf("%s:%s/%s", values[knowndb.TrialUser], values[knowndb.TrialPassword], values[knowndb.TrialDatabase])
}

func TestTheStepOfARefusal(t *testing.T) {
	tests := []struct {
		name, image   string
		before, added string // each value begins with "hidden"
		want          string // ends the fix
	}{
		{
			name: "PostgreSQL", image: "postgres", before: "POSTGRES_PASSWORD=hidden1", added: "POSTGRES_PASSWORD=hidden2",
			want: `skein exec shop_db -- psql -U postgres -c "ALTER ROLE CURRENT_USER PASSWORD 'NEW'"`,
		},
		{
			name: "a user in a secret", image: "postgres", before: "POSTGRES_USER_FILE=/run/secrets/db", added: "POSTGRES_PASSWORD=hidden2",
			want: `sh -c 'psql -U "$(cat "$POSTGRES_USER_FILE")" -d postgres -c "$0"' "ALTER ROLE CURRENT_USER PASSWORD 'NEW'"`,
		},
		{
			name: "the user of MySQL", image: "mysql", before: "MYSQL_USER=hidden MYSQL_PASSWORD=hidden1", added: "MYSQL_PASSWORD=hidden2",
			want: `sh -c 'mysql -u"$MYSQL_USER" -p"$MYSQL_PASSWORD" -e "$0"' "SET PASSWORD = 'NEW'"`,
		},
		{
			name: "root of MariaDB", image: "mariadb", before: "MYSQL_ROOT_PASSWORD=hidden1", added: "MYSQL_ROOT_PASSWORD=hidden2",
			want: `-it shop_db -- mariadb -uroot -p -e "ALTER USER IF EXISTS root IDENTIFIED BY 'NEW',root@localhost IDENTIFIED BY 'NEW'"`,
		},
		{name: "a name", image: "postgres", added: "POSTGRES_DB=hidden", want: "or keep the deployed name"},
		{name: "no command", image: "rabbitmq", added: "RABBITMQ_DEFAULT_PASS=hidden", want: "Change the password in the database first"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			risks := Risks(changesOf(test.image, test.before, test.before+" "+test.added))

			if len(risks) != 1 || !strings.HasSuffix(risks[0].Fix, test.want) || strings.Contains(fmt.Sprint(risks), "hidden") {
				t.Errorf("got %v", risks)
			}
		})
	}
}
