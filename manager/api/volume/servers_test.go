package volume

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

func TestRoleOf(t *testing.T) {
	for _, test := range []struct {
		name    string
		command []string
		want    Role
	}{
		{"the image's own", nil, RoleServer},
		{"only options", []string{"-c", "max_connections=200"}, RoleServer},
		{"an option that ends like a client", []string{"--socket=/run/mysql"}, RoleServer},
		{"the entrypoint and a path", []string{"docker-entrypoint.sh", "/usr/sbin/mysqld"}, RoleServer},
		{"one command of a shell", []string{"sh", "-c", "exec redis-server --requirepass $PASSWORD\n"}, RoleServer},
		{"a client", []string{"pg_basebackup", "-D", "/backup"}, RoleClient},
		{"a client in a shell", []string{"/bin/bash", "-c", "pg_dump shop >/dump"}, RoleClient},
		{"a sentinel", []string{"redis-server", "/etc/sentinel.conf", "--sentinel"}, RoleClient},
		{"a client before a server", []string{"sh", "-c", "pg_basebackup && postgres"}, RoleScript},
		{"a script", []string{"/backup.sh", "--dir", "/dumps"}, RoleScript},
		{"other files", []string{"--datadir=/var/lib/mysql/b"}, RoleServer},
		{"a configuration file", []string{"redis-server", "/etc/redis.conf"}, RoleServer},
		{"only a configuration file", []string{"/etc/redis.conf"}, RoleServer},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := roleOf(test.command); got != test.want {
				t.Errorf("got role %d, want %d", got, test.want)
			}
		})
	}
}

func TestProgramOf(t *testing.T) {
	const postgres, redis = "docker-entrypoint.sh postgres", "docker-entrypoint.sh redis-server"

	for _, test := range []struct {
		name, command, image, imageEnv string
		want                           Program
	}{
		{name: "built from postgres", command: postgres, image: postgres, imageEnv: "PGDATA=/pg", want: Program{"postgres", "/pg"}},
		{name: "with options", command: "docker-entrypoint.sh -c fsync=on", image: postgres, want: Program{Name: "postgres"}},
		{name: "behind an init", command: "/bin/tini -- /usr/local/bin/docker-entrypoint.sh eswrapper", want: Program{Name: "eswrapper"}},
		{name: "a backup tool", command: "/backup.sh", image: "/backup.sh"},
		{name: "a backup tool that has kept the arguments", command: "/backup.sh postgres", image: "/backup.sh postgres"},
		{name: "a client of that image", command: "docker-entrypoint.sh pg_dump", image: postgres},
		{name: "an app with options", command: "docker-entrypoint.sh --inspect", image: "docker-entrypoint.sh node"},
		{name: "a Redis", command: redis, image: redis, want: Program{Name: "redis-server"}},
		{name: "a Redis that saves nothing", command: redis + " --save ''", image: redis},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := ProgramOf(strings.Fields(test.command), nil, strings.Fields(test.image), strings.Fields(test.imageEnv))
			if got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

func TestServerOf(t *testing.T) {
	const data, none = "/var/lib/postgresql/data", "no server"
	named := func(target string) mount.Mount {
		return mount.Mount{Type: mount.TypeVolume, Source: "pg", Target: target}
	}
	withOptions := func(options map[string]string) mount.Mount {
		m := named(data)
		m.VolumeOptions = &mount.VolumeOptions{DriverConfig: &mount.Driver{Options: options}}
		return m
	}
	withSubpath := named(data)
	withSubpath.VolumeOptions = &mount.VolumeOptions{Subpath: "shop"}

	for _, test := range []struct {
		name, image string
		mount       mount.Mount
		seen        Program
		want        string // the directory
	}{
		{name: "a volume", image: "postgres", mount: named(data), want: "pg"},
		{name: "a volume above the files", image: "postgres", mount: named("/var/lib/postgresql/"), want: "pg/data"},
		{name: "a subpath of a volume", image: "postgres", mount: withSubpath, want: "pg/shop"},
		{name: "a volume beside them", image: "postgres", mount: named(data + "-dumps")},
		{name: "an anonymous volume", image: "postgres", mount: mount.Mount{Type: mount.TypeVolume, Target: data}},
		{name: "a bind", image: "postgres", mount: mount.Mount{Type: mount.TypeBind, Source: "/srv/pg/", Target: data}, want: "/srv/pg"},
		{name: "a bound folder", image: "postgres", mount: withOptions(map[string]string{"type": "none", "o": "bind", "device": "/srv/pg"}), want: "/srv/pg"},
		{name: "NFS", image: "postgres", mount: withOptions(map[string]string{"type": "nfs", "o": "rw,addr=nas", "device": ":/pg"}), want: "nas:/pg"},
		{name: "read-only", image: "postgres", mount: mount.Mount{Type: mount.TypeVolume, Source: "pg", Target: data, ReadOnly: true}, want: none},
		{name: "another image", image: "acme/db", mount: named(data), want: none},
		{name: "one that a node has seen", image: "acme/db", mount: named(data), seen: Program{Name: "postgres"}, want: "pg"},
		{name: "with a directory of its own", image: "acme/db", mount: named("/pg"), seen: Program{"postgres", "/pg/17"}, want: "pg/17"},
	} {
		t.Run(test.name, func(t *testing.T) {
			server, found := ServerOf(&swarm.ContainerSpec{Image: test.image, Mounts: []mount.Mount{test.mount}}, test.seen)
			got := server.Directory
			if !found {
				got = none
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestDirectoryThatACommandNames(t *testing.T) {
	const pgdata = "/var/lib/postgresql/data"

	for _, test := range []struct {
		name, image, command, env string
		inShell                   bool
		want                      string
	}{
		{name: "the next word", image: "postgres", command: "postgres -D /pg/", env: "PGDATA=/other", want: "/pg"},
		{name: "attached", image: "postgres", command: "-D/pg", want: "/pg"},
		{name: "a setting overrides -D", image: "postgres", command: "-c data_directory=/pg -D /etc/pg", want: "/pg"},
		{name: "a configuration file", image: "postgres", command: "-c config_file=/etc/pg.conf", want: pgdata},
		{name: "a client", image: "postgres", command: "pg_basebackup -D /backup", want: pgdata},
		{name: "a script", image: "redis", command: "/backup.sh --dir /dumps", want: "/data"},
		{name: "a variable of the service", image: "postgres", command: `exec postgres -D "/pg/$NAME"`, inShell: true, env: "NAME=a", want: "/pg/a"},
		{name: "a variable of the image", image: "postgres", command: "postgres -D $PGDATA", inShell: true, want: pgdata},
		{name: "no value", image: "postgres", command: "postgres -D", want: pgdata},
		{name: "the last one counts", image: "mariadb", command: "--datadir=/a --datadir /b", want: "/b"},
		{name: "MongoDB", image: "mongo", command: "mongod --dbpath=/db --directoryperdb", want: "/db"},
		{name: "Valkey", image: "valkey", command: "valkey-server /etc/valkey.conf --dir /kv", want: "/kv"},
		{name: "a relative path", image: "redis", command: "--dir ./a", want: "/data"},
		{name: "Elasticsearch", image: "elasticsearch", command: "elasticsearch -Epath.data=/es", want: "/es"},
	} {
		t.Run(test.name, func(t *testing.T) {
			container := &swarm.ContainerSpec{Image: test.image, Args: strings.Fields(test.command), Env: strings.Fields(test.env)}
			if test.inShell {
				container.Args = []string{"sh", "-c", test.command}
			}

			if _, got := DatabaseDirectory(container); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
