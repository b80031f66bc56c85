# Runs as root on a machine. Each verb can be run again after it was cut off.
set -eu
export PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin LC_ALL=C
has() { command -v "$1" >/dev/null; }
opened=/etc/skein/firewall # what we have added to the firewall, one rule a line
trial=/etc/skein/firewall.trial # those of them that are only there for a test
config_file=/etc/skein/daemon.json
node_file=/var/lib/skein/cluster/certificates/node.pem

firewall_kind() {
	if has firewall-cmd && firewall-cmd -q --state 2>/dev/null; then
		echo firewalld
	elif has ufw && grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf; then
		echo ufw
	fi
}

free_kib() {
	dir=$1
	while [ ! -d "$dir" ]; do dir=$(dirname "$dir"); done
	df -Pk "$dir" | awk 'NR == 2 { print $4 }'
}

# identity says which machine and which node this is. Clones of one image may share a machine ID, but not a name.
identity() {
	echo "machine=$({ cat /etc/machine-id 2>/dev/null || true; uname -n; } | sha256sum | cut -c 1-32)"
	! systemctl -q is-active skein 2>/dev/null || echo running=yes
	# The file also has the node's private key, which stays here.
	[ ! -e $node_file ] || echo "certificate=$(awk '/END CERTIFICATE/ { exit } inside { printf "%s", $0 } /BEGIN CERTIFICATE/ { inside = 1 }' $node_file)"
}

can_encrypt() {
	(: </dev/net/tun) 2>/dev/null || [ -d /sys/module/wireguard ] || modprobe -qn wireguard 2>/dev/null
}

has_memory_controller() {
	grep -qsw memory /sys/fs/cgroup/cgroup.controllers || [ -e /sys/fs/cgroup/memory/memory.limit_in_bytes ]
}

# web_server prints the name of another program that listens on port 80 or 443.
web_server() {
	! has ss || ss -Hltnp '( sport = :80 or sport = :443 )' | awk -F '"' '!/"skein/ { print ($2 == "" ? "a program" : $2); exit }'
}

facts() {
	echo "hostname=$(uname -n)"
	echo "system=$(uname -s)"
	echo "kernel=$(uname -r)"
	echo "arch=$(uname -m)"
	echo "boot=$(cat /proc/sys/kernel/random/boot_id)"
	echo "ssh=$SSH_CONNECTION"
	echo "firewall=$(firewall_kind)"
	[ ! -e $trial ] || echo trial=yes
	echo "free=$(for dir in /usr/bin /var/tmp /var/lib/skein; do echo "$(free_kib $dir) $dir"; done | sort -n | head -n 1)"
	[ ! -d /run/systemd/system ] || echo systemd=yes
	if has dpkg; then echo format=deb; elif has rpm; then echo format=rpm; fi
	case $(dpkg-query -Wf '${db:Status-Status}' skein 2>/dev/null) in
	installed | '' | not-installed | config-files) ! has skein || echo installed=yes ;;
	esac
	! has skein || echo "version=$(skein --version 2>/dev/null | sed 's/.* //')"
	! systemctl -q is-active skein 2>/dev/null || echo running=yes
	! can_encrypt || echo encrypts=yes
	has_memory_controller || echo nomemory=yes
	echo "webserver=$(web_server)"
	! grep -qs ':0949 0*:0000 0A' /proc/net/tcp /proc/net/tcp6 || echo port2377=yes
	! has ip || ip -o -4 addr show scope global | awk '$2 !~ /^(docker|br-|skein|skgw|virbr|cni|podman|lxc|lxd)/ { sub("/.*", "", $4); print "address=" $4; print "device." $4 "=" $2 }'
	! has ip || ip -o -4 route show table all | awk '!/ dev (skein|skgw-)/ && NR <= 10000 { print "route=" $1 }'
}

# reach ADDRESS PORT ... tries a TCP connection to each pair, and prints those that are open or refuse it.
# A timeout and the lack of a route print nothing. Bash tells the errno only by the C library's text, which LC_ALL=C fixes.
reach() {
	while [ $# -ge 2 ]; do
		if failure=$(timeout 4 bash -c ': >"/dev/tcp/$0/$1"' "$1" "$2" 2>&1); then
			echo "open=$1 $2"
		else
			case $failure in *"Connection refused"*) echo "refused=$1 $2" ;; esac
		fi &
		shift 2
	done
	wait
}

# quietly goes on if the login ends: a package manager must not be cut off. Its output is shown if it fails.
quietly() {
	log=$(mktemp)
	status=0
	"$@" </dev/null >"$log" 2>&1 || status=$?
	[ $status = 0 ] || tail -n 15 "$log" >&2
	rm -f "$log"
	return $status
}

# A new machine often installs updates, and has the lock.
apt() { quietly env DEBIAN_FRONTEND=noninteractive apt-get -y -o DPkg::Lock::Timeout=300 "$@"; }

# install_restic installs what the package recommends for incremental backups. A new machine may have no package lists yet.
install_restic() {
	if has restic; then
		return 0
	elif has apt-get; then
		set -- -o Acquire::Retries=0 -o Acquire::http::Timeout=15
		apt "$@" install --no-install-recommends --no-remove restic ||
			{ apt "$@" update && apt "$@" install --no-install-recommends --no-remove restic; }
	else
		quietly dnf -y --setopt=timeout=15 --setopt=retries=1 install restic
	fi
}

