package apps

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
)

// lastBackup is the column LAST BACKUP of a service, or of an app with its services.
func lastBackup(at time.Time, services ...service) string {
	lacksFiles := slices.ContainsFunc(services, func(s service) bool { return len(s.UnsavedFiles) > 0 })
	if lacksFiles && !at.IsZero() {
		return ago(at) + " (partial)"
	}
	return ago(at)
}

// printUnsavedFiles says what the partial backups lack.
func printUnsavedFiles(w io.Writer, apps []app, shown []service) {
	var files []string
	for _, a := range apps {
		hasBackup := slices.ContainsFunc(a.Services, func(s service) bool { return !s.LastBackup.IsZero() })
		for _, s := range a.Services {
			if !hasBackup || len(s.UnsavedFiles) == 0 {
				continue
			}
			if slices.ContainsFunc(shown, func(other service) bool { return other.Name == s.Name }) {
				files = append(files, s.UnsavedFiles...)
			}
		}
	}
	if len(files) == 0 {
		return
	}

	fmt.Fprintln(w)
	printWrapped(w, "No backup: "+strings.Join(distinct(files), ", "))
	printWrapped(w, "  "+backup.SingleFile.Advice())
}
