package data

import (
	"fmt"
	"path/filepath"
	"testing"

	"skein/test/lib/images"
	"skein/test/lib/unpacked"
)

// appBesideDatabase has a web that only brings the database's client, and does not wait for it.
const appBesideDatabase = `name: shop
services:
  db:
    image: %[1]s:${VERSION}
    environment: {POSTGRES_PASSWORD: first-3Hv, MARIADB_ROOT_PASSWORD: first-3Hv, MARIADB_DATABASE: shop}
    volumes: ["db:%[2]s"]
    deploy: {update_config: {monitor: 2s}}
  web:
    image: %[1]s:1
    init: true
    command: [sh, -c, "${RELEASE}"]
    environment: {PGPASSWORD: first-3Hv, MYSQL_PWD: first-3Hv}
    deploy: {update_config: {monitor: 1s}}
volumes:
  db: {}
`

// survivesBadRelease deploys version 2 of a database beside a web that crashes. write and read are scripts for web.
func (s *shop) survivesBadRelease(image, directory, write, read string) {
	s.t.Helper()
	files := func(version, release string) {
		s.writeFiles(s.dir, map[string]string{
			"compose.yaml": fmt.Sprintf(appBesideDatabase, image, directory),
			".env":         "VERSION=" + version + "\nRELEASE=" + release + "\n",
		})
	}

	files("1", "sleep 9999")
	s.do(manager, "succeeded", "deploy", "--yes")
	s.until(manager, "", "exec", "shop_web", "--", "sh", "-c", write)

	files("2", "exit 3")
	s.fails("shop_db stays on its new image", "deploy", "--yes")
	s.do(manager, "is new", "exec", "shop_db", "--", "sh", "-c", `echo "is $AGE"`)
	s.until(manager, "order-42", "exec", "shop_web", "--", "sh", "-c", read)
}

func TestABadReleaseBesideANewDatabase(t *testing.T) {
	const isNew = "ENV AGE=new"

	t.Run("PostgreSQL", func(t *testing.T) {
		s, official := newShopWithOfficial(t, "vp", "postgres:1", unpacked.PostgreSQL, images.OfficialPostgreSQL)
		s.do(manager, "sha256:", official.ImportArguments("postgres:2", isNew)...)

		const psql = "psql -h db -U postgres -Atc "
		s.survivesBadRelease("postgres", "/var/lib/postgresql/data", psql+`"CREATE TABLE orders AS SELECT 'order-42'"`, psql+`"TABLE orders"`)
	})

	t.Run("MariaDB", func(t *testing.T) {
		s, official := newShopWithOfficial(t, "vm", "mariadb:1", unpacked.MariaDB, images.OfficialMariaDB)
		s.do(manager, "sha256:", official.ImportArguments("mariadb:2", isNew)...)

		const mariadb = "mariadb -h db -u root shop -Ne "
		s.survivesBadRelease("mariadb", "/var/lib/mysql", mariadb+`"CREATE TABLE orders AS SELECT 'order-42' AS id"`, mariadb+`"SELECT id FROM orders"`)
	})

	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		tree, dir := unpacked.Tree(t, unpacked.Redis), t.TempDir()
		s := newSite(t, "vr", 0)
		s.shell("", assembleRedis, dir, tree, "unused")
		for tag, age := range map[string]string{"redis:1": "ENV AGE=old", "redis:2": isNew} {
			s.do(manager, "sha256:", "import", "-c", "ENV PATH=/bin LD_LIBRARY_PATH=/libs", "-c", "WORKDIR /data", "-c", age,
				"-c", `ENTRYPOINT ["docker-entrypoint.sh"]`, "-c", `CMD ["redis-server", "--protected-mode", "no"]`, filepath.Join(dir, "image.tar"), tag)
		}

		s.survivesBadRelease("redis", "/data", "redis-cli -e -h db set order order-42", "redis-cli -h db get order")
	})
}
