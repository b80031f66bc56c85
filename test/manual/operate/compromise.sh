# The page is followed three times, each on a new cluster. n2 is the stolen machine, and n4 a node that the owner does not know.
# n1 always survives, because the host names and the ACME challenges lead to it.

address() { echo "${NODE_ADDRESS%.*}.${1#n}"; }
at() { (on "$1" && skein "${@:2}"); }
join_with() { at "$1" swarm join --advertise-addr "$(address "$1")" --token "$2" "$NODE_ADDRESS:2377"; }
create_limited_token() { skein swarm join-token create --role worker --ttl 1h --uses 5 | grep -o 'SWMTKN[^ ]*'; }
state_of() { at "$1" info -f '{{.Swarm.LocalNodeState}}'; }

promote() {
	skein node promote "$CLUSTER-$1"
	await '^reachable$' at "$1" node inspect -f '{{.ManagerStatus.Reachability}}' self
}

demote() {
	skein node demote "$CLUSTER-$1"
	await false at "$1" info -f '{{.Swarm.ControlAvailable}}'
}

dismiss() {
	await left at "$1" swarm leave
	skein node rm --force "$CLUSTER-$1"
}

# start_cluster sets survivors, the nodes that get traffic, and healthy, the manager on which the page is followed.
start_cluster() {
	cluster 3
	dismiss n4
	survivors=(n1 n3)
	healthy=n1
	[ "$stolen" != worker ] || return 0

	healthy=n3
	promote n2
	on n2
	demote n1 # so n2 leads
	if [ "$stolen" = manager ]; then
		promote n1
		promote n3
	else
		dismiss n3
		survivors=(n1)
	fi
}

