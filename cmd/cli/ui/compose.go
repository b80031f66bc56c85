package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v3"

	"skein/cmd/cli/stack"
	"skein/manager/api/account"
	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/runtime/errkind"
)

// typedFile is what the page's editor sends.
type typedFile struct {
	Stack string // empty: the one that the files name
	Files []project.SourceFile
	Env   string // the text of an env file
}

// stackPattern has the names that can begin the name of a service, and stand in a path.
var stackPattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]*$`)

// nameIn returns the name: at the top of some files, or "".
func nameIn(files []project.SourceFile) (string, error) {
	for _, file := range slices.Backward(files) {
		var top struct{ Name string }
		if err := yaml.Unmarshal([]byte(file.Text), &top); err != nil {
			return "", fmt.Errorf("%s: %w", file.Name, err)
		}
		if top.Name != "" {
			return top.Name, nil
		}
	}
	return "", nil
}

func (f typedFile) stackName() (name string, err error) {
	name = f.Stack
	if name == "" {
		name, err = nameIn(f.Files)
	}
	if err != nil {
		return "", err
	}

	if name == "" {
		return "", errors.New("the stack has no name: type one, or put name: at the top of the file")
	}
	if !stackPattern.MatchString(name) {
		return "", fmt.Errorf("invalid stack name %.100q: type one of letters, digits, - and _", name)
	}
	return name, nil
}

// noteOnName tells whoever has changed the name: of a deployed stack that this renames nothing. It is "" for all others.
func (f typedFile) noteOnName(record *project.Record) string {
	if f.Stack == "" || record == nil || record.Source == nil {
		return ""
	}

	edited, _ := nameIn(f.Files) // The loader has accepted both.
	deployed, _ := nameIn(record.Source.Files)
	if edited == "" || edited == deployed || edited == f.Stack {
		return ""
	}
	return fmt.Sprintf(`the new name %.100q renames nothing: this deploys the stack %s. For a second app, choose "Deploy a file" under Apps`, edited, f.Stack)
}

// text is what the loader reads.
func (f typedFile) text() (stack.Text, error) {
	values, err := stack.ReadVariables(envName, strings.NewReader(f.Env))
	if err != nil {
		return stack.Text{}, err
	}

	text := stack.Text{Files: f.Files}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text.Variables = append(text.Variables, name+"="+values[name])
	}
	return text, nil
}

// composed is what the browser then plans and applies, as any client does.
type composed struct {
	Stack   string
	Project project.Project
	Notes   string // lines
	Query   string // for plan and apply: see project.Review
}

func (s *server) compose(w http.ResponseWriter, r *http.Request) error {
	var f typedFile
	if err := readJSON(w, r, &f); err != nil {
		return err
	}
	c, err := s.read(r.Context(), f)
	if err != nil {
		return errkind.Invalid("%v", err)
	}
	return writeJSON(w, c)
}

// loaderLog is held while a file is read: the loader warns of unset variables in the log of the whole process.
var loaderLog sync.Mutex

type bareMessage struct{}

func (bareMessage) Format(e *logrus.Entry) ([]byte, error) { return []byte(e.Message + "\n"), nil }

// read changes nothing in the cluster.
func (s *server) read(ctx context.Context, f typedFile) (c composed, _ error) {
	size := 0
	for _, file := range f.Files {
		size += len(file.Text)
	}
	if size > account.MaxStackFile {
		return c, fmt.Errorf("the files have more than %d bytes: deploy them from the command line", account.MaxStackFile)
	}
	var notes bytes.Buffer
	loaderLog.Lock()
	defer loaderLog.Unlock()
	defer logrus.SetOutput(logrus.StandardLogger().Out)
	logrus.SetOutput(&notes)
	logrus.SetFormatter(bareMessage{})
	cli, err := command.NewDockerCli(command.WithCombinedStreams(&notes))
	if err != nil {
		return c, err
	}

	c.Stack, err = f.stackName()
	if err != nil {
		return c, err
	}
	text, err := f.text()
	if err != nil {
		return c, err
	}

	options := s.deployOptions(ctx, c.Stack)
	d, err := stack.PrepareText(ctx, connected{cli, s.docker}, text, options)
	if err != nil {
		return c, err
	}

	record, _ := options.Record() // PrepareText has got it.
	if note := f.noteOnName(record); note != "" {
		fmt.Fprintln(&notes, note)
	}

	c.Project, err = d.Project(ctx)
	c.Query = d.Review(ctx, c.Project, nil).Query()
	for _, notice := range d.Notices() {
		fmt.Fprintln(&notes, notice.Text)
	}
	c.Notes = strings.TrimSpace(notes.String())
	return c, err
}

// connected keeps docker's command line from looking for a daemon in this machine's configuration.
type connected struct {
	command.Cli
	docker client.APIClient
}

func (c connected) Client() client.APIClient { return c.docker }

// imageLookup asks the daemon directly, because Docker's client drops the reason that tells an expired login from an outage.
func (s *server) imageLookup(ctx context.Context, query string) func(image, auth string) (client.DistributionInspectResult, error) {
	return func(image, _ string) (found client.DistributionInspectResult, _ error) {
		target := url.URL{Path: "/distribution/" + image + "/json", RawQuery: query}
		err := s.get(ctx, target.RequestURI(), &found)
		return found, err
	}
}

// deployOptions are the defaults of skein deploy.
func (s *server) deployOptions(ctx context.Context, name string) stack.Options {
	path := "/skein/stacks/" + url.PathEscape(name)
	return stack.Options{
		Name: name, ResolveImage: "always", Prune: true, ComposeFirst: true,
		LookUpImage:  s.imageLookup(ctx, ""),
		CompareImage: s.imageLookup(ctx, imagecheck.CompareQuery),
		Record: sync.OnceValues(func() (record *project.Record, _ error) {
			err := s.get(ctx, path+"/record?"+redact.Query+"=true", &record)
			return record, err
		}),
		Check: func(c project.Check) (refused project.Refusals, _ error) {
			body, _ := json.Marshal(c) // plain data
			answer, err := s.ask(ctx, http.MethodPost, path+"/check", nil, bytes.NewReader(body))
			if err != nil {
				return refused, err
			}
			defer answer.Close()
			err = json.NewDecoder(answer).Decode(&refused)
			return refused, err
		},
	}
}
