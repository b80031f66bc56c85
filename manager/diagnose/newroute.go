package diagnose

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/certificate"
	"skein/manager/api/checkup"
	"skein/manager/api/route"
	"skein/runtime/errkind"
)

// This file sends the one test request that a deploy asks for before it prints a new address.

// addressWait bounds what a slow first page adds to a deploy.
const addressWait = 3 * time.Second

// testAddress requests a route by its name. Like all test requests, it wakes no service and passes no login.
func (c *cluster) testAddress(name string) (checkup.Answer, error) {
	routes := where(c.routes(), func(r route.Status) bool { return r.Route.String() == name })
	if len(routes) == 0 {
		return checkup.Answer{}, errkind.NotFound(`no route is named %.200q: see "skein route ls"`, name)
	}

	r := routes[0]
	answer := checkup.Answer{Kind: "address", Name: name, State: "not requested"}
	if !r.Testable() || r.Tasks == 0 {
		return answer, nil
	}

	// Managers come first: this code runs on one, and no firewall lies between a node and itself.
	nodes := c.nodesToTestThrough()
	managers := where(nodes, func(n swarm.Node) bool { return n.ManagerStatus != nil })
	workers := where(nodes, func(n swarm.Node) bool { return n.ManagerStatus == nil })

	ctx, cancel := context.WithTimeout(c.ctx, addressWait)
	defer cancel()
	c.ctx = ctx

	for _, n := range slices.Concat(managers, workers) {
		response := c.request(n, r.Route, url.URL{Scheme: "http", Host: r.Host, Path: r.Path})
		if failed, ok := errors.AsType[*net.OpError](response.err); ok && failed.Op == "dial" && response.redirects == 0 {
			continue
		}

		answer.State = "requested once"
		answer.Findings = about("route "+name, c.judgeAddress(r.Route, response)...)
		break
	}
	return answer, nil
}

// judgeAddress finds no fault with what working apps do too, such as a 404 at the root of an API, a login, or a slow first page.
func (c *cluster) judgeAddress(r route.Route, response outcome) []Finding {
	status := response.status
	switch {
	case response.redirects >= maxRedirects:
		return []Finding{problem("redirect", Fix{}, "is a redirect loop")}
	case response.lacksHTTPS() && len(r.TrustedProxies) == 0 && !c.ordersCertificate(r.Host):
		return []Finding{problem("redirect", Fix{}, "redirects to HTTPS, which the nodes do not serve for it")}
	case status == http.StatusBadGateway && c.speaksGRPC(r, response):
		return nil
	case status >= http.StatusInternalServerError:
		return []Finding{problem("probe", Fix{}, "returns %d %s", status, http.StatusText(status))}
	case status == http.StatusBadRequest, status == http.StatusMisdirectedRequest:
		return []Finding{problem("probe", Fix{}, "returns %d %s: check the app's allowed hosts", status, http.StatusText(status))}
	}
	return nil
}

func (c *cluster) ordersCertificate(host string) bool {
	return slices.ContainsFunc(c.certificates(), func(cert certificate.Status) bool {
		return cert.Name == host && cert.State == certificate.Ordering
	})
}
