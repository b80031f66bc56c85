package page

import (
	"context"
	"slices"
	"strings"

	"skein/runtime/errkind"
)

// claims are those of an ID token or of the user's info. Some providers send their booleans as strings.
type claims struct {
	Email         string `json:"email"`
	EmailVerified any    `json:"email_verified"`
	// DomainVerified is what Entra ID sends instead: the owner of the address's domain vouches for it.
	DomainVerified any `json:"xms_edov"`
}

// verification reports whether the provider has verified the address, and whether the claims say so either way.
func (c claims) verification() (verified, stated bool) {
	claim := c.EmailVerified
	if claim == nil {
		claim = c.DomainVerified
	}
	return claim == true || claim == "true" || claim == "1", claim != nil
}

// address returns the mail address that may log in.
func (c claims) address(trustUnverified bool) (string, error) {
	// Without an @ it could be the name of a user such as "admin".
	if !strings.Contains(c.Email, "@") {
		return "", errkind.Denied("the OpenID provider has sent no mail address: your account there needs one, and the client needs the email claim")
	}
	if verified, _ := c.verification(); !verified && !trustUnverified {
		return "", errkind.Denied("the OpenID provider has not verified the mail address %.100q: ask an admin for a link. "+
			"An admin can have the provider send email_verified (Entra ID: xms_edov), or accept all its addresses with --oidc-trust-unverified", c.Email)
	}
	return c.Email, nil
}

// userWithAddress returns the name of the user that a mail address logs in as. Case matters only among users that differ by nothing else.
func (s *server) userWithAddress(ctx context.Context, address string) (string, error) {
	record, err := s.users.ListUsers(ctx, nil)
	if err != nil {
		return "", err
	}
	var matches []string
	for _, user := range record.Users {
		// Names are ASCII. Equal lengths keep out other letters that fold to ASCII ones, such as the Kelvin sign.
		if len(user.Name) == len(address) && strings.EqualFold(user.Name, address) {
			matches = append(matches, user.Name)
		}
	}
	switch {
	case len(matches) == 0:
		return "", errkind.Denied("the cluster has no user %.100q: ask an admin to create one of that name", address)
	case len(matches) == 1:
		return matches[0], nil
	case slices.Contains(matches, address):
		return address, nil
	}
	return "", errkind.Denied("several users have the name %.100q in different case: ask an admin to remove all but one", address)
}
