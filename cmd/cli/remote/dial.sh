# dial.sh skein|docker [SOCKET] connects its standard input and output to a daemon.
echo $$ >"$SKEIN_PID_FILE" || exit
host=${2:+unix://$2}
if [ "$1" = skein ] && program=$(command -v skein); then
	# The socket is always named, since the account may have a context of its own.
	host=${host:-${SKEIN_HOST:-${DOCKER_HOST:-unix:///run/skein/skein.sock}}}
elif ! program=$(command -v docker); then
	echo "$1 is not installed on $(uname -n), or is not in the account's PATH" >&2
	exit 127
fi
# A rootless Docker is found through the account's context, which sudo would lose.
address=${host:-$("$program" context inspect --format '{{.Endpoints.docker.Host}}' </dev/null 2>/dev/null)}
socket=${address#unix://}
if [ -S "$socket" ] && [ ! -w "$socket" ] && sudo -n true 2>/dev/null; then
	exec sudo -n "$program" -H "$address" system dial-stdio
fi
exec "$program" ${host:+-H "$host"} system dial-stdio
