package images

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// serve is the image's command. PostgreSQL's own lock file does not see a server in another pid namespace, and flock does.
const serve = `#!/bin/sh
set -e
exec 9>/data/lock
/usr/bin/flock -n 9 || touch /data/two-servers
mkdir -p /data/pg
chown postgres /data/pg
[ -f /data/pg/PG_VERSION ] || su postgres -c "/pg/initdb --no-sync --data-checksums -A trust /data/pg && echo host all all all trust >>/data/pg/pg_hba.conf && sync"
exec start-stop-daemon -S -n none -c postgres -x /pg/postgres -- -D /data/pg -h '*' -k /tmp -c jit=off
`

// assemble makes a root file system in $1 of the server in $2, its libraries and busybox.
const assemble = `set -e
cd "$1"
mkdir -p bin etc tmp && chmod 1777 tmp && chmod 755 .
cp "$(command -v busybox)" bin/ && for a in $(busybox --list); do [ "$a" = busybox ] || ln -s busybox "bin/$a"; done
files="/usr/bin/flock $2/postgres $2/initdb $2/pg_isready $2/psql $2/pg_dump $2/pg_amcheck $(cd "$2/../lib" && ls "$PWD"/plpgsql.so "$PWD"/amcheck.so "$PWD"/dict_snowball.so)"
cp -L --parents $files $(ldd $files | grep -o '/[^ :]* (' | tr -d '(' | sort -u) .
cp -rL --parents /usr/share/postgresql /usr/share/zoneinfo/UTC /usr/share/zoneinfo/Etc .
ln -s "$2" pg
printf 'root:x:0:0::/:/bin/sh\npostgres:x:70:70::/tmp:/bin/sh\n' >etc/passwd
printf 'root:x:0:\npostgres:x:70:\n' >etc/group
tar -cf ../image.tar .
`

// PostgreSQL writes, below dir, an archive for "docker import" of the server among the programs. Its command is /serve, and its volume /data.
func PostgreSQL(ctx context.Context, dir, programs string) (archive string, _ error) {
	root := filepath.Join(dir, "root")
	if err := os.Mkdir(root, 0o755); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(root, "serve"), []byte(serve), 0o755); err != nil {
		return "", err
	}
	if out, err := exec.CommandContext(ctx, "sh", "-c", assemble, "sh", root, programs).CombinedOutput(); err != nil {
		return "", fmt.Errorf("assemble the image: %w\n%s", err, out)
	}
	return filepath.Join(dir, "image.tar"), nil
}