start() {
	timeout 120 systemctl -q enable --now skein || { journalctl -qu skein -n 10 -o cat >&2; exit 1; }
}

read_config() {
	[ -e $config_file ] || return 0
	encoded=$(base64 -w 0 $config_file)
	echo "config=$encoded"
}

# reconfigure SIZE restarts the daemon with the standard input as its configuration.
reconfigure() {
	mkdir -p /etc/skein
	[ ! -e $config_file ] || cp -p $config_file $config_file.new # for its owner and mode
	cat >$config_file.new
	[ "$(wc -c <$config_file.new)" = "$1" ] # or else the login was cut off
	sync $config_file.new
	mv $config_file.new $config_file
	timeout 120 systemctl restart skein || { journalctl -qu skein -n 10 -o cat >&2; exit 1; }
}

# rules prints, for the nodes at these addresses, lines of: source, protocol, ports.
rules() {
	[ $# = 0 ] || echo "any tcp 80,443"
	for address; do
		if [ "$address" = any ]; then
			printf 'any tcp 2377\nany udp 51840\n'
			continue
		fi
		echo "$address tcp 2377,2378"
		echo "$address udp 2377,4789,51840,51841"
	done
}

# change add|remove reads rules. firewalld is not reloaded: that would drop what an admin has not saved.
change() {
	verb=$1
	set --
	# ufw is slow to start, so it is not asked to add the rules that it has.
	present=
	[ "$kind $verb" != "ufw add" ] || present=$(ufw show added </dev/null)
	while read -r from protocol ports; do
		if [ "$kind" = ufw ]; then
			case $present in *"ufw allow from $from to any port $ports proto $protocol comment 'skein'"*) continue ;; esac
			quietly ufw $([ "$verb" = add ] || echo delete) allow proto "$protocol" from "$from" to any port "$ports" comment skein
			continue
		fi
		case $from in
		any) source= ;;
		*:*) source="family=ipv6 source address=$from" ;;
		*) source="family=ipv4 source address=$from" ;;
		esac
		for port in $(echo "$ports" | tr , ' '); do
			set -- "$@" "--$verb-rich-rule=rule $source port port=$port protocol=$protocol accept"
		done
	done
	[ $# != 0 ] || return 0
	for zone in $({ firewall-cmd --get-default-zone; firewall-cmd --get-active-zones; } | awk '/^[^ ]/ && $1 !~ /^(trusted|docker|libvirt)/ { print $1 }' | sort -u); do
		quietly firewall-cmd --permanent --zone="$zone" "$@"
		quietly firewall-cmd --zone="$zone" "$@"
	done
}

# firewall ADDRESS... opens the cluster's ports to exactly these nodes. It switches no firewall on, and touches no other rule.
firewall() {
	kind=$(firewall_kind)
	[ -n "$kind" ] || return 0
	mkdir -p /etc/skein
	rm -f $trial
	rules "$@" >>$opened
	rules "$@" | change add
	sort -u $opened | grep -vxF "$(rules "$@")" | change remove
	rules "$@" >$opened.new
	mv $opened.new $opened
	[ $# != 0 ] || rm $opened
}

# admit ADDRESS opens the cluster's ports to one more node, and closes nothing.
admit() {
	kind=$(firewall_kind)
	[ -n "$kind" ] || return 0
	mkdir -p /etc/skein
	rm -f $trial
	rules "$1" >>$opened
	rules "$1" | change add
}

# begin_trial ADDRESS... opens the cluster's TCP ports to more sources, until end_trial.
# It notes the rules first. So if the command is killed, the next end_trial or firewall removes them.
begin_trial() {
	kind=$(firewall_kind)
	[ -n "$kind" ] || return 0
	mkdir -p /etc/skein
	touch $opened
	rules "$@" | grep ' tcp 2377' | grep -vxFf $opened >>$trial || true # grep fails if no rule is new
	cat $trial >>$opened
	change add <$trial
}

end_trial() {
	kind=$(firewall_kind)
	[ -n "$kind" ] && [ -e $trial ] || return 0
	sort -u $trial | change remove
	grep -svxFf $trial $opened >$opened.new || true # grep fails if no rule is left
	mv $opened.new $opened
	[ -s $opened ] || rm $opened
	rm $trial
	rmdir /etc/skein 2>/dev/null || true # only a new machine has nothing else there
}

uninstall() {
	firewall
	if dpkg -s skein >/dev/null 2>&1; then
		apt remove skein
	elif rpm -q skein >/dev/null 2>&1; then
		quietly rpm -e skein
	elif has skein; then
		# An earlier run may have removed the unit already.
		! systemctl cat skein >/dev/null 2>&1 || systemctl -q disable --now skein
		skein daemon uninstall
	fi
}

# The login ends first.
reboot() { systemd-run -q --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot; }

verb() { skein -H unix:///run/skein/skein.sock "$@"; }

case $1 in
install_restic | reconfigure | firewall | admit | begin_trial | end_trial | uninstall) # not beside one that was cut off, and goes on
	exec 9>/run/skein-machine.lock
	flock 9
	;;
esac
"$@" 9>&-
