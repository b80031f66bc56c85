package ui

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/sirupsen/logrus"

	"skein/cmd/cli/stack"
	"skein/manager/api/account"
	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/runtime/errkind"
)

// typedFile is what the page's editor sends.
type typedFile struct {
	Stack string
	stack.Text
}

// composed is what the browser then plans and applies, as any client does.
type composed struct {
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
	d, err := stack.PrepareText(ctx, connected{cli, s.docker}, f.Text, s.deployOptions(ctx, f.Stack))
	if err != nil {
		return c, err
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
