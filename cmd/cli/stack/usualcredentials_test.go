package stack

import (
	"slices"
	"strings"
	"testing"
)

func TestWhichIgnoredFilesStayOutOfBuilds(t *testing.T) {
	const key = "-----BEGIN EC PRIVATE KEY-----\n"
	const remote = "git remote add origin "

	tests := []struct {
		name, files, script, context, shell string
		want                                string
	}{
		{name: "env files", files: ".env.local .env.example web/.env live.env debug.log", want: ".env.local live.env web/.env"},
		{name: "keys", files: "config/master.key config/credentials/live.key id_rsa id_rsa.pub license.key", want: "config/credentials/live.key config/master.key id_rsa"},
		{name: "only private ones", files: "ca.pem tls.pem", script: "printf -- '" + key + "' >tls.pem", want: "tls.pem"},
		{name: "dumps and copies", files: "a.dump b.sql.gz c.sql.bak", want: "a.dump b.sql.gz c.sql.bak"},
		{name: "tracked", files: "schema.sql .env.test", script: "git add -f schema.sql .env.test"},
		{name: "not yet added", files: "0002.sql", script: "rm .gitignore"},
		{name: "below an ignored folder", files: "vendor/a/.env.local vendor/b.sql", script: "echo vendor >.gitignore"},
		{name: "a part of the project", files: "db/init.sql", context: "db"},
		{name: ".dockerignore decides", files: "a.sql b.sql c.sql", script: `printf 'a.sql\n!b.sql\n' >.dockerignore`, want: "c.sql"},
		{name: "the Dockerfile names it", files: "named.sql"},

		{name: "a password for Git", script: remote + "https://ann:secret@git.test/shop", want: ".git/config"},
		{name: "a token", script: remote + "https://" + strings.Repeat("t", 40) + "@git.test/shop", want: ".git/config"},
		{name: "a header", script: "git config http.extraheader 'AUTHORIZATION: basic eA=='", want: ".git/config"},
		{name: "a header in CI", script: "git config http.extraheader 'AUTHORIZATION: basic eA=='", shell: "CI=true"},
		{name: "only a name", script: remote + "https://ann@git.test:8443/shop"},
		{name: "SSH", script: remote + "ssh://git@git.test:22/shop"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			files := map[string]string{
				"compose.yaml": `services: {web: {build: {context: ./` + test.context + `, dockerfile_inline: "FROM os\nCOPY . .\nCOPY named.sql /"}}}`,
				".gitignore":   "*\n!*/\n",
			}
			for name := range strings.FieldsSeq(test.files) {
				files[name] = "A=1"
			}
			writeTree(t, files)
			runScript(t, "git init -q; git add -f compose.yaml; "+test.script)

			var got []string
			if _, err := (gitDeploy{shell: test.shell, credentials: &got}).prepare(t); err != nil {
				t.Fatal(err)
			}
			if strings.Join(got, " ") != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestOnlyABindOfTheWholeProjectLacksIgnoredFiles(t *testing.T) {
	writeTree(t, map[string]string{".gitignore": "*.sql\n*.key\n", "init/a.sh": "a", "init/shop.sql": "a", "init/master.key": "a"})
	runScript(t, "git init -q; git add .; git remote add origin https://ann:secret@git.test/shop")

	s := readForDeploy(t, "services: {web: {image: a, volumes: ['.:/app:ro', './init:/init:ro']}}")
	s.findBoundCredentials(t.Context())

	for source, bound := range s.bound {
		var want []string
		if source == s.dir {
			want = []string{"init/master.key", "init/shop.sql"}
		}
		if !slices.Equal(bound.credentials, want) {
			t.Errorf("%s lacks %q, want %q", source, bound.credentials, want)
		}
	}
}
