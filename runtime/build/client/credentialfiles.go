// This file asks the builder to refuse an image that has credential files, and words the refusal.

package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/util/grpcerrors"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"skein/runtime/build/dockerfile"
)

// CredentialFinder returns the credential files below a folder, by their names in it, with slashes. It leaves out those for which
// matters is false, and spends no time on them.
type CredentialFinder func(folder string, matters func(name string) bool) []string

// CredentialFilesKey is the gRPC metadata that has the CredentialFiles of a build as JSON. It is no option of the build, because options
// end up in attestations.
const CredentialFilesKey = "skein-credential-files-bin"

// CredentialFile is a file of a build's context that must not be in its image.
type CredentialFile struct {
	Name       string // in its context, with slashes
	IgnoreFile string // the path of the file that would drop it
	Size       int64
	Digest     digest.Digest
	// InImage is where the builder has found it.
	InImage string `json:",omitempty"`
}

// CredentialsError lists the credential files for which the builder has refused an image.
// As JSON in a BytesValue, it is a detail of the builder's gRPC status.
type CredentialsError []CredentialFile

func (e CredentialsError) Error() string {
	lines := []string{"the image would contain credentials, which everyone who can run or pull it could read:"}
	if len(e) == 1 {
		lines = append(lines, fmt.Sprintf(`  %s is in the image as %q. Add a line to %s: "%[1]s" drops it, and "!%[1]s" keeps it.`,
			e[0].Name, e[0].InImage, fromWorkingDirectory(e[0].IgnoreFile)))
	} else {
		lines = append(lines, e.describeSeveral()...)
	}
	lines = append(lines, "If earlier images have such a file, rotate the credentials in it.")
	return strings.Join(lines, "\n")
}

// describeSeveral ends with lines that can be pasted into each ignore file.
func (e CredentialsError) describeSeveral() (lines []string) {
	byIgnoreFile := map[string][]string{}
	for _, file := range e {
		lines = append(lines, fmt.Sprintf("  %s is in the image as %q.", file.Name, file.InImage))
		byIgnoreFile[file.IgnoreFile] = append(byIgnoreFile[file.IgnoreFile], "  "+file.Name)
	}

	for _, ignoreFile := range slices.Sorted(maps.Keys(byIgnoreFile)) {
		lines = append(lines, fmt.Sprintf(`Add these lines to %s. To keep a file in the image, begin its line with "!":`, fromWorkingDirectory(ignoreFile)))
		lines = append(lines, byIgnoreFile[ignoreFile]...)
	}
	return lines
}

func fromWorkingDirectory(file string) string {
	here, _ := os.Getwd() // Without it, Rel fails.
	if short, err := filepath.Rel(here, file); err == nil {
		return short
	}
	return file
}

// asCredentialsError returns nil if a build has failed for another reason.
func asCredentialsError(err error) error {
	status, _ := grpcerrors.AsGRPCStatus(err)
	for _, detail := range status.Details() {
		var found CredentialsError
		if value, isBytes := detail.(*wrapperspb.BytesValue); isBytes && json.Unmarshal(value.Value, &found) == nil {
			return found
		}
	}
	return nil
}

// withCredentialFiles returns the context for a build's calls. Usually no credential file is sent, and the builder searches nothing.
func withCredentialFiles(ctx context.Context, o Options, opt client.SolveOpt) (context.Context, error) {
	if o.FindCredentials == nil {
		return ctx, nil
	}

	var files []CredentialFile
	for _, folder := range localContexts(o, func() []byte { return servedDockerfile(opt) }) {
		for _, name := range o.FindCredentials(folder.path, folder.mayLeak) {
			file, err := folder.describe(name)
			if os.IsPermission(err) {
				continue // The build cannot read it either.
			}
			if err != nil {
				return nil, err
			}
			files = append(files, file)
		}
	}
	if len(files) == 0 {
		return ctx, nil
	}

	text, err := json.Marshal(files)
	return metadata.AppendToOutgoingContext(ctx, CredentialFilesKey, string(text)), err
}

