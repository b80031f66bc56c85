cluster 0
yaml 'build: .' >compose.yaml
cp -a "$TOOLS/root/bin" .
cat >Dockerfile <<'END'
FROM scratch
COPY bin /bin
STOPSIGNAL KILL
CMD ["/bin/sh", "-c", "mkdir /www; cp /run/secrets/stripe_key /www/index.html; exec httpd -f -p 8080 -h /www"]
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

# The job has nothing but the workflow's variables. The first address of the managers' name refuses connections.
printf '%s managers.example.com\n' 127.0.0.1 "$NODE_ADDRESS" >>/etc/hosts
unset SKEIN_HOST
DOCKER_HOST=$(yaml 'name: Deploy' | sed -n 's/^ *DOCKER_HOST: //p')
export CA CERT KEY DOCKER_HOST DOCKER_TLS_VERIFY=1 RUNNER_TEMP=$HOME GITHUB_ENV=$HOME/job.env
prints 'deploy:shop' step 'Log in to the cluster'
export "$(<"$GITHUB_ENV")"

export GITHUB_SHA=9fceb02 STRIPE_KEY=sk_first
@run skein deploy
prints '^sk_first$' curl -fsS http://shop.example.com

export GITHUB_SHA=4e1243b STRIPE_KEY=sk_rotated
step Deploy
prints '^sk_rotated$' curl -fsS http://shop.example.com
prints 'user ci .*4e1243b' skein stack history shop

echo 'CMD ["/bin/sh", "-c", "exit 3"]' >>Dockerfile
code=0
step Deploy || code=$?
[ $code = 2 ] || fail "a version that was rolled back gave exit code $code"
prints '^sk_rotated$' curl -fsS http://shop.example.com
