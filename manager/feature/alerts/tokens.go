package alerts

import (
	"fmt"
	"time"

	"skein/manager/api"
	"skein/manager/api/alert"
	authusers "skein/manager/auth/users"
	"skein/manager/store"
)

// addExpiringTokens raises an alert for each token that somebody must replace.
//
// These are no conditions of the judge. Those reach every reader and decide exit codes, while a token is for admins and harms no app.
func (f *findings) addExpiringTokens(tx store.ReadTx) {
	for _, t := range authusers.Expiring(tx, f.now) {
		a := alert.Alert{
			Kind:       alert.Certificate,
			ObjectType: alert.ObjectToken,
			ObjectID:   t.Id,
			Object:     t.Id, // A user may be named like a stack, whose silences would then cover this alert.
			Message:    tokenMessage(t, f.now),
		}
		f.raised[nameOf(a)] = a
	}
}

func tokenMessage(t *api.UserToken, now time.Time) string {
	subject := "token " + t.Id
	if t.Proof.Kind == api.ProofCertificate {
		subject = "client certificate " + t.Id
	}
	if t.Description != "" {
		subject += fmt.Sprintf(" (%s)", plain(t.Description))
	}

	end := time.Unix(0, t.Expires).UTC()
	state := "is in use and expires at"
	if !end.After(now) {
		state = "has expired: it was valid until"
	}

	return fmt.Sprintf("%s of user %s %s %s. %s", subject, t.User, state, end.Format(time.RFC3339), howToReplace(t))
}

func howToReplace(t *api.UserToken) string {
	create := fmt.Sprintf("skein token create %s --ttl %dh", t.User, authusers.Life(t)/time.Hour)
	remove := "skein token rm " + t.Id

	switch t.Proof.Kind {
	case api.ProofNode: // A node has one token at a time.
		return fmt.Sprintf(`Remove it with "%s", and replace it with "%s --node %s"`, remove, create, t.Proof.Value)
	case api.ProofCertificate:
		create += " --cert-dir DIR"
	}
	return fmt.Sprintf(`Replace it with "%s", and remove it with "%s"`, create, remove)
}