// describe does not hold the file in memory, since a dump may have gigabytes.
func (c localContext) describe(name string) (CredentialFile, error) {
	file, err := os.Open(filepath.Join(c.path, name))
	if err != nil {
		return CredentialFile{}, err
	}
	defer file.Close()

	digester := digest.Canonical.Digester()
	size, err := io.Copy(digester.Hash(), file)
	return CredentialFile{Name: name, IgnoreFile: c.ignoreFile, Size: size, Digest: digester.Digest()}, err
}

// dockerfileReader returns a function that reads the Dockerfile once, which may be Stdin.
func (o Options) dockerfileReader() func() []byte {
	return sync.OnceValue(func() []byte {
		_, text, _ := readDockerfile(cmp.Or(o.Dockerfile, filepath.Join(o.Context, "Dockerfile")), o.Stdin) // The build reports an error.
		return text
	})
}

// SendsUnasked reports whether a build gets a directory below one of its contexts, although its user has not said that the image is meant
// to have it. It may read Stdin.
func (o Options) SendsUnasked(dir string) bool {
	for _, folder := range localContexts(o, o.dockerfileReader()) {
		name, err := filepath.Rel(folder.path, dir)
		if err == nil && name != "." && filepath.IsLocal(name) && folder.getsUnasked(filepath.ToSlash(name)) {
			return true
		}
	}
	return false
}

// CredentialFilesByContext returns, without a build, each local context with what FindCredentials would find there. It may read Stdin.
func (o Options) CredentialFilesByContext() iter.Seq2[string, []string] {
	readText := o.dockerfileReader()

	return func(yield func(string, []string) bool) {
		for _, folder := range localContexts(o, readText) {
			if !yield(folder.path, o.FindCredentials(folder.path, folder.mayLeak)) {
				return
			}
		}
	}
}

// localContext is a folder that a build takes files from.
type localContext struct {
	path, ignoreFile string
	isMain           bool
	// copies returns those of the image's own stages.
	copies func() []dockerfile.Copy
}

func localContexts(o Options, readText func() []byte) (folders []localContext) {
	copies := func() []dockerfile.Copy { return dockerfile.FinalCopies(readText(), o.Args, o.Target) }

	if o.Context != "-" && !isRemote(o.Context) {
		folders = append(folders, localContext{path: o.Context, ignoreFile: ignoreFileOf(o.Context, o.Dockerfile), isMain: true, copies: copies})
	}
	for _, name := range slices.Sorted(maps.Keys(o.Contexts)) {
		if folder := o.Contexts[name]; !isFetchedContext(folder) {
			folders = append(folders, localContext{path: folder, ignoreFile: filepath.Join(folder, ignoreFile), copies: copies})
		}
	}
	return folders
}

// servedDockerfile returns nil if the daemon fetches the Dockerfile itself.
func servedDockerfile(opt client.SolveOpt) []byte {
	served := opt.LocalMounts["dockerfile"]
	if served == nil {
		return nil
	}
	file, err := served.Open(opt.FrontendAttrs["filename"])
	if err != nil {
		return nil
	}
	defer file.Close()

	text, _ := io.ReadAll(file) // It is in memory.
	return text
}

// mayLeak reports whether the build gets the content of a file, and its user has not said that the image is meant to have it.
func (c localContext) mayLeak(name string) bool {
	info, err := os.Lstat(filepath.Join(c.path, name))
	return err == nil && info.Mode().IsRegular() && c.getsUnasked(name)
}

// getsUnasked reports whether neither the ignore file nor the Dockerfile decides about a file or directory.
func (c localContext) getsUnasked(name string) bool {
	// The build reports what is wrong with the ignore file.
	text, _ := readIgnoreFile(c.ignoreFile)
	patterns, _ := ignorefile.ReadAll(bytes.NewReader(text))
	isDropped, _ := patternmatcher.MatchesOrParentMatches(name, patterns)
	if isDropped || slices.Contains(patterns, "!"+name) {
		return false
	}

	return !slices.ContainsFunc(c.copies(), func(step dockerfile.Copy) bool {
		if step.From != "" { // Another stage may have the file in any folder.
			return path.Base(step.Source) == path.Base(name)
		}
		return c.isMain && strings.HasPrefix(step.Source+"/", name+"/")
	})
}
