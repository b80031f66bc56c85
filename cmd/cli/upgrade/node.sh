# Runs as root on a machine. Without arguments it prints how Skein is installed.
# With a SHA-256 it installs its standard input in that way. A machine without Skein needs the format too: deb or rpm.
set -eu
export PATH="$PATH:/usr/sbin:/sbin" DEBIAN_FRONTEND=noninteractive
first_format=${2:-}

find_installation() {
	exe=$(systemctl show -p ExecStart skein.service | sed -n 's/.*{ path=\([^;]*\) ;.*/\1/p')
	case $exe in
	*/skein) ;;
	*) echo "no skein.service of systemd starts a binary named skein here: use --exec" >&2; exit 1 ;;
	esac
	format=binary
	if dpkg -S "$exe" >/dev/null 2>&1; then
		format=deb
	elif rpm -qf "$exe" >/dev/null 2>&1; then
		format=rpm
	fi
}

# The machine may be installing its own updates, and has the lock then.
apt() { apt-get -y -o DPkg::Lock::Timeout=300 "$@" 9>&-; }

install_deb() {
	if [ -n "$first_format" ]; then
		apt install --reinstall --no-install-recommends --no-remove "$file"
		return
	fi
	# Here apt only waits. It would refuse to install if Skein is on hold or another package is broken, and its hooks restart other services.
	apt check || true
	dpkg -i "$file"
}

if [ $# = 0 ]; then
	find_installation
	echo $format
	exit
elif [ -n "$first_format" ]; then
	format=$first_format
	dir=$(mktemp -d /var/tmp/skein.XXXXXX)
	chmod 755 "$dir" # apt reads as a user of its own
else
	find_installation
	# Beside the binary, so that a rename replaces it.
	dir=$(mktemp -d "$exe.XXXXXX")
fi
trap 'rm -rf "$dir"' EXIT
file=$dir/skein.$format
cat >"$file"
echo "$1  $file" | sha256sum -c >/dev/null

# The install goes on if the login ends, so it writes to a file. The next run waits for it.
exec 9>/run/skein-machine.lock
flock 9
trap '' HUP
exec 3>&2 >"$dir/log" 2>&1
trap '[ $? = 0 ] || tail -n 15 "$dir/log" >&3 || true; rm -rf "$dir"' EXIT
case $format in
deb) install_deb ;;
# The package has no signature, which RPM 6 demands. Its checksum was checked above.
rpm) rpm -U --nosignature --oldpackage --replacepkgs "$file" ;;
binary)
	chmod 755 "$file"
	if ! "$file" --version; then
		echo "the new binary does not start on this machine, so the old one stays: if it is dynamically linked, build it with CGO_ENABLED=0"
		exit 1
	fi
	if ! cmp -s "$file" "$exe"; then
		# Never overwritten: it may be the file that the other nodes are about to get.
		former=$exe-$("$exe" --version | sed 's/.* //')
		[ -e "$former" ] || cp -p "$exe" "$former"
		sync "$file"
		mv "$file" "$exe"
	fi
	# A downgrade to one of the first releases has left this, which turns off the wait for the daemon to be ready.
	rm -f /etc/systemd/system/skein.service.d/skein-upgrade.conf
	systemctl daemon-reload
	systemctl restart skein.service
	;;
esac
# "machine add" starts the daemon in a step of its own.
[ -n "$first_format" ] || systemctl start skein.service
