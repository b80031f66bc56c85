package redisargs

import (
	"strings"
	"testing"
)

func TestSavesNothing(t *testing.T) {
	for _, test := range []struct {
		name    string
		command string // with commas between the arguments
		env     string
		want    bool
	}{
		{name: "the default", command: "docker-entrypoint.sh,redis-server"},
		{name: "an empty value", command: "redis-server,--save,", want: true},
		{name: "only options", command: "--save,,--appendonly,no", want: true},
		{name: "options after the entrypoint", command: "/usr/local/bin/docker-entrypoint.sh,--save,", want: true},
		{name: "Valkey under tini", command: "tini,--,docker-entrypoint.sh,valkey-server,--save,", want: true},
		{name: "quotes that no shell has removed", command: `redis-server,--save,""`, want: true},
		{name: "name and value in one argument", command: "redis-server,--save ''", want: true},
		{name: "upper case", command: "redis-server,--SAVE,,--appendonly,NO", want: true},
		{name: "an earlier schedule", command: "redis-server,--save,60,1,--save,", want: true},
		{name: "a later schedule", command: "redis-server,--save,,--Save 60 1"},
		{name: "no value", command: "redis-server,--save"},
		{name: "an append-only file", command: "redis-server,--save,,--appendonly,yes"},
		{name: "the same in one argument", command: "redis-server,--AppendOnly Yes,--save,"},
		{name: "a configuration file", command: "redis-server,/etc/settings,--save,"},
		{name: "an included file", command: "redis-server,--include,/etc/settings,--save,"},
		{name: "settings from the standard input", command: "redis-server,--save,,--port,1,-"},
		{name: "a member of a cluster", command: "redis-server,--save,,--cluster-enabled,yes"},
		{name: "a dump at the end", command: "redis-server,--save,,--shutdown-on-sigterm,save now"},
		{name: "a shell", command: `sh,-c,redis-server --save ""`},
		{name: "a script", command: "/start.sh,redis-server,--save,"},
		{name: "arguments in a variable", command: "redis-server,--save,", env: "REDIS_ARGS=--appendonly"},
		{name: "flags in a variable", command: "valkey-server,--save,", env: "VALKEY_EXTRA_FLAGS=--appendonly"},
		{name: "other variables", command: "redis-server,--save,", env: "REDIS_VERSION=8 REDIS_ARGS= JAVA_OPTS=-x", want: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := SavesNothing(strings.Split(test.command, ","), strings.Fields(test.env)); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
