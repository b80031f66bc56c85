package dblogin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestCompareLogins(t *testing.T) {
	const fromFile = "POSTGRES_PASSWORD_FILE=/run/secrets/db"
	tests := []struct {
		name, image    string
		source, target string // environments; each value that must stay hidden begins with "hidden"
		isDump         bool
		want           []string // nil: nothing is said
	}{
		{name: "equal", image: "postgres:17", source: "POSTGRES_PASSWORD=hidden1 TZ=UTC", target: "POSTGRES_PASSWORD=hidden1"},
		{name: "the default user, spelled out", image: "postgres:17", source: "POSTGRES_USER=postgres"},
		{name: "the default database, spelled out", image: "postgres:17", source: "POSTGRES_USER=hidden POSTGRES_DB=hidden", target: "POSTGRES_USER=hidden"},
		{name: "a secret with the other's value", image: "postgres:17", source: "POSTGRES_PASSWORD=hidden-staging_db", target: fromFile},
		{name: "no database", image: "shop-web", source: "POSTGRES_PASSWORD=hidden1", target: "POSTGRES_PASSWORD=hidden2"},
		{name: "two names of one setting", image: "mariadb:11", source: "MYSQL_PASSWORD=hidden1", target: "MARIADB_PASSWORD=hidden1"},
		{
			name: "a password of PostgreSQL", image: "postgres:17", source: "POSTGRES_PASSWORD=hidden1", target: "POSTGRES_PASSWORD=hidden2",
			want: []string{"differ in POSTGRES_PASSWORD.", "skein exec -i staging_db", `new="$POSTGRES_PASSWORD"`},
		},
		{name: "secrets", image: "postgres:17", source: fromFile, target: fromFile, want: []string{`new="$(cat "$POSTGRES_PASSWORD_FILE")"`}},
		{name: "a dump", image: "postgres:17", source: fromFile, target: fromFile, isDump: true, want: []string{"if the dump has the users"}},
		{
			name: "names", image: "postgres:17", source: "POSTGRES_USER=hidden1 POSTGRES_DB=hidden1", target: "POSTGRES_DB=hidden2",
			want: []string{"the same POSTGRES_USER, POSTGRES_DB as shop_db"},
		},
		{
			name: "root of MariaDB", image: "mariadb:11", source: "MARIADB_ROOT_PASSWORD=hidden1", target: "MARIADB_ROOT_PASSWORD=hidden2",
			want: []string{"asks for the root password of shop_db", "mariadb -uroot -p -e", "root@localhost"},
		},
		{
			name: "only the user of MySQL", image: "mysql:8",
			source: "MYSQL_ROOT_PASSWORD=hidden MYSQL_USER=hidden MYSQL_PASSWORD=hidden1", target: "MYSQL_ROOT_PASSWORD=hidden MYSQL_USER=hidden MYSQL_PASSWORD=hidden2",
			want: []string{`mysql -uroot -p"$MYSQL_ROOT_PASSWORD"`, `\"$MYSQL_USER\" IDENTIFIED`},
		},
		{
			name: "a random password of root", image: "mariadb:11", source: "MARIADB_PASSWORD=hidden1", target: "MARIADB_PASSWORD=hidden2",
			want: []string{"Log in to staging_db with the credentials of shop_db"},
		},
		{
			name: "MongoDB", image: "mongo:8", source: "MONGO_INITDB_ROOT_PASSWORD=hidden1", target: "MONGO_INITDB_ROOT_PASSWORD=hidden2",
			want: []string{"to its own MONGO_INITDB_ROOT_PASSWORD"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			service := func(name, env string) databaseService {
				container := &swarm.ContainerSpec{Image: test.image, Env: strings.Fields(env)}
				return databaseService{name: name, container: container, files: map[string]string{"/run/secrets/db": "hidden-" + name + "\n"}}
			}

			fix := compareLogins(service("shop_db", test.source), service("staging_db", test.target), test.isDump)

			said := fmt.Sprint(fix)
			if (fix == nil) != (test.want == nil) || strings.Contains(said, "hidden") {
				t.Fatalf("got %s", said)
			}
			for _, want := range test.want {
				if !strings.Contains(said, want) {
					t.Errorf("no %q in %s", want, said)
				}
			}
		})
	}
}
