package deploy

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"skein/test/lib/lab"
)

// scriptedApp takes more keys of web, and more services.
const scriptedApp = `
name: ${NAME}
services:
  web:
    image: ${APP}:${TAG:-v1}
    environment: {COLOR: "${COLOR:-blue}", STATUS: "${STATUS:-200}"}
    routes: [{host: "${NAME}.test", port: 8080, https: "off"}]
    deploy: {update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}
`

// migrationHook fails unless its password is the name of a file.
const migrationHook = `
  migrate:
    image: ${APP}:${TAG:-v1}
    command: [read, "${DB_PASSWORD}"]
    x-skein: {hook: before}
`

const migrationPassword = "DB_PASSWORD=/proc/version"

// TestScriptsOfEarlierReleases has the scripts whose results differ between 0.9.0 and 0.10.0. Where 0.10.0 stands, the output must name
// the way to the other result, and that way must work.
func TestScriptsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for i, test := range []struct {
		name   string
		file   string
		script func(u *user, host string)
	}{
		{"a rollback to older code keeps a variable", scriptedApp, func(u *user, host string) {
			u.run("skein deploy && TAG=v2 skein deploy && skein env set COLOR=wrong", 0)
			u.run("skein rollback ${NAME}_web", 0, "COLOR", "skein env set --stack")
			u.awaitByRoute(host, "v1")
			u.awaitByRoute(host+"/env/COLOR", "wrong")

			u.run("skein env set --stack $NAME COLOR=blue", 0)
			u.awaitByRoute(host+"/env/COLOR", "blue")
		}},
		{"a rollback of the only version undoes a variable", scriptedApp, func(u *user, host string) {
			u.run("skein deploy && skein env set COLOR=wrong", 0)
			u.run("skein rollback ${NAME}_web", 0, "COLOR", "skein env set --stack")
			u.awaitByRoute(host+"/env/COLOR", "blue")
			u.run("skein rollback ${NAME}_web", 1)

			// As the warning says, the stored value comes back with the next deploy unless another is stored.
			u.run("skein plan", 0, "COLOR", "Plan: 1 to update.")
			u.run("skein env set --stack $NAME COLOR=blue && skein plan", 0, "No changes.")
		}},
		{"strict accepts a kept password of the app and its hook", scriptedApp + `    labels: {db: "${DB_PASSWORD}"}` + migrationHook, func(u *user, host string) {
			u.run(migrationPassword+" skein deploy", 0)
			u.run("TAG=v2 skein deploy --strict", 0)
			u.awaitByRoute(host, "v2")

			u.run("skein env set "+migrationPassword, 0)
			u.run("skein plan --strict >plan 2>&1 && ! grep DB_PASSWORD plan", 0)
		}},
		{"a hook's own password from the shell lasts for one deploy", scriptedApp + migrationHook, func(u *user, host string) {
			u.run(migrationPassword+" skein deploy", 0)
			u.run("TAG=v2 skein deploy --strict", 2, "DB_PASSWORD", "skein env set")

			u.run("skein env set "+migrationPassword+" && TAG=v2 skein deploy --strict", 0)
			u.awaitByRoute(host, "v2")
		}},
		// test/data has this script across an upgrade from 0.9.0.
		{"strict accepts a hook's own password from an env file", scriptedApp + migrationHook, func(u *user, host string) {
			u.write(".env", migrationPassword)
			u.run("skein deploy && rm .env && TAG=v2 skein deploy --strict", 0)
			u.awaitByRoute(host, "v2")
		}},
		{"pull_policy keeps the image of a tag that has moved", scriptedApp + "    pull_policy: missing", func(u *user, host string) {
			moveTag := u.useMovingTag()
			u.run("skein deploy", 0)
			moveTag()
			u.run("skein deploy --strict", 0, "No changes.")
			u.awaitByRoute(host, "v1")

			u.run("skein deploy --strict --resolve-image always", 0)
			u.awaitByRoute(host, "v2")
		}},
		// A 503 has the same result, but only after the minute in which the app may be starting.
		{"the app's own maintenance page is rolled back", scriptedApp, func(u *user, host string) {
			const setting = `x-skein: {compare-answers: "off"}`
			u.run("skein deploy", 0)
			u.awaitByRoute(host, "status 200")
			u.run("skein env set STATUS=500", 2, setting)
			u.awaitByRoute(host, "status 200")

			u.write("compose.yaml", scriptedApp+"    "+setting)
			u.run("skein deploy && skein env set STATUS=500", 0)
			u.awaitByRoute(host, "status 500: v1")
		}},
		{"a deploy starts a site that was scaled to zero", scriptedApp, func(u *user, host string) {
			u.run("skein deploy && skein scale ${NAME}_web=0", 0)
			u.run("TAG=v2 skein deploy --strict", 0, "replicas: 0")
			u.awaitByRoute(host, "v2")

			u.write("stopped.yaml", "services: {web: {deploy: {replicas: 0}}}")
			u.run("skein scale ${NAME}_web=0 && skein deploy --strict -f compose.yaml -f stopped.yaml", 0)
			u.run("skein service inspect -f 'replicas={{.Spec.Mode.Replicated.Replicas}}' ${NAME}_web", 0, "replicas=0")
			u.run("skein scale ${NAME}_web=1", 0)
			u.awaitByRoute(host, "v1")
		}},
		{"a plan has its totals, and the history its node", scriptedApp, func(u *user, _ string) {
			u.run("skein deploy", 0, "\nPlan: 2 to create.\n")
			u.run("skein stack history --filter 'author=node*' $NAME", 0, "succeeded")
			u.run("skein stack history --filter 'author=*@*' $NAME", 0, "succeeded")
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			u := newUser(t)
			stack := fmt.Sprint("script", i)
			u.env = append(u.env, "NAME="+stack)
			u.write("compose.yaml", test.file)

			test.script(u, stack+".test")
			u.run("skein stack rm $NAME", 0)
		})
	}
}

// useMovingTag gives the user a registry whose tag v1 leads to v2 once move is called. Other tests need the shared one as it is.
// $DATABASE is the same image as $APP, under a database's name.
func (u *user) useMovingTag() (move func()) {
	var moved atomic.Bool
	proxy := &httputil.ReverseProxy{Transport: &http.Transport{}, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme = "http"
		r.Out.URL.Host = shared.registry
		r.Out.URL.Path = strings.Replace(r.In.URL.Path, "/postgres/", "/app/", 1)
		if moved.Load() && strings.HasSuffix(r.In.URL.Path, "/manifests/v1") {
			r.Out.URL.Path = path.Dir(r.Out.URL.Path) + "/v2"
		}
	}}

	listener, err := net.Listen("tcp", net.JoinHostPort(u.HostAddr().String(), "0"))
	if err != nil {
		u.t.Fatal(err)
	}
	server := &http.Server{Handler: proxy, ReadHeaderTimeout: lab.Patience}
	go func() { _ = server.Serve(listener) }() // ends with Close
	u.t.Cleanup(func() { server.Close() })

	u.env = append(u.env, "APP="+listener.Addr().String()+"/app", "DATABASE="+listener.Addr().String()+"/postgres")
	return func() { moved.Store(true) }
}
