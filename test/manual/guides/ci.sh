cluster 1
skein node update --availability pause "$CLUSTER-n1" # tasks run on the machine that dies in the end
yaml 'build:' >compose.yaml
cp -a "$TOOLS/root/bin" .
cat >Dockerfile <<'END'
FROM scratch
COPY bin /bin
STOPSIGNAL KILL
ARG COMMIT
ENV COMMIT=$COMMIT
CMD ["/bin/sh", "-c", "mkdir /www; echo $COMMIT $(cat /run/secrets/stripe_key) >/www/index.html; exec httpd -f -p 8080 -h /www"]
END
@run token create
@skip stripe_key=- # Vault is not installed, so the variables below stand in for it
CA=$(<ci/ca.pem) CERT=$(<ci/cert.pem) KEY=$(<ci/key.pem)
rm -r ci

# step NAME runs the lines of a step of the workflow, as the runner does.
step() {
	local lines
	lines=$(yaml 'name: Deploy' | sed -n "/- name: $1\$/,/^\$/p" | sed '1,/run: |/d')
	[ -n "$lines" ] || fail "the workflow has no step $1"
	bash -ec "$lines"
}

be_job() {
	unset SKEIN_HOST
	DOCKER_HOST=$(yaml 'name: Deploy' | sed -n 's/^ *DOCKER_HOST: //p')
	export DOCKER_HOST DOCKER_TLS_VERIFY=1
	[ ! -f ~/job.env ] || export "$(<~/job.env)"
}
be_admin() {
	unset DOCKER_TLS_VERIFY DOCKER_CERT_PATH
	on n1
}
admin() (be_admin && skein "$@")
serves() {
	prints "^$1\$" curl -fsS http://shop.example.com
	echo "[${SECONDS}s] the app serves $1"
}

# The job has nothing but the workflow's variables. The first address of the managers' name refuses connections.
printf '%s managers.example.com\n' 127.0.0.1 "$NODE_ADDRESS" >>/etc/hosts
be_job
export CA CERT KEY RUNNER_TEMP=$HOME GITHUB_ENV=$HOME/job.env
prints 'deploy:shop' step 'Log in to the cluster'
export "$(<"$GITHUB_ENV")"

export GITHUB_SHA=9fceb02 STRIPE_KEY=sk_first
@run skein deploy
serves '9fceb02 sk_first'

export GITHUB_SHA=4e1243b STRIPE_KEY=sk_rotated
step Deploy
serves '4e1243b sk_rotated'
prints 'user ci .*4e1243b' skein stack history shop

echo 'CMD ["/bin/sh", "-c", "exit 3"]' >>Dockerfile
code=0
step Deploy || code=$?
[ $code = 2 ] || fail "a version that was rolled back gave exit code $code"
serves '4e1243b sk_rotated'

# From here on the team uses a registry. ciregistry_test.go describes the files in ~/registry.
cat >~/registry/config.yml <<END
version: 0.1
storage: {filesystem: {rootdirectory: $HOME/registry/data}}
http: {net: unix, addr: $HOME/registry/socket}
auth: {htpasswd: {realm: team, path: $HOME/registry/logins}}
END
accept_only() {
	token=$1
	cp ~/registry/"$token".htpasswd ~/registry/logins
}
accept_only first
env -u REGISTRY_CA docker-registry serve ~/registry/config.yml >~/registry/log 2>&1 &
await 401 status https://images.example.com/v2/

repository=https://images.example.com/v2/shop/web
registry() { curl -fsS -u "deploy:$token" "$@"; }
digest_of() { echo "sha256:$(sha256sum "$1" | cut -d ' ' -f 1)"; }

# upload FILE TYPE prints the blob's descriptor.
upload() {
	local location
	location=$(registry -X POST -w '%header{location}' "$repository/blobs/uploads/")
	registry -X PUT -H 'Content-Type: application/octet-stream' --data-binary "@$1" "$location&digest=$(digest_of "$1")"
	printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "%s", "size": %d}' "$2" "$(digest_of "$1")" "$(stat -c %s "$1")"
}

# push COMMIT stands in for the runner's Docker. An image that the cluster had built would be its own, and never be pulled.
push() (
	cd ~/registry
	echo "echo $1 \$GREETING >/index.html; exec httpd -f -p 8080 -h /" >start
	tar -cf "$1.tar" start
	cat >image.json <<-END
		{"os": "linux", "architecture": "$(dpkg --print-architecture)",
		"config": {"Env": ["PATH=/bin"], "Cmd": ["sh", "/start"], "StopSignal": "KILL"},
		"rootfs": {"type": "layers", "diff_ids": ["$(digest_of base.tar)", "$(digest_of "$1.tar")"]}}
	END
	registry -X PUT -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' --data-binary @- "$repository/manifests/$1" <<-END
		{"schemaVersion": 2, "config": $(upload image.json config.v1+json),
		"layers": [$(upload base.tar layer.v1.tar), $(upload "$1.tar" layer.v1.tar)]}
	END
)
tar -cf ~/registry/base.tar -C "$TOOLS/root" bin
@skip docker push # the function push stands in for it

# The admin deploys first, with a .env that no job has.
mkdir ~/laptop ~/runner
cd ~/laptop
yaml 'image: images.example.com' >compose.yaml
echo '    environment: {GREETING: "${GREETING}"}' >>compose.yaml
echo GREETING=hello >.env
cp compose.yaml ~/runner
push aaaaaaa
be_admin
answer first
@run skein registry login
GITHUB_SHA=aaaaaaa skein deploy -y shop
serves 'aaaaaaa hello'

cd ~/runner
be_job
export GITHUB_SHA=bbbbbbb
push $GITHUB_SHA
step Deploy
serves 'bbbbbbb hello'

# The token expires. Neither a repeated job nor the next commit's may pass.
accept_only second
push ccccccc
refused images.example.com step Deploy
serves 'bbbbbbb hello'
GITHUB_SHA=ccccccc refused images.example.com step Deploy
serves 'bbbbbbb hello'
admin registry login -u deploy --password-stdin images.example.com <<<second

# An urgent change goes out in spite of a rate limit.
echo 429 >~/registry/status
GREETING=fixed prints 'shop/web:bbbbbbb.*(429|limits requests)' step Deploy
serves 'bbbbbbb fixed'

# The registry stays down from here on, so n1 can get its copy only from n2.
echo 503 >~/registry/status
admin node update --availability active "$CLUSTER-n1"
refused 'shop/web:bbbbbbb.*503' step Deploy
serves 'bbbbbbb fixed'

be_admin
await images.example.com/shop/web skein image ls -a --digests
prints "^$CLUSTER-n2\$" node_of shop_web
skein cluster set node.down-grace=0s
dev kill n2
await '^bbbbbbb fixed$' curl -fsS -m 2 http://shop.example.com
prints "^$CLUSTER-n1\$" node_of shop_web

for layer in base aaaaaaa bbbbbbb; do
	prints '^1$' grep -c "$(digest_of ~/registry/$layer.tar)" ~/registry/downloads
done
