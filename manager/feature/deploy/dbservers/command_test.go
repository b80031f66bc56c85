package dbservers

import "testing"

func TestRoleOf(t *testing.T) {
	for _, test := range []struct {
		name    string
		command []string
		want    role
	}{
		{"the image's own", nil, server},
		{"only options", []string{"-c", "max_connections=200"}, server},
		{"an option that ends like a client", []string{"--socket=/run/mysql"}, server},
		{"the entrypoint and a path", []string{"docker-entrypoint.sh", "/usr/sbin/mysqld"}, server},
		{"one command of a shell", []string{"sh", "-c", "exec redis-server --requirepass $PASSWORD\n"}, server},
		{"a client", []string{"pg_basebackup", "-D", "/backup"}, client},
		{"a client in a shell", []string{"/bin/bash", "-c", "pg_dump shop >/dump"}, client},
		{"a client before a server", []string{"sh", "-c", "pg_basebackup && postgres"}, unclear},
		{"a script", []string{"/backup.sh"}, unclear},
		{"other files", []string{"--datadir=/var/lib/mysql/b"}, unclear},
		{"a configuration file", []string{"redis-server", "/etc/redis.conf"}, unclear},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := roleOf(test.command); got != test.want {
				t.Errorf("got role %d, want %d", got, test.want)
			}
		})
	}
}
