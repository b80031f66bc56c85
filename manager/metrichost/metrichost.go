// Package metrichost refuses a new metric URL of autoscaling whose host is a service. The leader calls that URL from its machine's own
// network, where no name of a service resolves, so the service would deploy and never scale.
package metrichost

import (
	"context"
	"errors"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// lookupTimeout bounds how long a deploy or an update waits for a resolver.
const lookupTimeout = 3 * time.Second

// Checker checks specs against the services of a cluster.
type Checker struct {
	Store *store.Store
	// LookupHost returns the addresses of a host; nil: the machine's resolver does.
	LookupHost func(ctx context.Context, host string) ([]string, error)
}

// Check takes the specs of one change, whose services need not exist yet. It may ask a resolver, so no transaction must be open.
func (c Checker) Check(ctx context.Context, specs ...*swarm.ServiceSpec) error {
	for _, spec := range specs {
		host := hostOf(spec)
		if host == "" {
			continue
		}

		var isSuspect bool
		err := c.Store.View(func(tx store.ReadTx) {
			isSuspect = !isInUse(tx, spec, host) && namesService(tx, specs, host)
		})
		if err != nil {
			return err
		}

		if isSuspect && c.failsToResolve(ctx, host) {
			return errkind.Invalid("service %.200s would never scale: the host %.200q in its metric URL is a service, "+
				"and the leader calls that URL from outside the services' networks. Give that service a route, and use the route's host in %s",
				spec.Name, host, setting.MetricURL.Name)
		}
	}
	return nil
}

// hostOf returns the host of a spec's metric URL in lower case; empty if there is none.
func hostOf(spec *swarm.ServiceSpec) string {
	u, err := url.Parse(setting.MetricURL.Get(spec.Labels))
	if err != nil {
		return "" // The check of labels refuses it.
	}
	return strings.ToLower(u.Hostname())
}

// isInUse reports whether the spec's stack has a metric URL with that host already. Earlier releases accepted any, and such a stack must
// still be able to deploy, to rename the service, and to replace a token in the URL.
func isInUse(tx store.ReadTx, spec *swarm.ServiceSpec, host string) bool {
	for _, svc := range tx.Services() {
		if svc.Spec.Labels[api.StackLabel] == spec.Labels[api.StackLabel] && hostOf(svc.Spec) == host {
			return true
		}
	}
	return false
}

// namesService reports whether a host is a name of a service of the cluster or of the change.
func namesService(tx store.ReadTx, changed []*swarm.ServiceSpec, host string) bool {
	name := strings.TrimPrefix(host, "tasks.")
	if strings.Contains(name, ".") {
		return false // An alias such as shop.example.com is also a public name, whose DNS record may come after the first deploy.
	}

	for _, spec := range changed {
		if hasName(spec, name) {
			return true
		}
	}
	for _, svc := range tx.Services() {
		if hasName(svc.Spec, name) {
			return true
		}
	}
	return false
}

func hasName(spec *swarm.ServiceSpec, name string) bool {
	for _, attachment := range spec.TaskTemplate.Networks {
		for _, alias := range attachment.Aliases {
			if strings.EqualFold(alias, name) {
				return true
			}
		}
	}
	return strings.EqualFold(spec.Name, name)
}

// failsToResolve spares a machine that has the name of a service, such as "prometheus" in /etc/hosts or in a search domain.
func (c Checker) failsToResolve(ctx context.Context, host string) bool {
	lookup := c.LookupHost
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_, err := lookup(ctx, host)

	// A resolver that is slow may know the name. Any other error counts, since systemd-resolved reports a name without a dot as a failure
	// of the server, and not as unknown.
	if dnsError, ok := errors.AsType[*net.DNSError](err); ok && dnsError.IsTimeout {
		return false
	}
	return err != nil
}
