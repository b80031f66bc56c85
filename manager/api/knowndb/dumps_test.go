package knowndb

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhichImagesHaveDumpCommands(t *testing.T) {
	for _, test := range []struct {
		image string
		has   bool
	}{
		{"postgres:17", true},
		{"r.test:5000/postgis/postgis:17-3.5", true},
		{"mariadb", true},
		{"mongo:8", true},
		{"timescale/timescaledb:latest-pg17", false},
		{"bitnami/mysql", false},
		{"mongodb/mongodb-community-server", false},
		{"redis", false},
		{"shop-db", false},
	} {
		t.Run(test.image, func(t *testing.T) {
			if dump, load := DumpCommands(test.image); (dump != nil) != test.has || (load != nil) != test.has {
				t.Errorf("got %q and %q", dump, load)
			}
		})
	}
}

// The manual's tests run the commands against PostgreSQL itself. Here each tool only prints the login that it is given.
func TestTheLoginOfADump(t *testing.T) {
	const password = `it's "$x" \ y`
	const tool = `#!/bin/sh
echo "$*"
printf '%s\n' "env $PGUSER:$PGPASSWORD$MYSQL_PWD"
case $* in *--config=*) cat /dev/fd/3 ;; esac
`
	dir := t.TempDir()
	files := map[string]string{"pg_dumpall": tool, "mariadb-dump": tool, "mongodump": tool, "secret": password + "\n"}
	files["mariadb"] = "#!/bin/sh\necho information_schema; echo my shop"
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	for _, test := range []struct {
		name, image string
		env         []string
		want        []string
		fails       bool
	}{
		{name: "the default user", image: "postgres", want: []string{"env postgres:\n"}},
		{name: "another user", image: "postgres", env: []string{"POSTGRES_USER=shop", "POSTGRES_PASSWORD=" + password}, want: []string{"env shop:" + password}},
		{name: "a secret", image: "postgres", env: []string{"POSTGRES_PASSWORD_FILE=secret"}, want: []string{"env postgres:" + password}},
		{name: "a missing secret", image: "postgres", env: []string{"POSTGRES_PASSWORD_FILE=gone"}, fails: true},
		{
			name: "the earlier variable wins", image: "mariadb",
			env:  []string{"MYSQL_ROOT_PASSWORD=other", "MARIADB_ROOT_PASSWORD_FILE=secret", "MARIADB_USER=shop"},
			want: []string{"--user=root ", "env :" + password},
		},
		{
			name: "a random password of root", image: "mariadb",
			env:  []string{"MYSQL_RANDOM_ROOT_PASSWORD=1", "MYSQL_USER=shop", "MYSQL_PASSWORD=" + password},
			want: []string{"--user=shop ", "--databases my shop\n", "env :" + password},
		},
		{name: "no login at all", image: "mariadb", env: []string{"MYSQL_RANDOM_ROOT_PASSWORD=1"}, want: []string{"No variable has a login"}, fails: true},
		{name: "MongoDB without users", image: "mongo", want: []string{"--archive\nenv :\n"}},
		{
			name: "MongoDB", image: "mongo",
			env:  []string{"MONGO_INITDB_ROOT_USERNAME=admin", "MONGO_INITDB_ROOT_PASSWORD=" + password},
			want: []string{"--username=admin ", `password: 'it''s "$x" \ y'`},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			dump, _ := DumpCommands(test.image)
			cmd := exec.CommandContext(t.Context(), dump[0], dump[1:]...)
			cmd.Dir = dir
			cmd.Env = append(test.env, "PATH="+dir+":"+os.Getenv("PATH"))

			printed, err := cmd.CombinedOutput()
			if (err != nil) != test.fails {
				t.Fatalf("%v: %s", err, printed)
			}
			for _, want := range test.want {
				if !strings.Contains(string(printed), want) {
					t.Errorf("want %q in: %s", want, printed)
				}
			}
			if arguments, _, _ := strings.Cut(string(printed), "\n"); strings.Contains(arguments, password) {
				t.Errorf("the password is among the arguments: %s", arguments)
			}
		})
	}
}
