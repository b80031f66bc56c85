package logsearch

import (
	"regexp"
	"slices"

	"skein/manager/api/logspb"
	"skein/manager/api/redact"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// hideCredentials hides outside values and secrets in the matches, except in those of the unhidden stacks.
// It drops a line that matched only by what is hidden, since the match would confirm a guess.
func (s *search) hideCredentials(from *store.Store, unhidden []string) error {
	pattern, err := regexp.Compile(s.query.Pattern)
	if err != nil {
		return err
	}

	byService := map[string]*redact.Values{}
	err = from.View(func(tx store.ReadTx) {
		for _, m := range s.found.Matches {
			if byService[m.ServiceId] == nil && !slices.Contains(unhidden, m.Stack) {
				byService[m.ServiceId] = confidentialIn(tx, m)
			}
		}
	})
	if err != nil {
		return err
	}

	var kept []*logspb.Match
	for _, m := range s.found.Matches {
		if values := byService[m.ServiceId]; values != nil {
			written := string(m.Text)
			m.Text = []byte(values.Text(written))
			if string(m.Text) != written && !pattern.Match(m.Text) {
				continue
			}
		}
		kept = append(kept, m)
	}
	s.found.Matches = kept
	return nil
}

// confidentialIn falls back on the values and secrets of the stack, since a log outlasts its service.
func confidentialIn(tx store.ReadTx, m *logspb.Match) *redact.Values {
	if svc := tx.Service(m.ServiceId); svc != nil {
		return appvars.ConfidentialInLogs(tx, svc)
	}
	return appvars.ConfidentialInStackLogs(tx, m.Stack)
}
