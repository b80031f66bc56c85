// This file has the rule for which tokens people are warned of.

package users

import (
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	day = 24 * time.Hour

	minWatchedLife = 7 * day // a shorter token is meant to lapse
	minNotice      = 2 * day
	maxNotice      = 14 * day
	// noticeAfterExpiry keeps an alert from being resolved at the very moment when the trouble begins.
	noticeAfterExpiry = 7 * day
)

// Expiring returns the tokens in use that expire soon or have just expired.
func Expiring(tx store.ReadTx, now time.Time) (tokens []*api.UserToken) {
	for _, t := range tx.Cluster().GetAccess().GetTokens() {
		if isInUse(tx, t.Id) && isNearExpiry(t, now) && !nodeIsGone(tx, t) {
			tokens = append(tokens, t)
		}
	}
	return tokens
}

// Life returns for how long a token that expires was made, to the hour.
// Its two ends are read at different moments, and maybe from different clocks, so "--ttl 168h" is stored as slightly less than a week.
func Life(t *api.UserToken) time.Duration {
	return time.Duration(t.Expires - t.Created).Round(time.Hour)
}

// countsAsUse reports whether a request at this time shows that somebody will miss the token.
// An early one does not: nearly every token is tried once when it is made.
func countsAsUse(t *api.UserToken, now time.Time) bool {
	if t.Expires == 0 || isLinkOrSession(t) {
		return false
	}
	return Life(t) >= minWatchedLife && timeLeft(t, now) <= Life(t)/2
}

func isNearExpiry(t *api.UserToken, now time.Time) bool {
	notice := min(max(Life(t)/10, minNotice), maxNotice)
	left := timeLeft(t, now)
	return left <= notice && left > -noticeAfterExpiry
}

func timeLeft(t *api.UserToken, now time.Time) time.Duration {
	return time.Unix(0, t.Expires).Sub(now)
}
