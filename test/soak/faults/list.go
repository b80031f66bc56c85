package faults

// fault is told in lines of the shell, with the functions of prelude. $S is its name, and that of its service.
type fault struct {
	name      string
	plant     string
	ask       string // default: skein why $S
	check     string // of the finding
	says      string // in its text; variables are expanded
	person    string // sets the variables that the command needs
	works     string // fails while the fault is there, without asking why or doctor; default: steady
	undo      string
	mayExit   int    // a further exit code of the command that is no failure
	simulated string // what is not real
}

const prelude = `
create() { skein service create -d --name $S --restart-delay 2s --stop-grace-period 1s "$@"; }
tasks() { skein service ps $S --filter desired-state=running --format '{{.ID}} {{.CurrentState}}' | cut -d' ' -f1,2; }
steady() { a=$(tasks) && [ -n "$a" ] && ! echo "$a" | grep -v Running && sleep 4 && [ "$a" = "$(tasks)" ]; }
await() { until "$@"; do sleep 1; done; }
on() { n=$1; shift; skein dev shell --name $C $n -- "$@"; }
`

// serviceFaults run side by side.
var serviceFaults = []fault{
	{name: "no-memory", plant: `create --constraint node.hostname==$C-n2 --reserve-memory 4096G $APP`, check: "reserve-memory", says: "4 TiB"},
	{name: "no-gpu", plant: `create --generic-resource gpu=1 $APP`, check: "generic-resource", says: "1 gpu"},
	{name: "no-label", plant: `create --constraint "node.labels.rack==Bob's rack" $APP`, check: "constraint", says: "0 of 3"},
	{name: "replicas-per-node", plant: `create --replicas 4 --replicas-max-per-node 1 $APP`, check: "max-replicas", says: "4 replicas"},
	{name: "port-of-replica", plant: `create --replicas 4 -p mode=host,published=9001,target=8080 $APP`, check: "host-port", says: "9001/tcp"},
	{name: "port-of-process", check: "port-taken", says: "app (pid", undo: `skein rm -f squatter`,
		plant: `skein run -d --name squatter --network host -e LISTEN=:9002 $APP; await app get http://$N1:9002
			create --constraint node.hostname==$C-n1 -p mode=host,published=9002,target=8080 $APP`},
	{name: "architecture", plant: `create $REGISTRY/app:s390x`, check: "platform", says: "s390x", person: `IMAGE=$APP`},
	{name: "no-such-tag", plant: `create $REGISTRY/app:v9`, check: "image-missing", says: "app:v9", person: `IMAGE=$APP`},
	{name: "private-image", plant: `create $PRIVATE/app:private`, check: "registry-login", says: "$PRIVATE", person: `ACCOUNT=ann PASSWORD=sesame`},
	{name: "memory-limit", plant: `create --limit-memory 48M -e MIB=60 $APP`, check: "out-of-memory", says: "48MiB"},
	{name: "entrypoint", plant: `create --entrypoint /start.sh $APP`, check: "command", says: "/start.sh"},
	{name: "unknown-user", plant: `create --user www $APP`, check: "user", says: "www"},
	{name: "bind-source", plant: `create --constraint node.hostname==$C-n2 --mount 'type=bind,src=/run/my $data; x,dst=/data' $APP`, check: "bind-source", says: "$C-n2"},
	{name: "sysctl", plant: `create --sysctl net.ipv4.tcp_tw_recycle=1 $APP`, check: "sysctl", says: "tcp_tw_recycle"},
	{name: "slow-start", check: "unhealthy", says: "connection refused",
		plant: `printf 'FROM %s\nHEALTHCHECK --interval=1s CMD ["/app", "get", "http://127.0.0.1:8080"]' $APP | skein build -t $REGISTRY/app:checked -
			skein push $REGISTRY/app:checked; create -e DELAY=10s $REGISTRY/app:checked`},
	{name: "target-port", plant: `create -p 9003:80 $APP`, check: "target-port", says: "listens on 8080", works: `app get http://$N1:9003`},
	{name: "loopback", plant: `create -p 9004:8080 -e LISTEN=127.0.0.1:8080 $APP`, check: "loopback", says: "127.0.0.1:8080", person: `SETTING=LISTEN=:8080`, works: `app get http://$N1:9004`},
	{name: "read-only-root", plant: `create --read-only -e WRITE=/app.pid $APP`, check: "read-only", says: "/app.pid"},
	{name: "bad-update", plant: `create $APP; await steady; skein service update -d --args=--fast $S; await eval 'skein service inspect $S | grep paused'`, check: "crash", says: "unknown argument --fast"},
	{name: "job-as-service", plant: `create $APP done`, check: "exits", says: "exits with code 0",
		works: `a=$(skein service ps -q $S); sleep 10; [ "$a" = "$(skein service ps -q $S)" ]`},
	{name: "cpu-limit", plant: `create --limit-cpu 900 $APP`, check: "cpu-limit", says: "900 CPUs"},
	{name: "log-collector", plant: `create --log-driver syslog --log-opt syslog-address=tcp://127.0.0.1:9005 $APP`, check: "log-driver", says: "127.0.0.1:9005"},
	{name: "network-full", plant: `skein network create -d overlay --subnet 192.168.77.0/29 --label skein.network.grow=off tiny; create --network tiny --replicas 7 $APP`, check: "network-full", says: "192.168.77.0/29"},
	{name: "volume-elsewhere", check: "volume", says: "$C-n2",
		plant: `create --constraint node.hostname==$C-n2 --mount src=data,dst=/data $APP; await steady
			skein service update -d --constraint-rm node.hostname==$C-n2 --constraint-add node.hostname==$C-n1 $S`},
	{name: "route-port", plant: `create --route shop.test,https=off $APP`, check: "target-port", says: "route shop.test", works: `curl -fm 5 --resolve shop.test:80:$N1 http://shop.test`},
	{name: "certificate-expired", plant: `create --route safe.test:8080 $APP; curl -fo old.pem $HELPER/certificate/20s; skein certificate add old.pem; cp old.pem trusted.pem`,
		check: "certificate", says: "is expired", person: `curl -fo trusted.pem $HELPER/certificate/24h; CHAIN_FILE=trusted.pem KEY_FILE=key.pem; sed '1,/END CERT/d' trusted.pem >key.pem; sed -i '/BEGIN PRIV/,$d' trusted.pem`,
		works: `curl -fm 5 --cacert trusted.pem --resolve safe.test:443:$N1 https://safe.test`},
	{name: "frozen-job", plant: `create --mode replicated-job --restart-condition none -l skein.freeze=on -l 'skein.cron.schedule=@every 10s' $APP done`, check: "frozen", says: "@every 10s", works: `skein cron history $S | grep succeeded`},
}

