package images

import (
	"context"
	"embed"
	"slices"
)

//go:embed entrypoints
var entrypoints embed.FS

// Official stands in for an official image of a database: Debian's server, behind an entrypoint that behaves as that image's does.
type Official struct {
	archive      string
	instructions []string
}

// ImportArguments returns the command line, without "skein", that gives a cluster the image under a name such as postgres:17.
// Further lines of a Dockerfile make another version of it, as "ENV PGDATA=/var/lib/postgresql/18/docker" does.
func (o Official) ImportArguments(name string, instructions ...string) []string {
	args := []string{"import", "-c", `ENTRYPOINT ["/docker-entrypoint.sh"]`}
	for _, instruction := range slices.Concat(o.instructions, instructions) {
		args = append(args, "-c", instruction)
	}
	return append(args, o.archive, name)
}

// OfficialPostgreSQL assembles its archive below dir, of a tree that test/unpack has filled.
func OfficialPostgreSQL(ctx context.Context, dir, tree string) (Official, error) {
	instructions := []string{
		"ENV PATH=/bin:/pg PGDATA=/var/lib/postgresql/data", "VOLUME /var/lib/postgresql/data", "EXPOSE 5432", "STOPSIGNAL SIGINT", `CMD ["postgres"]`,
	}
	archive, err := assembleWith(ctx, dir, tree, "postgres", assemble)
	return Official{archive: archive, instructions: instructions}, err
}

// OfficialMariaDB is OfficialPostgreSQL for MariaDB.
func OfficialMariaDB(ctx context.Context, dir, tree string) (Official, error) {
	instructions := []string{"ENV PATH=/bin:/usr/bin:/usr/sbin", "VOLUME /var/lib/mysql", "EXPOSE 3306", `CMD ["mariadbd"]`}
	archive, err := assembleWith(ctx, dir, tree, "mariadb", assembleMariaDB)
	return Official{archive: archive, instructions: instructions}, err
}

// assembleMariaDB is as assemble. The small files are only for the tests.
const assembleMariaDB = beginRoot + `
copy "$tree/usr/share/mysql" "$tree/usr/sbin/mariadbd"
for program in mariadb mariadb-install-db my_print_defaults resolveip; do
	copy "$tree/usr/bin/$program"
done
copy_libraries usr/sbin/mariadbd usr/bin/mariadb usr/bin/my_print_defaults usr/bin/resolveip

mkdir etc/mysql
cat >etc/mysql/my.cnf <<END
[client-server]
socket = /run/mysqld/mysqld.sock
[mariadbd]
datadir = /var/lib/mysql
skip-name-resolve
innodb-log-file-size = 8M
innodb-buffer-pool-size = 16M
END
add_user mysql
tar -cf ../image.tar .
`

func assembleWith(ctx context.Context, dir, tree, entrypoint, script string) (archive string, _ error) {
	content, err := entrypoints.ReadFile("entrypoints/" + entrypoint)
	if err != nil {
		return "", err
	}
	return assembleIn(ctx, dir, tree, script, "docker-entrypoint.sh", content)
}