site() { curl -fsS -m 60 --connect-to "::$(address "$1")" https://shop.example.com; }

deploy_shop() {
	skein swarm recovery-key recovery.key
	skein backup target set --recovery-key recovery.key offsite "$target"
	skein certificate acme set https://acme-v02.api.letsencrypt.org/directory --accept-terms
	skein page enable skein.example.com
	skein cluster set api.port=2376 encryption=on
	skein node update --label-add data=yes "$CLUSTER-n2"
	image shop-web
	cat >compose.yaml <<-END
		name: shop
		x-skein: {backup: {to: offsite, schedule: "off"}}
		services:
		  web:
		    image: shop-web
		    routes: [{host: shop.example.com, port: 8080}]
		    deploy: {mode: global, placement: {constraints: [node.hostname != $CLUSTER-n4]}}
		  db:
		    image: shop-web
		    volumes: ["data:/data"]
		    deploy: {placement: {constraints: [node.labels.data == yes]}}
		volumes: {data: {}}
	END
	skein deploy
	skein exec shop_db -- sh -c 'echo 42 >/data/orders'
	skein node update --label-add data=yes "$CLUSTER-n1"
	for node in "${survivors[@]}"; do await shop-web site "$node"; done
}

with_certificate() { DOCKER_HOST=tcp://$NODE_ADDRESS:2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=$1 skein user whoami; }
with_token() { SKEIN_TOKEN=$1 skein user whoami; }
registry_status() { status --cacert "$1" -u "ci:$2" "https://$NODE_ADDRESS:2378/v2/"; }
web_ui() { curl -fsS -m 60 --connect-to "::$(address n1)" -b cookies -H 'Origin: https://skein.example.com' "https://skein.example.com/$1" "${@:2}"; }
https_key() { openssl s_client -connect "$(address n1):443" -servername shop.example.com </dev/null 2>/dev/null | openssl x509 -noout -pubkey; }
compare_https_key() { https_key >new-https-key && ! cmp old-https-key new-https-key; }

# keep_credentials copies each credential, and shows that it works.
keep_credentials() {
	manager_token=$(skein swarm join-token -q manager)
	join_with n4 "$manager_token"
	await '^reachable$' at n4 node inspect -f '{{.ManagerStatus.Reachability}}' self
	demote n4
	dismiss n4
	worker_token=$(skein swarm join-token -q worker)
	join_with n4 "$worker_token"
	dismiss n4
	limited_token=$(create_limited_token)
	join_with n4 "$limited_token"

	skein user create ann --role deploy:shop
	user_token=$(skein token create ann)
	prints ann with_token "$user_token"
	skein token create ann --cert-dir old-ann
	prints ann with_certificate old-ann

	await Team web_ui login
	link=$(skein page link ann)
	session=$(web_ui login -c cookies --json "{\"Token\": \"${link##*=}\"}" | jq -r .Key)
	prints Quorum web_ui standing -H "Skein-Key: $session"

	skein swarm ca >old-root
	registry_token=$(skein registry token create)
	await 200 registry_status old-root "$registry_token"
	https_key >old-https-key
	skein swarm update --autolock
	unlock_key=$(skein swarm unlock-key -q)
}

plant() {
	skein user create planted --role admin
	skein service create -d --name planted --replicas 0 shop-web
}

back_up() {
	skein backup run --all
	skein backup run shop_data
	backup_time=$(date -u +%FT%T.%NZ)
	prints '^42$' skein backup get --at "$backup_time" shop_data orders
	skein swarm backup --recovery-key "$(age-keygen -y recovery.key)" "${target}BACKUP"
}

send_traffic() {
	until [ -e stop-traffic ]; do
		for node in "${survivors[@]}"; do site "$node" || echo "lost on $node at ${SECONDS}s"; done
		sleep 0.1
	done >responses 2>&1
}

revoke_tokens() {
	@run --rotate -q worker
	@run join-token rm
}

cannot_join() {
	for token in "$worker_token" "$manager_token" "$limited_token"; do refused "$2" join_with "$1" "$token"; done
}

# The owner has overlooked n4, which is down and holds up the rotation.
remove_awaited_node() {
	trap 'skein node rm --force "$CLUSTER-n4"' EXIT # also after a failed check, so that the rotation ends
	await "$CLUSTER-n4" cat ~/said
	await "$CLUSTER-n4 .* is down" sh -c "skein doctor | grep -A3 'CA rotation'"
}

follow_page() {
	dev kill n2
	on "$healthy"
	if [ "$stolen" = only-manager ]; then
		@run take-over
		await ann with_token "$user_token" # the restore has revived it
	fi
	await "$CLUSTER-n2 +(Down|Unknown)" skein node ls

	if [ "$stolen" != worker ]; then
		@run node demote
	fi
	@run node rm
	revoke_tokens

	# After a CA rotation, a joining node does not even send an old token. So the manager is asked now.
	await "$CLUSTER-n4 +Ready" skein node ls
	at n4 swarm leave
	cannot_join n4 'has been rotated|was revoked'

	@run node ls
	said "$CLUSTER-n4"
	@run service ls
	said planted
	@run user ls
	said 'planted +admin'
	@run target ls
	said "RecoveryKey.*$(age-keygen -y recovery.key)"
	limited_token=$(create_limited_token) # as the planted admin could have meanwhile
	skein service rm planted
	skein user rm planted
	revoke_tokens

	if [ "$stolen" = worker ]; then
		skein node rm --force "$CLUSTER-n4"
	else
		remove_awaited_node &
		@run ca --rotate
		wait $!
		@run unlock-key
	fi
	@run --cert-dir ann
	@run registry token create
	new_registry_token=$(grep -Ex '[^ ]{20,}' ~/said)

	@run restore --all
	if [ "$stolen" != worker ]; then
		@run --no-cluster-key=false
		if [ "$stolen" = only-manager ]; then
			@run backup resume
		fi
		@run backup run
	fi
	@run certificate renew
}

check_credentials() {
	refused token with_token "$user_token"
	refused 401 web_ui standing -H "Skein-Key: $session"
	await differ compare_https_key

	prints ann with_certificate ann
	refused 'unknown authority' with_certificate old-ann
	cp ann/ca.pem old-ann/ # now the client trusts the manager, and the manager decides
	refused 'revoked|token|bad certificate' with_certificate old-ann

	skein swarm ca >new-root
	prints 200 registry_status new-root "$new_registry_token"
	prints 401 registry_status new-root "$registry_token"
	[ "$stolen" != worker ] || return 0

	refused '^$' grep -F "$(sed -n 4p old-root)" new-root
	refused 'does not open' skein backup get --at "$backup_time" shop_data orders
	prints '^42$' skein backup get --at "$backup_time" --recovery-key recovery.key shop_data orders
	prints '^42$' skein backup get shop_data orders

	# An image is backed up only once, so it keeps the old key.
	refused 'shop-web.*does not open.*--recovery-key' skein backup restore --all
	prints 'shop-web.*: restored' skein backup restore --all --recovery-key recovery.key
}

# The stolen machine returns, first with its certificate and then with each join token.
check_node_stays_out() {
	dev start n2
	[ "$stolen" = worker ] || at n2 swarm unlock <<<"$unlock_key"
	case $stolen in
	worker) await inactive state_of n2 ;;
	manager) await 'unknown certificate authority' cat "$SKEIN_DEV_DIR/$CLUSTER/n2/daemon.log" ;;
	only-manager) await "$CLUSTER-n1 +Down" at n2 node ls ;; # it leads a cluster that nobody follows
	esac

	[ "$stolen" = worker ] || at n2 swarm leave --force
	cannot_join n2 'has been rotated|was revoked|token is old'
	prints "^$CLUSTER-n1 Ready $CLUSTER-n3 Ready\$" sh -c "skein node ls --format '{{.Hostname}} {{.Status}}' | xargs"
}

check_unlock_key() {
	local new_key
	new_key=$(skein swarm unlock-key -q)
	dev kill "$healthy"
	dev start "$healthy"
	refused 'invalid key' skein swarm unlock <<<"$unlock_key"
	skein swarm unlock <<<"$new_key"
}

fill 'demote b' "demote $CLUSTER-n2"
fill '--force b' "--force $CLUSTER-n2"
for stolen in worker manager only-manager; do
	echo "[${SECONDS}s] stolen: $stolen"
	mkdir ~/"$stolen"
	cd ~/"$stolen"
	target=s3://backups/$stolen/
	fill s3://backups/shop/ "$target"
	start_cluster
	deploy_shop
	keep_credentials
	plant
	back_up
	[ "$stolen" != only-manager ] || skein user rm ann

	send_traffic &
	traffic=$!
	follow_page
	await '^42$' skein exec shop_db -- cat /data/orders
	check_credentials
	check_node_stays_out
	touch stop-traffic
	wait "$traffic"
	[ "$(sort -u responses)" = shop-web ] || fail "requests were lost: $(uniq -c responses)"
	echo "[${SECONDS}s] $stolen: all $(wc -l <responses) requests were served"

	[ "$stolen" = worker ] || check_unlock_key
	if [ "$stolen" = only-manager ]; then
		UNLOCK_KEY=$(skein swarm unlock-key -q) restart_manager_and_cut_power "$healthy" n1
		await '^42$' skein exec shop_db -- cat /data/orders
	fi
	dev down
done
