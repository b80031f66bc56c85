package redisargs

import (
	"strings"
	"testing"
)

func TestAsksForPersistence(t *testing.T) {
	for _, test := range []struct {
		name    string
		command string // with commas between the arguments
		env     string
		want    bool
	}{
		{name: "no command"},
		{name: "the default", command: "docker-entrypoint.sh,redis-server"},
		{name: "other options", command: "redis-server,--maxmemory,64mb,--requirepass,yes"},
		{name: "an append-only file", command: "redis-server,--appendonly,yes", want: true},
		{name: "only options", command: "--appendonly,yes", want: true},
		{name: "one argument in upper case", command: "valkey-server,--AppendOnly YES", want: true},
		{name: "no append-only file", command: "redis-server,--appendonly,no"},
		{name: "turned off again", command: "redis-server,--appendonly,yes,--appendonly,no"},
		{name: "a rule", command: "redis-server,--save,60,1", want: true},
		{name: "a rule in one argument", command: "redis-server,--save,60 1,--appendonly,no", want: true},
		{name: "an empty rule", command: "redis-server,--save,"},
		{name: "an empty rule before an option", command: `redis-server,--save,"",--port,6379`},
		{name: "an empty rule after a rule", command: "redis-server,--save,60,1,--save,"},
		{name: "an empty rule and an append-only file", command: "redis-server,--save,,--appendonly,yes", want: true},
		{name: "a configuration file", command: "redis-server,/etc/redis.conf"},
		{name: "an option after a configuration file", command: "redis-server,/etc/redis.conf,--appendonly,yes", want: true},
		{name: "a shell", command: `sh,-c,exec redis-server --requirepass "$PASSWORD" --appendonly "yes";`, want: true},
		{name: "a shell with several lines", command: "sh,-c,redis-server \\\n --save \\\n '60 1'", want: true},
		{name: "a shell that saves nothing", command: `sh,-c,redis-server --save "" --appendonly no`},
		{name: "arguments in a variable", env: "REDIS_ARGS=--save 60 1", want: true},
		{name: "flags in a variable", env: "VALKEY_EXTRA_FLAGS=--appendonly yes", want: true},
		{name: "other flags in a variable", env: "VALKEY_EXTRA_FLAGS=--maxmemory 64mb"},
		{name: "a switch", env: "REDIS_AOF_ENABLED=yes", want: true},
		{name: "a switch that is off", env: "REDIS_AOF_ENABLED=no"},
		{name: "a variable of another program", env: "JAVA_OPTS=--save 60 1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			command, env := strings.Split(test.command, ","), []string{test.env}
			if got := AsksForPersistence(command, env); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
			if test.want && SavesNothing(command, env) {
				t.Error("its files would be deleted, because it also counts as saving nothing")
			}
		})
	}
}
