package proxy

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"skein/manager/api/route"
)

// session is what a client's cookies say of where its requests went before. Nodes share no state, and a client that lies only chooses
// among tasks that would answer it anyway.
type session struct {
	task    string // on a sticky route: a backend's cookie
	version version
}

// version is the side of a canary that a client has met. A page needs the scripts of its own version.
type version struct {
	canary uint64 // the first revision of the new version; 0: the client has met no canary
	isNew  bool
}

const (
	cookiePrefix  = "skein-"
	versionSuffix = "-version"
)

// divides reports whether both versions get requests.
func divides(split *route.Split) bool {
	return split != nil && len(split.Revisions) > 0 && split.Percent > 0 && split.Percent < 100
}

// draw reports whether the client gets the new version.
func (v version) draw(split *route.Split) bool {
	if divides(split) && v.canary == split.Revisions[0] {
		return v.isNew
	}
	return rand.IntN(100) < split.Percent
}

func (x *exchange) cookie(suffix string) string {
	if x.in.Header["Cookie"] == nil {
		return ""
	}
	c, err := x.in.Cookie(cookiePrefix + x.to.service.record.ServiceId + suffix)
	if err != nil {
		return ""
	}
	return c.Value
}

func (x *exchange) setCookie(header http.Header, suffix, value string) {
	name := cookiePrefix + x.to.service.record.ServiceId + suffix
	c := http.Cookie{Name: name, Value: value, Path: "/", HttpOnly: true, Secure: x.client.https, SameSite: http.SameSiteLaxMode}
	header.Add("Set-Cookie", c.String())
}

func (x *exchange) session() session {
	if x.to.Sticky {
		return session{task: x.cookie("")}
	}
	side, number, ok := strings.Cut(x.cookie(versionSuffix), "-")
	if !ok {
		return session{}
	}
	canary, _ := strconv.ParseUint(number, 10, 64)
	return session{version: version{canary, side == "new"}}
}

// nextTaskAfterFailure returns the task for a sticky client whose own request has just failed on b; nil if the client stays. The failed
// answer carries the new cookie, so no node has to remember who had errors. During a canary the client keeps its version.
func (to *target) nextTaskAfterFailure(b *backend, trial trial) *backend {
	if !to.Sticky || !b.record.ejection.Load().keepsOut() || trial.covers(b) {
		return nil
	}
	return to.poolOf(b).pick(choice{tried: []*backend{b}, trial: trial})
}

// keepSession tells the client where its request went, if that is news and it should go there again.
func (x *exchange) keepSession(s session) {
	b := cmp.Or(x.movesTo, x.backend)
	split, met := x.to.service.Split, s.version
	switch {
	case x.to.Sticky && s.task != b.cookie:
		x.setCookie(x.answer.Header, "", b.cookie)
	case x.to.Sticky:
	case divides(split) && !split.Recall:
		met = version{split.Revisions[0], x.to.isCanary(b)}
	case split == nil && met.canary != 0 && b.revision >= met.canary:
		met.isNew = true
	}
	if met == s.version {
		return
	}
	side := "old-"
	if met.isNew {
		side = "new-"
	}
	x.setCookie(x.answer.Header, versionSuffix, side+strconv.FormatUint(met.canary, 10))
}
