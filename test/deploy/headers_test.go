package deploy

import (
	"net/http"
	"strings"
	"testing"
)

// awaitHeader waits until all nodes send a header with this value, or without the header if want is empty.
func (u *user) awaitHeader(host, name, want string) {
	u.t.Helper()
	for node := range u.Nodes {
		u.eventually(name+" is "+want, func() (bool, string) {
			req, _ := http.NewRequest(http.MethodGet, u.url(node, 80), nil)
			req.Host = host
			resp, err := routeClient.Do(req)
			if err != nil {
				return false, err.Error()
			}
			defer resp.Body.Close()

			got := strings.Join(resp.Header[name], "\n")
			return resp.StatusCode == http.StatusOK && got == want, resp.Status + " " + got
		})
	}
}

func TestResponseHeadersChangeWithoutARestart(t *testing.T) {
	const host = "headed.test"
	const policy = `camera=(), geolocation=(self "https://a.test"); x`
	const listTasks = "skein service ps -q headed_web"

	u := newUser(t)
	deploy := func(headers string, want ...string) {
		u.write("compose.yaml", `services:
  web:
    image: ${APP}:v1
    deploy: {update_config: {monitor: 100ms}}
    routes: [{host: headed.test, port: 8080, https: off, response-headers: {`+headers+`}}]
`)
		u.run("skein deploy headed", 0, want...)
	}

	deploy("X-XSS-Protection: 0")
	u.awaitHeader(host, "X-Xss-Protection", "0")
	tasks := u.run(listTasks, 0)

	// The only change is a label with an empty value.
	deploy("X-XSS-Protection: 0, Date: null", "response header Date of route headed.test")
	u.awaitHeader(host, "Date", "")

	u.run("skein service update -d --route-header 'Permissions-Policy: "+policy+"' headed_web", 0)
	u.awaitHeader(host, "Permissions-Policy", policy)
	u.run("skein route inspect -f {{.ResponseHeaders}} "+host, 0, policy)

	u.run("skein service update -d --label-add 'skein.routes.response-headers.X-Label="+policy+"' headed_web", 0)
	u.awaitHeader(host, "X-Label", policy)
	u.run("skein service update -d --label-add skein.routes.response-headers.Content-Length=1 headed_web", 1, "leave it out")

	if now := u.run(listTasks, 0); now != tasks {
		t.Errorf("the tasks were %s, and are %s", tasks, now)
	}
	u.run("skein stack rm headed", 0)
}
