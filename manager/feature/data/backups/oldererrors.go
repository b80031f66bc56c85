package backups

import (
	"skein/manager/api/backup/commandtext"
	"skein/runtime/errkind"
)

// withoutArguments returns a node's error without the arguments of dump, load or check, which older nodes quote.
func withoutArguments(err error) error {
	if err == nil {
		return nil
	}
	return errkind.Reword(err, "%s", commandtext.StripArguments(err.Error()))
}

// stripArguments removes the arguments of dump, load and check from the texts that older managers have stored.
func (s *state) stripArguments() {
	s.Save.Error = commandtext.StripArguments(s.Save.Error)
	s.Verify.Error = commandtext.StripArguments(s.Verify.Error)
	for i, run := range s.Runs {
		s.Runs[i].Error = commandtext.StripArguments(run.Error)
		s.Runs[i].Note = commandtext.StripArguments(run.Note)
	}
}