const (
	doctor    = "skein doctor"
	whyN3     = "skein why $C-n3"
	onN3      = `create --constraint node.hostname==$C-n3 -p 9010:8080 $APP; await app get http://$N1:9010; `
	noSystemd = "systemctl is a stand-in that runs skein dev start"
)

// nodeFaults run one after the other.
var nodeFaults = []fault{
	{name: "drained", plant: `skein node update --availability drain $C-n3; create --constraint node.hostname==$C-n3 $APP`, check: "node-availability", says: "$C-n3 is set to drain",
		undo: `skein node update --availability active $C-n3`},
	{name: "token-expired", plant: `skein user create ci --role read; skein token create ci --ttl 1s >$S.out`, ask: `SKEIN_TOKEN=$(cat $S.out) skein why $C-n1`,
		check: "token", says: "expired", person: `NAME=ci`, works: `SKEIN_TOKEN=$(cat $S.out) skein service ls`},
	{name: "vxlan-blocked", plant: onN3 + `on n3 iptables -A INPUT -p udp --dport 4789 -j DROP`, ask: doctor, check: "firewall", says: "UDP port 4789 between $C-n3",
		works: `app get http://$N1:9010`, undo: `on n3 iptables -F INPUT`},
	{name: "gossip-blocked", plant: `on n3 iptables -A INPUT -p udp --dport 2377 -j DROP`, ask: whyN3, check: "firewall", says: "UDP port 2377 between $C-n3",
		works: `on n3 iptables -Z; sleep 3; on n3 iptables -vS INPUT | grep -e '-c 0 0 -j DROP'`, undo: `on n3 iptables -F INPUT`},
	{name: "tcp-blocked", plant: onN3 + `on n3 iptables -A INPUT -p tcp --dport 2377 -j DROP`, ask: doctor, check: "firewall", says: "TCP port 2377 of $C-n3",
		works: `timeout 10 skein exec $S /app done`, undo: `on n3 iptables -F INPUT`},
	{name: "forwarding-off", plant: `on n3 sysctl -w net.ipv4.ip_forward=0`, check: "network-drift", says: "ip_forward", mayExit: 1, // "something differed"
		ask:   `[ -e $S.out ] || on n3 sysctl -qw net.ipv4.ip_forward=0; skein doctor`,
		works: `[ -e $S.out ] || on n3 sysctl -qw net.ipv4.ip_forward=0; on n3 grep 1 /proc/sys/net/ipv4/ip_forward`, simulated: "planted anew until the command runs, since nodes mend it by themselves"},
	{name: "clock", plant: `: >skewed`, ask: `SKEIN_HOST=unix://$PWD/skew.sock skein doctor`, check: "clock", says: "$C-n3: its clock is", works: `[ ! -e skewed ]`,
		simulated: "a proxy shifts the times in the node's report; timedatectl is a stand-in"},
	{name: "disk-full", plant: `on n3 skein run $APP fill || :`, ask: doctor, check: "disk", says: "$C-n3: the disk", works: `on n3 skein run --rm $APP done && on n3 skein pull $REGISTRY/app:other`,
		undo: `on n3 skein container prune -f`},
	{name: "cgroup-unmounted", plant: `on n3 umount /sys/fs/cgroup/pids`, ask: doctor, check: "cgroups", says: "pids", works: `on n3 test -e /sys/fs/cgroup/pids/tasks && on n3 skein run --rm --pids-limit 50 $APP done`},
	{name: "mtu", plant: `on n3 ip link set eth0 mtu 1400`, ask: whyN3, check: "mtu", says: "MTU 1400", works: `on n3 ip link show eth0 | grep 'mtu 1500'`},
	{name: "daemon-killed", plant: `kill -9 $(cat $DEV/n3/daemon.pid)`, ask: whyN3, check: "node-down", says: "daemon is stopped", works: `skein node ls | grep "$C-n3.*Ready"`, simulated: noSystemd},
	{name: "two-managers", plant: `skein node promote $C-n2`, ask: doctor, check: "quorum-margin", says: "2 of 2", works: `[ $(skein node ls | grep -c 'Leader\|Reachable') = 3 ]`},
	{name: "quorum-lost", ask: doctor, check: "quorum", says: "1 of 3", works: `skein node update --label-add mended=yes $C-n1`, simulated: noSystemd,
		plant: `skein node promote $C-n2 $C-n3; await eval '[ $(skein node ls | grep -c "Leader\|Reachable") = 3 ]'; kill -9 $(cat $DEV/n2/daemon.pid) $(cat $DEV/n3/daemon.pid)`},
}
