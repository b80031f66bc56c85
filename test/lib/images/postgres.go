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

// beginRoot begins a script that makes a root file system in $1, of busybox and of programs in the unpacked tree $2.
const beginRoot = `set -e
root=$1 tree=$2
cd "$root"
mkdir -p bin etc tmp && chmod 1777 tmp && chmod 755 .
cp "$(command -v busybox)" bin/ && for a in $(busybox --list); do [ "$a" = busybox ] || ln -s busybox "bin/$a"; done

# copy puts files of the tree, or of this machine, where an installed system has them.
copy() {
	for file; do
		target=$root${file#"$tree"}
		mkdir -p "${target%/*}"
		cp -rL "$file" "$target"
	done
}

copy_libraries() {
	needed=$(LD_LIBRARY_PATH=$(echo "$tree"/usr/lib/*-linux-gnu*) ldd "$@")
	echo "$needed" | sed -n 's|^[^/]*\(/.*\) (0x.*|\1|p' | sort -u | while read -r library; do
		copy "$library"
	done
}

add_user() {
	printf 'root:x:0:0::/:/bin/sh\n%s:x:70:70::/tmp:/bin/sh\n' "$1" >etc/passwd
	printf 'root:x:0:\n%s:x:70:\n' "$1" >etc/group
}
`

// assemble makes the root file system of PostgreSQL.
const assemble = beginRoot + `
server=$(echo "$tree"/usr/lib/postgresql/*)
copy /usr/bin/flock "$tree/usr/share/postgresql" "$tree/usr/share/zoneinfo/UTC" "$tree/usr/share/zoneinfo/Etc"
for program in postgres initdb pg_isready psql pg_dump pg_dumpall pg_restore pg_amcheck vacuumdb; do
	copy "$server/bin/$program"
done
copy "$server/lib/plpgsql.so" "$server/lib/amcheck.so" "$server/lib/dict_snowball.so"
copy_libraries usr/bin/flock usr/lib/postgresql/*/*/*
ln -s "${server#"$tree"}/bin" pg
add_user postgres
tar -cf ../image.tar .
`

// PostgreSQL writes, below dir, an archive for "docker import" of the server in a tree that test/unpack has filled.
// Its command is /serve, and its volume /data.
func PostgreSQL(ctx context.Context, dir, tree string) (archive string, _ error) {
	return assembleIn(ctx, dir, tree, assemble, "serve", []byte(serve))
}

// assembleIn runs a script that begins with beginRoot, on a root that has one program already.
func assembleIn(ctx context.Context, dir, tree, script, program string, content []byte) (archive string, _ error) {
	root := filepath.Join(dir, "root")
	if err := os.Mkdir(root, 0o755); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(root, program), content, 0o755); err != nil {
		return "", err
	}
	if out, err := exec.CommandContext(ctx, "sh", "-c", script, "sh", root, filepath.Clean(tree)).CombinedOutput(); err != nil {
		return "", fmt.Errorf("assemble the image: %w\n%s", err, out)
	}
	return filepath.Join(dir, "image.tar"), nil
}
