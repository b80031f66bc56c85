// This file finds the credential files that no Compose file names. They count only where the whole project is taken: whoever binds
// ./certs, or a folder with a dump for a database's first start, means those files.

package stack

import (
	"bytes"
	"context"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// credentialKind says what a file with a usual name has in it.
type credentialKind int

const (
	noCredential credentialKind = iota
	envOrKeyFile
	pemFile // It may have only a certificate.
	dumpFile
)

// usualNames has patterns for the last elements of a path. The first one that matches decides.
var usualNames = []struct {
	kind     credentialKind
	patterns []string
}{
	{noCredential, []string{"*.example", "*.sample", "*.dist", "*.template"}}, // Next.js has Git ignore .env*
	{envOrKeyFile, []string{"*.env", ".env.*", ".envrc"}},
	{envOrKeyFile, []string{"master.key", "config/credentials/*.key", "id_rsa", "id_dsa", "id_ecdsa", "id_ed25519"}},
	{pemFile, []string{"*.pem", "*.key"}},
	{dumpFile, []string{"*.dump", "*.dump.gz", "*.sql", "*.sql.gz", "*.sql.bz2", "*.sql.xz", "*.sql.zst"}},
}

// kindByName takes a path with slashes. A copy such as master.key.bak is of its original's kind.
func kindByName(name string) credentialKind {
	for _, suffix := range backupSuffixes {
		name = strings.TrimSuffix(name, suffix)
	}

	elements := strings.Split(name, "/")
	for _, usual := range usualNames {
		for _, pattern := range usual.patterns {
			first := max(0, len(elements)-1-strings.Count(pattern, "/"))
			if matches, _ := path.Match(pattern, path.Join(elements[first:]...)); matches {
				return usual.kind
			}
		}
	}
	return noCredential
}

// usualCredentialFiles returns those of a folder without links. It returns none for a part of the project.
func (s *Source) usualCredentialFiles(ctx context.Context, folder string) (files []string) {
	dir := withoutLinks(s.dir)
	c := s.git.of(ctx, dir)
	if c == nil || !isInFolder(folder, dir) {
		return nil
	}
	if !isInFolder(c.top, folder) {
		folder = c.top
	}

	// A failure passes. It is usual in the container of a CI job, whose fresh clone has no ignored files.
	status, _ := c.status(ctx, folder)()
	for _, file := range status.ignored {
		kind := kindByName(filepath.ToSlash(file))
		if kind == envOrKeyFile || kind == dumpFile || kind == pemFile && bytes.Contains(startOf(file), []byte("PRIVATE KEY-----")) {
			files = append(files, file)
		}
	}

	// actions/checkout@v4 leaves the job's token there, which ends with the job.
	if config := filepath.Join(c.top, gitEntry, "config"); !s.isCI() && gitLogin.Match(startOf(config)) {
		files = append(files, config)
	}
	return files
}

// gitLogin matches a line of Git's settings with an extra header, or with a URL that has a password or a token in the place of its
// user. Bitbucket and Azure put a mere name there.
var gitLogin = regexp.MustCompile(`(?im)^[^#;\n]*(extraheader[ \t]*=[ \t]*[^\s"]|extraheader[ \t]*=[ \t]*"[^"]|https?://([^/@:\s]*:[^/@\s]+|[^/@:\s]{32,}:?)@)`)

// startOf returns the first bytes of a regular file, and none if it cannot be read. Then it is not sent either.
func startOf(name string) []byte {
	const limit = 256 << 10

	if !hasContent(name) {
		return nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()

	start, _ := io.ReadAll(io.LimitReader(file, limit))
	return start
}

// isInGitFolder takes a name with slashes.
func isInGitFolder(name string) bool { return slices.Contains(strings.Split(name, "/"), gitEntry) }
