# shellcheck shell=bash
# What the scripts of docs/frameworks can call, beside library.sh. README.md describes the main ones.

# standin NAME IMAGE imports test/manual/standins/NAME under the name of the official image.
standin() {
	local variable=SKEIN_STANDIN_${1^^} changes
	mapfile -t changes <"${!variable:?test/run -long sets it}/config"
	skein import "${changes[@]/#/--change=}" "${!variable}/root.tar" "$2" >/dev/null
}

turn_on_https() { skein certificate acme set https://acme-v02.api.letsencrypt.org/directory --email ops@example.com --accept-terms; }

# add_backup_target adds the target that the recipes' Compose files name.
add_backup_target() {
	skein swarm recovery-key ~/recovery.key
	skein backup target set --recovery-key ~/recovery.key offsite s3://backups/shop/
}

# start_s3 runs SeaweedFS outside the nodes, with the private bucket shop-uploads, and fills in the pages' endpoint and keys.
# It sets $s3_endpoint, $s3_key and $s3_secret.
start_s3() {
	local address
	address=$(getent hosts nas.example.com | cut -d' ' -f1)
	s3_endpoint=http://$address:8333 s3_key=shop s3_secret=sesame
	fill https://s3.example.com "$s3_endpoint"
	fill YOUR-KEY $s3_key
	fill YOUR-SECRET $s3_secret

	mkdir /mnt/s3
	jq -n --arg key $s3_key --arg secret $s3_secret \
		'{identities: [{name: "shop", credentials: [{accessKey: $key, secretKey: $secret}], actions: ["Admin", "Read", "Write", "List"]}]}' >/mnt/s3.json

	# It ends with this script, and gets its own /tmp, because its sockets there have fixed names.
	# Without "env -i" it would also accept the keys of the mock that stores the backups.
	setpriv --pdeathsig KILL unshare --mount sh -c 'mount -t tmpfs tmpfs /tmp && exec env -i "$@"' - \
		"${SKEIN_S3_PROGRAMS:?add the page to s3Pages}/conda/bin/weed" server -dir=/mnt/s3 -ip=127.0.0.1 \
		-master.telemetry=false -master.volumeSizeLimitMB=16 -volume.max=40 -volume.preStopSeconds=0 \
		-s3 -s3.ip.bind="$address" -s3.port.iceberg=0 -s3.config=/mnt/s3.json >~/s3.log 2>&1 3>&- &
	await '' bucket mkdir

	# An upload proves little about the app's client, unless the server checks its signature.
	s3_secret=wrong refused SignatureDoesNotMatch bucket lsf
}

# bucket COMMAND [FILE] runs a command of rclone on the bucket of start_s3, as in "bucket lsf" or "bucket cat photo.txt".
bucket() {
	env -i RCLONE_S3_PROVIDER=Other RCLONE_S3_ENDPOINT="$s3_endpoint" RCLONE_S3_ACCESS_KEY_ID="$s3_key" RCLONE_S3_SECRET_ACCESS_KEY="$s3_secret" \
		"$SKEIN_S3_PROGRAMS/conda/bin/rclone" --config /dev/null --retries 1 --low-level-retries 1 "$1" ":s3:shop-uploads/${2-}"
}

# project NAME copies the app of test/manual/testdata/frameworks/NAME here, and the page's Compose file over it.
project() {
	cp -r "$REPOSITORY/test/manual/testdata/frameworks/$1/." .
	cp -r "$REPOSITORY/docs/frameworks/$1/." .
}

# visit NODE PATH [CURL-ARGUMENT...] prints a page of the app, and fails unless its status is below 400.
visit() {
	curl -fsS -m 60 --connect-to "::${NODE_ADDRESS%.*}.${1#n}" "https://shop.example.com$2" "${@:3}"
}

# start_traffic VISITOR calls "VISITOR NODE" again and again for each node, side by side, until stop_traffic.
# A visitor fails by its exit status. It runs without "set -e", so join its steps with &&.
start_traffic() {
	local node
	rm -f ~/traffic.*
	touch ~/traffic.{good,failed}
	visitors=()

	for node in n1 n2 n3; do
		keep_visiting "$1" $node &
		visitors+=($!)
	done

	await . cat ~/traffic.good
}

keep_visiting() {
	local output
	while [ ! -e ~/traffic.stop ]; do
		if output=$("$1" "$2" 2>&1 >/dev/null); then
			echo "$2" >>~/traffic.good
		else
			echo "[${SECONDS}s] through $2: $output" >>~/traffic.failed
		fi
		sleep 0.2 # the pace of a visitor
	done
}

# stop_traffic WHAT prints how many visits have failed during WHAT.
stop_traffic() {
	touch ~/traffic.stop
	wait "${visitors[@]}"
	echo "[${SECONDS}s] $1: $(wc -l <~/traffic.good) good visits, $(grep -c '^\[' ~/traffic.failed) failed"
}

# require_no_failed_visit WHAT stops the traffic, which must have gone through every node without a failure.
require_no_failed_visit() {
	stop_traffic "$1"
	[ ! -s ~/traffic.failed ] || fail "visits failed during $1: $(head -n 20 ~/traffic.failed)"
	prints '^3$' eval 'sort -u ~/traffic.good | wc -l'
}
