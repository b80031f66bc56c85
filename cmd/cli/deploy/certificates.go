package deploy

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/net/publicsuffix"

	"skein/cmd/cli/output"
	"skein/manager/api/certificate"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/runtime/backoff"
)

const (
	certificatesPath = "/skein/certificates"
	acmePath         = "/skein/acme"
	letsEncrypt      = "https://acme-v02.api.letsencrypt.org/directory"
	letsEncryptTerms = "https://letsencrypt.org/repository/"
	firstOrders      = time.Minute // are waited for so long
)

// noteHosts remembers the hosts that the cluster has, so that only a deploy that brings a new one asks for certificates.
func (r *run) noteHosts() {
	var all []certificate.Status
	if r.Get(r.cmd, certificatesPath, &all) == nil {
		r.hostsBefore = map[string]bool{}
		for _, c := range all {
			r.hostsBefore[c.Name] = true
		}
	}
}

// uncertified returns the public hosts of the services that nothing gives a certificate.
func uncertified(services []swarm.Service, all []certificate.Status) (hosts []string) {
	for _, s := range services {
		for _, r := range route.LenientOf(s.Spec.Labels) {
			_, public := publicsuffix.PublicSuffix(r.Host)
			missing := slices.ContainsFunc(all, func(c certificate.Status) bool { return c.Name == r.Host && c.State == certificate.Missing })
			if public && missing && r.HTTPS != route.HTTPSOff && !strings.HasPrefix(r.Host, "*") && !slices.Contains(hosts, r.Host) {
				hosts = append(hosts, r.Host)
			}
		}
	}
	return hosts
}

// addsUncertified reports whether a deploy has given a service one of its uncertified hosts.
func addsUncertified(d project.Deploy, services []swarm.Service, all []certificate.Status) bool {
	for _, s := range services {
		isChanged := func(p project.Progress) bool { return p.Name == s.Spec.Name && p.Action != "" }
		if !slices.ContainsFunc(d.Services, isChanged) {
			continue
		}

		var before []string
		if s.PreviousSpec != nil {
			before = uncertified([]swarm.Service{{Spec: *s.PreviousSpec}}, all)
		}
		if slices.ContainsFunc(uncertified([]swarm.Service{s}, all), func(host string) bool { return !slices.Contains(before, host) }) {
			return true
		}
	}
	return false
}

// followsSuccess reports whether the deploy before d is known to have succeeded. One that fails says nothing of certificates.
func (r *run) followsSuccess(d project.Deploy) bool {
	var before project.Deploy
	err := r.Get(r.cmd, deployPath(project.ID(d.Stack, d.Revision-1)), &before)
	return err == nil && before.State == project.Succeeded
}

// offerCertificates offers Let's Encrypt to an admin whose cluster never had a CA. It returns the certificates as they are afterwards.
func (r *run) offerCertificates(d project.Deploy, services []swarm.Service, all []certificate.Status) []certificate.Status {
	hosts := uncertified(services, all)
	var settings certificate.ACME
	if len(hosts) == 0 || r.Get(r.cmd, acmePath, &settings) != nil || settings.Directory != "" {
		return all
	}
	names, agreed := printable.Line(strings.Join(hosts, ", ")), false
	if r.hostsBefore != nil && slices.ContainsFunc(hosts, func(h string) bool { return !r.hostsBefore[h] }) {
		agreed, _ = output.Confirm(r.cmd, "\nNo certificate covers "+names+". Let's Encrypt issues free HTTPS certificates once the DNS records point at the nodes.\n"+
			"Do you accept its terms ("+letsEncryptTerms+"), and want certificates for all routes?") // an interrupt is no yes
	}
	if !agreed {
		if r.verbose || addsUncertified(d, services, all) || !r.followsSuccess(d) {
			fmt.Fprintf(r.log(), "No certificate covers %s. To order from Let's Encrypt: skein certificate acme set %s\n", names, letsEncrypt)
		}
		return all
	}
	err := r.Ask(r.cmd, http.MethodPost, acmePath, certificate.ACMERequest{Settings: certificate.Settings{Directory: letsEncrypt}, AcceptTerms: true}, nil)
	waits := func(c certificate.Status) bool {
		return slices.Contains(hosts, c.Name) && (c.State == certificate.Missing || c.State == certificate.Ordering)
	}
	for end := time.Now().Add(firstOrders); err == nil && slices.ContainsFunc(all, waits) && time.Now().Before(end); {
		if err = backoff.Sleep(r.cmd.Context(), 500*time.Millisecond); err == nil {
			all = nil
			err = r.Get(r.cmd, certificatesPath, &all)
		}
	}
	if err != nil {
		fmt.Fprintf(r.cmd.ErrOrStderr(), "WARNING: could not order certificates: %s\n", printable.Text(err.Error()))
	}
	for _, c := range all {
		if slices.Contains(hosts, c.Name) && c.State == certificate.Failed {
			fmt.Fprintf(r.cmd.ErrOrStderr(), "WARNING: %s has no certificate yet, and the cluster keeps trying: \"skein certificate ls\" says why\n", printable.Line(c.Name))
		}
	}
	return all
}
