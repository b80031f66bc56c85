// This file lists a project's credential files, which belong neither in an image nor in an uploaded folder.

package stack

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

// candidateFinder returns Stack.findCandidates.
func (s *Source) candidateFinder(ctx context.Context, stack *Stack) builder.CredentialFinder {
	// To list them parses the Compose files, and each bind and each build asks.
	ofProject := sync.OnceValue(func() []string { return s.credentialFilesOfProject(stack) })

	return func(folder string, matters func(name string) bool) (names []string) {
		if s.isText() {
			return nil
		}

		folder = withoutLinks(folder)
		for _, file := range slices.Concat(possibleCredentialFiles(ofProject(), folder), s.usualCredentialFiles(ctx, folder)) {
			name, isInside := pathWithin(folder, file)
			if isInside && hasContent(file) && matters(name) {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
}

// credentialsAmong returns the candidates in a folder that Git does not track. Those about which it fails to say are no credential files.
func (s *Stack) credentialsAmong(ctx context.Context, folder string, candidates []string) (names []string, unjudged map[string]error) {
	unjudged = map[string]error{}
	for _, name := range candidates {
		isTracked, err := s.git.isTracked(ctx, withoutLinks(filepath.Join(folder, name)))
		if err != nil {
			unjudged[name] = err
		} else if !isTracked {
			names = append(names, name)
		}
	}
	return names, unjudged
}

// credentialFinder returns the finder for the builds.
func (s *Stack) credentialFinder(ctx context.Context) builder.CredentialFinder {
	return func(folder string, matters func(name string) bool) []string {
		names, _ := s.credentialsAmong(ctx, folder, s.findCandidates(folder, matters)) // askGitAboutBuilds has reported the others.
		return names
	}
}

// askGitAboutBuilds puts the questions of credentialFinder before the first build, so that a failure stops them all.
func (s *Stack) askGitAboutBuilds(ctx context.Context, builds []build) {
	for _, b := range builds {
		options := b.withDockerfile()
		options.FindCredentials = s.findCandidates
		for folder, candidates := range options.CredentialFilesByContext() {
			_, unjudged := s.credentialsAmong(ctx, folder, candidates)
			for name, failure := range sorted(unjudged) {
				s.git.miss(failure, "%s may get into an image, tracked or not", s.projectPath(filepath.Join(folder, name)))
			}
		}
	}
}

// backupSuffixes are what people and editors append to the name of a copy.
var backupSuffixes = []string{".bak", ".backup", ".old", ".orig", ".save", "~"}

// possibleCredentialFiles adds the files that count because of where they lie in a folder. They may be missing, or lie outside it.
func possibleCredentialFiles(ofProject []string, folder string) []string {
	ofFolder := withLinksAndCopies(append(findOwnKeys(folder), filepath.Join(folder, dotEnvName)))

	files := slices.Concat(ofProject, ofFolder)
	slices.Sort(files)
	return slices.Compact(files)
}

// credentialFilesOfProject returns the possible credential files that are the same for every folder.
func (s *Source) credentialFilesOfProject(stack *Stack) []string {
	// A deploy with --env-file does not read .env, but "COPY . ." takes it.
	dotEnv := []string{filepath.Join(s.dir, dotEnvName)}
	ofIncludes := slices.Collect(maps.Values(s.dotEnvFilesOfIncludes()))

	return withLinksAndCopies(slices.Concat(dotEnv, ofIncludes, s.localOnlyFiles(stack), s.envFilesOfProject()))
}

// withLinksAndCopies returns each file with the target of its link and the names of its backups, as paths whose folders have no links.
func withLinksAndCopies(originals []string) (files []string) {
	for _, file := range originals {
		real := inRealFolder(file)
		files = append(files, real, withoutLinks(file)) // The file may be a link to another one in the project.

		for _, suffix := range backupSuffixes {
			files = append(files, real+suffix)
		}
	}
	return files
}

// envFilesOfProject returns where this machine would have the env files of the project's deployed stacks.
func (s *Source) envFilesOfProject() (files []string) {
	root := findRoot()
	for _, stack := range s.app.EnvFilesByProject[project.NameDigest(s.projectName())] {
		folder := s.dir
		if root.isCheckout && stack.Folder.InCheckout {
			folder = filepath.Join(root.dir, stack.Folder.Path)
		}
		for _, name := range stack.Paths {
			files = append(files, filepath.Join(folder, name))
		}
	}
	return files
}

func hasContent(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular() && info.Size() > 0
}

// findOwnKeys returns the keys that Skein's commands have written into a folder, or into one directly below it.
// To look deeper would slow down every build of a large project.
func findOwnKeys(folder string) []string {
	keys, subfolders := ownKeysIn(folder)
	for _, subfolder := range subfolders {
		below, _ := ownKeysIn(subfolder)
		keys = append(keys, below...)
	}
	return keys
}

func ownKeysIn(folder string) (keys, subfolders []string) {
	entries, _ := os.ReadDir(folder) // What cannot be read here is not sent either.
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		if entry.IsDir() {
			subfolders = append(subfolders, path)
		} else if isRecoveryKey(path) || isClientKey(path) {
			keys = append(keys, path)
		}
	}
	return keys, subfolders
}

// recoveryKeyStart begins the file that "skein swarm recovery-key" writes.
const recoveryKeyStart = "# Recovery key of a skein cluster."

func isRecoveryKey(path string) bool {
	name := strings.ToLower(filepath.Base(path))
	hasLikelyName := strings.HasSuffix(name, ".key") || strings.Contains(name, "recovery")
	if !hasLikelyName || !hasContent(path) {
		return false
	}

	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()

	start := make([]byte, len(recoveryKeyStart))
	_, err = io.ReadFull(file, start)
	return err == nil && string(start) == recoveryKeyStart
}

// isClientKey recognizes the key of a --cert-dir by the certificate beside it, which signs itself and is good only for a client.
func isClientKey(path string) bool {
	if filepath.Base(path) != "key.pem" {
		return false
	}
	certFile := filepath.Join(filepath.Dir(path), "cert.pem")
	if !hasContent(certFile) {
		return false
	}

	text, _ := os.ReadFile(certFile) // Without it, there is no block.
	block, _ := pem.Decode(text)
	if block == nil {
		return false
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return false
	}
	return slices.Equal(cert.RawIssuer, cert.RawSubject) && slices.Equal(cert.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth})
}
