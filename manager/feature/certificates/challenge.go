package certificates

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"skein/manager/api/route"
	"skein/manager/store/routestate"
	"skein/runtime/backoff"
)

const (
	// deliveryTimeout is how long a node that does not confirm an answer holds up the order.
	deliveryTimeout   = 20 * time.Second
	validationTimeout = 5 * time.Minute
)

var (
	allChallenges = []string{acme.ChallengeTypeHTTP01, acme.ChallengeTypeTLSALPN01, acme.ChallengeTypeDNS01}

	challengeAdvice = map[string]string{
		acme.ChallengeTypeHTTP01:    "the name must resolve to nodes of this cluster, and the CA must reach their port 80",
		acme.ChallengeTypeTLSALPN01: "the name must resolve to nodes of this cluster, and the CA must reach their port 443",
		acme.ChallengeTypeDNS01:     "the DNS hook must not end before all name servers of the zone have the record",
	}

	errNoChallenge = errors.New("the host needs the challenge dns-01: start every manager with --acme-dns-hook, and do not leave it out of --challenge")
)

// challengeTypes returns the types that this manager can answer for the host, the next to try first.
func (j *job) challengeTypes() []string {
	types := j.settings.Value.Challenges
	if len(types) == 0 {
		types = allChallenges
	}
	first := slices.Index(types, j.FailedChallenge) + 1
	return slices.DeleteFunc(slices.Concat(types[first:], types[:first]), func(t string) bool {
		if t == acme.ChallengeTypeDNS01 {
			return j.cfg.DNSHook == ""
		}
		return strings.HasPrefix(j.name, "*.")
	})
}

// authorize proves control of the host to the CA.
func (j *job) authorize(ctx context.Context, o acme.Order) error {
	for _, url := range o.Authorizations {
		authz, err := j.ca.GetAuthorization(ctx, j.ca.account, url)
		if err != nil {
			return err
		}
		begun := slices.ContainsFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Status == acme.StatusProcessing })
		if authz.Status == acme.StatusPending && !begun {
			if err := j.answer(ctx, authz.Challenges); err != nil {
				return err
			}
		}
		if err := j.awaitValidation(ctx, authz); err != nil {
			return err
		}
	}
	return nil
}

// answer publishes the answer to one of the challenges, then asks the CA to look. A later leader makes the same choice.
func (j *job) answer(ctx context.Context, offered []acme.Challenge) error {
	types := j.challengeTypes()
	for _, t := range types {
		i := slices.IndexFunc(offered, func(c acme.Challenge) bool { return c.Type == t })
		if i < 0 {
			continue
		}
		j.Order.Challenge = t
		publish := j.publishOnNodes
		if t == acme.ChallengeTypeDNS01 {
			publish = j.publishTXT
		}
		if err := publish(ctx, offered[i]); err != nil {
			return err
		}
		_, err := j.ca.InitiateChallenge(ctx, j.ca.account, offered[i])
		if isProblem(err, acme.ProblemTypeMalformed) { // an earlier leader has asked already; the authorization will show
			return nil
		}
		return err
	}
	if len(types) == 0 {
		return errNoChallenge
	}
	return fmt.Errorf("the CA offers none of the challenges %s", strings.Join(types, ", "))
}

func (j *job) publishOnNodes(ctx context.Context, c acme.Challenge) error {
	answer := route.Challenge{Host: j.name, Token: c.Token, KeyAuth: c.KeyAuthorization}
	if c.Type == acme.ChallengeTypeTLSALPN01 {
		cert, err := acmez.TLSALPN01ChallengeCert(c)
		if err != nil {
			return err
		}
		answer.Chain = pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: cert.Certificate[0]})
		if answer.Key, err = encodeKey(cert.PrivateKey); err != nil {
			return err
		}
	}
	if err := j.save(ctx, routestate.Challenges.Put(j.name, answer)); err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	err := j.nodes.Delivered(wait)
	for err != nil && backoff.Sleep(wait, passPause) == nil { // the term of package routes may begin after ours
		err = j.nodes.Delivered(wait)
	}
	if err != nil && ctx.Err() == nil {
		j.Log.Warn("not all nodes have the answer to a challenge; going on", "host", j.name, "error", err)
	}
	return ctx.Err()
}

func (j *job) awaitValidation(ctx context.Context, authz acme.Authorization) (err error) {
	for began := time.Now(); authz.Status == acme.StatusPending && time.Since(began) < validationTimeout; {
		if err := j.pause(ctx); err != nil {
			return err
		}
		if authz, err = j.ca.GetAuthorization(ctx, j.ca.account, authz.Location); err != nil {
			return err
		}
	}
	if authz.Status == acme.StatusValid {
		return nil
	}
	// Some CAs note the error and leave the authorization pending.
	for _, c := range authz.Challenges {
		if c.Error != nil {
			j.FailedChallenge = j.Order.Challenge
			return orderError{fmt.Errorf("%s: %.450s: %s", c.Type, explain(*c.Error), challengeAdvice[c.Type])}
		}
	}
	if authz.Status != acme.StatusPending {
		return orderError{fmt.Errorf("the CA says that the authorization is %q", authz.Status)}
	}
	return fmt.Errorf("the CA has not checked the challenge within %s", validationTimeout)
}
