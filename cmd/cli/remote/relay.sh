# The machine's end of a login: it runs many commands at once over one standard input and output. DESIGN.md has the protocol.
# The client sets $boundary and $window. Descriptors: 3 is the lock on 4, the login's output; 5 and 6 are a stream's queues.

# Chunks can hold secrets and the disk can be full, so memory is preferred.
root=$(mktemp -d /dev/shm/skein-ssh.XXXXXX 2>/dev/null || mktemp -d) || exit
trap 'rm -rf "$root"' EXIT
mkfifo "$root/lock" || exit
exec 3<>"$root/lock" 4>&1 >/dev/null
echo >&3
has_perl=$(perl -e 'print "yes"' </dev/null 2>/dev/null)

# send KIND NUMBER [COMMAND...] writes one frame, whose body is the output of the command.
send() {
	trap '' PIPE # Dying with the lock would block all other streams for ever.
	read -r _ <&3
	echo "$1 $id $2"
	shift 2
	"$@"
	sent=$?
	echo "$boundary"
	echo >&3
	trap - PIPE
	return $sent
} >&4

# feed prints the chunks that the client has sent to a stream.
feed() {
	while read -r slot <&5 && [ "$slot" != end ]; do
		cat "$dir/in$slot" || return
		send free "$slot"
	done
}

# drain sends its input to the client, at most $window chunks ahead of the reader. It fails unless it has sent everything.
drain() {
	export id window boundary
	# Perl, which every Debian and Ubuntu has, spares the two processes for each chunk that the loop below needs.
	[ -z "$has_perl" ] || exec perl -e '
		$SIG{PIPE} = "IGNORE";
		open(LOCK, "+<&=3") && open(STDOUT, ">&4") && open(CREDIT, "<&=6") or exit 1;
		binmode($_) for (STDIN, STDOUT, LOCK);
		$| = 1;
		while ($size = sysread(STDIN, $chunk, 65536)) {
			sysread(LOCK, $token, 1);
			$sent = print "data $ENV{id} 0\n$chunk$ENV{boundary}\n";
			syswrite(LOCK, $token);
			exit 1 unless $sent;
			$chunks++;
			exit 1 if $chunks >= $ENV{window} && <CREDIT> ne "more\n";
		}
		exit(defined $size ? 0 : 1);'
	while true; do
		dd bs=65536 count=1 of="$dir/out" || return
		[ -s "$dir/out" ] || return 0
		send data 0 cat "$dir/out" || return
		if [ "$window" -gt 1 ]; then
			window=$((window - 1))
		else
			read -r credit <&6
			[ "$credit" = more ] || return
		fi
	done
}

# execute runs a stream's command. A command that writes its process id to $SKEIN_PID_FILE is hung up on when the stream closes.
execute() {
	eval "set -- $(printf %b "$argument")"
	SKEIN_PID_FILE=$dir/pid "$@" 2>"$dir/errors" 3>&- 4>&- 5>&- 6>&-
	echo $? >"$dir/status"
	echo end >&5
}

stream() {
	send opened 0
	if feed | execute | drain && read -r status <"$dir/status"; then
		send exit "$status" tail -c 2000 "$dir/errors"
	else
		send exit 1 echo "the output was cut off: check that ${root%/*} has free space"
	fi
}

# Queues are opened for reading too, so that writing to one whose stream has ended does not block.
close_stream() {
	echo end 1<>"$dir/input"
	echo end 1<>"$dir/credit"
	if [ ! -e "$dir/status" ] && read -r pid <"$dir/pid"; then
		kill -HUP "$pid"
	fi
	rm -rf "$dir"
} 2>/dev/null

# The heartbeat comes unasked, because a question could wait for long behind an upload.
id=0
while sleep 1 && kill -0 $$; do
	send alive 0
done 2>/dev/null &

trap 'for dir in "$root"/*/; do close_stream; done; rm -rf "$root"' EXIT
trap 'exit 1' HUP TERM PIPE

# This loop never waits for a command, so a stream that is stuck holds up no other.
while read -r request id argument; do
	dir=$root/$id
	case $request in
	open)
		mkdir "$dir" && mkfifo "$dir/input" "$dir/credit" || exit
		{ stream & } 5<>"$dir/input" 6<>"$dir/credit" 2>/dev/null
		;;
	data)
		slot=${argument% *}
		size=${argument#* }
		dd bs="$size" count=1 iflag=fullblock status=none of="$dir/in$slot" || exit
		echo "$slot" 1<>"$dir/input"
		;;
	end) echo end 1<>"$dir/input" ;;
	more) echo more 2>/dev/null 1<>"$dir/credit" ;; # The stream may be closed by now.
	close) close_stream ;;
	esac
done
