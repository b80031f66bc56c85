package knowndb

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestOfImage(t *testing.T) {
	for _, test := range []struct {
		name, image        string
		product, directory string
	}{
		{name: "a plain name", image: "postgres", product: "PostgreSQL", directory: "/var/lib/postgresql/data"},
		{name: "a registry, a tag and a digest", image: "registry.test:5000/a/redis:8@sha256:00", product: Redis, directory: "/data"},
		{name: "a name of two parts", image: "registry.test/mssql/server:2022", product: "SQL Server", directory: "/var/opt/mssql/data"},
		{name: "the longer ending", image: "registry.test/bitnami/redis:8", product: Redis, directory: "/bitnami/redis/data"},
		{name: "Bitnami's archive", image: "bitnamilegacy/postgresql:16", product: "PostgreSQL", directory: "/bitnami/postgresql/data"},
		{name: "another layout", image: "timescale/timescaledb-ha:pg17", product: "PostgreSQL", directory: "/home/postgres/pgdata/data"},
		{name: "another name", image: "mongodb/mongodb-community-server", product: "MongoDB", directory: "/data/db"},
		{name: "a variant", image: "bitnami/mariadb-galera:11", product: "MySQL", directory: "/bitnami/mariadb/data"},
		{name: "a variant that may be a router", image: "bitnami/mongodb-sharded:8.0", product: "MongoDB"},
		{name: "a tool beside a product", image: "bitnami/redis-sentinel"},
		{name: "no directory", image: "bitnami/kafka", product: "Kafka"},
		{name: "only the end of a word", image: "my-postgres"},
		{name: "a namespace", image: "redis/redisinsight"},
		{name: "a tag", image: "acme/app:postgres"},
		{name: "no image"},
	} {
		t.Run(test.name, func(t *testing.T) {
			known, found := OfImage(test.image)

			if known.Name != test.product || known.Directory != test.directory || found != (test.product != "") {
				t.Errorf("got %q in %q (%v), want %q in %q", known.Name, known.Directory, found, test.product, test.directory)
			}
		})
	}
}

func TestLoginOfAnImage(t *testing.T) {
	for _, test := range []struct {
		name, image, password string
		reset                 Reset
	}{
		{name: "that of the product", image: "timescale/timescaledb-ha", password: "POSTGRES_PASSWORD", reset: ResetByPsql},
		{name: "that of the layout", image: "bitnami/postgresql", password: "POSTGRESQL_PASSWORD", reset: ResetByHand},
	} {
		t.Run(test.name, func(t *testing.T) {
			known, _ := OfImage(test.image)

			if known.Login.Password.Variables[0] != test.password || known.Login.Reset != test.reset {
				t.Errorf("got %+v", known.Login)
			}
		})
	}
}

func TestNames(t *testing.T) {
	for _, test := range []struct {
		name    string
		is      func(string) bool
		yes, no string
	}{
		{name: "a client", is: IsClient, yes: "pg_dump", no: "postgres"},
		{name: "a directory", is: IsDirectory, yes: "/bitnami/mysql/data", no: ""},
		{name: "a scheme", is: IsScheme, yes: "mongodb+srv", no: "https"},
		{name: "a URL's variable", is: IsURLVariable, yes: "SHOP_CLICKHOUSE_URI", no: "CLICKHOUSE_DOCS_URL"},
		{name: "a server's variable", is: IsServerVariable, yes: "MEILI_MASTER_KEY", no: "MYSQLD"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if !test.is(test.yes) || test.is(test.no) {
				t.Errorf("want true for %q, and false for %q", test.yes, test.no)
			}
		})
	}
}

// A look-up returns one row, so a second one with the same entry would be ignored.
func TestEachEntryBelongsToOneRow(t *testing.T) {
	owners := map[string]string{}
	claim := func(p Product, kind string, entry any) {
		key := fmt.Sprint(kind, " ", entry)
		if owner, isTaken := owners[key]; isTaken {
			t.Errorf("%s is listed for %s and for %s", key, owner, p.Name)
		}
		owners[key] = p.Name
	}

	for p := range All() {
		claim(p, "name", p.Name)
		for _, port := range p.PrivatePorts {
			claim(p, "port", port)
		}
		for _, program := range p.Programs {
			claim(p, "program", program)
		}
		for _, layout := range p.Layouts {
			for _, repository := range layout.Repositories {
				claim(p, "image", repository)
			}
		}
	}
}

func TestEachServerProgramHasADirectory(t *testing.T) {
	for p := range All() {
		if len(p.Programs) > 0 && (len(p.Layouts) == 0 || p.Layouts[0].Directory == "") {
			t.Errorf("%s has programs, but no usual directory", p.Name)
		}
	}
}

func TestTheManualHasTheTable(t *testing.T) {
	const page = "../../../docs/reference/volumes.md"
	manual, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}

	if want := tableForManual(); !strings.Contains(string(manual), "\n\n"+want+"\n") {
		t.Errorf("%s must have this table:\n%s", page, want)
	}
}

// tableForManual has a line for each layout, or for a product that is known only by its ports.
func tableForManual() string {
	var table strings.Builder
	table.WriteString("| product | kind | private ports | server programs | images | data directory |\n|---|---|---|---|---|---|\n")

	for p := range All() {
		ports := strings.ReplaceAll(strings.Trim(fmt.Sprint(p.PrivatePorts), "[]"), " ", ", ")
		product := fmt.Sprintf("| %s | %s | %s | %s |", p.Name, p.Kind, ports, asCode(p.Programs...))
		if len(p.Layouts) == 0 && ports != "" {
			table.WriteString(product + " | |\n")
		}

		for _, layout := range p.Layouts {
			directory := asCode(layout.Directory)
			if layout.DirectoryVariable != "" {
				directory += " or " + asCode("$"+layout.DirectoryVariable)
			}
			fmt.Fprintf(&table, "%s %s | %s |\n", product, asCode(layout.Repositories...), directory)
			product = "| | | | |"
		}
	}
	return strings.ReplaceAll(table.String(), "  ", " ")
}

// asCode leaves out the other names under which Bitnami publishes, which the manual gives once.
func asCode(names ...string) string {
	var spans []string
	for _, name := range names {
		if name != "" && !strings.HasPrefix(name, "bitnamilegacy/") && !strings.HasPrefix(name, "bitnamisecure/") {
			spans = append(spans, "`"+name+"`")
		}
	}
	return strings.Join(spans, ", ")
}
