package review

import (
	"fmt"
	"path"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// BindSetting is the key of a Compose file that decides about a bind.
func BindSetting(b project.Bind, value string) string {
	return fmt.Sprintf(`"x-skein: {binds: {%s: %s}}"`, printable.YAMLPath(b.Path), value)
}

// SharedSetting is BindSetting for a notice that several binds may share.
func SharedSetting(value string) string {
	return fmt.Sprintf(`"x-skein: {binds: {PATH: %s}}"`, value)
}

// IsUploadable reports whether the request shows that "files" would be accepted for a bind. Of other binds, the client says that in Why.
func IsUploadable(b project.Bind) bool {
	hasOnlySeeds := b.Outcome() == project.BindSeeded && len(b.Untracked) == 0
	return b.HasFiles() || hasOnlySeeds && len(b.Seeds) <= project.MaxServiceFiles
}

// IsWholeProject reports whether a bind is the project's directory or one above it, whose name differs between checkouts.
func IsWholeProject(b project.Bind) bool { return path.Clean("/"+b.Path) == "/" }
