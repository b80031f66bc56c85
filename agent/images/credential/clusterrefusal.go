package credential

import "regexp"

// ownLoginAdvice is what runtime/image advises after any 401, since it does not know whose credential it has sent.
var ownLoginAdvice = regexp.MustCompile(": log in with `docker login [^`]*`, or check the name")

// clusterRefusal is a registry's refusal of the cluster's login, which "docker login" does not renew.
type clusterRefusal struct{ cause error }

func (e clusterRefusal) Error() string {
	cause := ownLoginAdvice.ReplaceAllString(e.cause.Error(), "")
	return cause + ` (the cluster's login was refused; if the name is right, "skein registry login -u USER REGISTRY" renews it)`
}

func (e clusterRefusal) Unwrap() error { return e.cause }
