package statecopy

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"skein/agent/engine/spec"
	"skein/runtime/shellquote"
)

// Writer is a running container that writes outside the state directory.
type Writer struct {
	Name       string
	Pid        int
	StopSignal string
	Volumes    []string // none if it is only its writable layer
	IsDeleted  bool     // the original of one of these volumes is gone
}

// Error says how to get out of a copied state directory. Its steps need no daemon, and delete nothing.
type Error struct {
	StateDir string
	Writers  []Writer
}

func (e *Error) Error() string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }

	line("the state directory %s is a copy, and running containers still write into the original. Their next start would lose those writes.", e.StateDir)
	isDeleted := slices.ContainsFunc(e.Writers, func(w Writer) bool { return w.IsDeleted })
	if isDeleted {
		line("The original was deleted, so what they wrote since exists only while they run. First save it through the app, for example as a database dump.")
	}

	line("1. Keep the daemon off, since after a reboot it would start on this copy: systemctl disable --now skein")
	line("2. Stop these containers, give them time to end, and reboot:")
	for _, w := range e.Writers {
		line("     %s", w.stopCommand())
	}

	if isDeleted {
		text.WriteString("3. Start the daemon, and load what you have saved: systemctl enable --now skein")
		return text.String()
	}
	dir := shellquote.Word(e.StateDir)
	line("3. Set this copy aside, and copy again from ORIGINAL, the former state directory:")
	line("     cd %s && mkdir .stale && mv -- * .stale && cp -a ORIGINAL/. .", dir)
	line("   But if Skein has already run on this copy, the rest of it is newer. Then do that only in engine/volumes/NAME, for the volumes above.")
	text.WriteString("4. Start the daemon: systemctl enable --now skein")
	return text.String()
}

func (w Writer) stopCommand() string {
	signal, err := spec.ParseSignal(w.StopSignal)
	if err != nil || signal == 0 {
		signal = unix.SIGTERM
	}

	command := fmt.Sprintf("kill -%d %d   # %s", signal, w.Pid, w.Name)
	if len(w.Volumes) > 0 {
		command += ", volumes: " + strings.Join(w.Volumes, " ")
	}
	return command
}
