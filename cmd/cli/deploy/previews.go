package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/backup"
	"skein/manager/api/preview"
	"skein/manager/api/printable"
)

const previewsPath = "/skein/previews"

func previewPath(stack string) string { return previewsPath + "/" + url.PathEscape(stack) }

// previewFlags make a deploy one of a preview.
type previewFlags struct {
	name string
	preview.Request
	backups []string
}

func (f *previewFlags) add(fs *pflag.FlagSet) {
	fs.StringVar(&f.name, "preview", "", "Deploy a copy of the stack under this name, such as a branch")
	fs.DurationVar(&f.Idle, "sleep-after", 0, "A preview sleeps after this time without a request (default 30m)")
	fs.DurationVar(&f.Lifetime, "remove-after", 0, "A preview is removed this long after its last deploy (default 168h)")
	fs.StringArrayVar(&f.backups, "from-backup", nil, "Fill a preview's volume from the stack's backup of it: VOLUME[@TIME]")
}

// stackOf returns the stack that is deployed.
func (f *previewFlags) stackOf(fs *pflag.FlagSet, of string) (string, error) {
	switch {
	case f.name != "":
		return preview.StackOf(of, f.name), nil
	case fs.Changed("preview"): // as by a variable that is not set: the branch must not go to production
		return "", errors.New("--preview has an empty name: nothing was deployed")
	case f.Request != preview.Request{} || f.backups != nil:
		return "", errors.New("--sleep-after, --remove-after and --from-backup need --preview NAME")
	}
	return of, nil
}

// open makes or renews the preview. It comes first, since it gives the right to deploy its stack. Without --preview it does nothing.
func (f *previewFlags) open(r *run, name string) (*preview.Preview, error) {
	if f.name == "" {
		return nil, nil
	}
	var p preview.Preview
	// A second request only renews the preview, so it can be repeated like a read.
	err := r.read(http.MethodPost, previewPath(name)+"/open", f.Request, &p)
	return &p, err
}

// seed makes the volumes that start as backups.
func (f *previewFlags) seed(r *run, p *preview.Preview, source *stack.Source) error {
	if f.backups == nil {
		return nil
	}
	originals, err := source.VolumeNames(r.cmd.Context(), p.Of)
	if err != nil {
		return err
	}
	for _, flag := range f.backups {
		key, at, timed := strings.Cut(flag, "@")
		seed := preview.Seed{Volume: p.Stack + "_" + key, From: originals[key]}
		if timed {
			seed.At, err = time.Parse(time.RFC3339, at)
		}
		if err != nil || seed.From == "" {
			return fmt.Errorf("--from-backup %q: want a key under volumes in the files, perhaps with a time: pg@2026-05-01T14:00:00Z", flag)
		}
		var done backup.Outcome
		if err := r.Ask(r.cmd, http.MethodPost, previewPath(p.Stack)+"/seed", seed, &done); err != nil {
			return fmt.Errorf("volume %s: %w", seed.Volume, err)
		}
		fmt.Fprintf(r.log(), "Volume %s: %s\n", printable.Line(seed.Volume), printable.Line(done.Message))
	}
	return nil
}

func previewCommand(c daemon.Client) *cobra.Command {
	table := output.Table[preview.Preview]{
		Header: []string{"STACK", "OF", "NAME", "STATE", "ENDS", "HOSTS"},
		Row: func(p preview.Preview) []string {
			return []string{p.Stack, p.Of, p.Name, strings.TrimSuffix(p.State+": "+p.Problem, ": "), printable.Time(p.Ends), strings.Join(p.Hosts, ", ")}
		},
	}
	remove := &cobra.Command{
		Use: "rm STACK [NAME]", Aliases: []string{"remove"}, Short: "Remove a preview with its volumes", Args: cobra.RangeArgs(1, 2),
		Example:           "  skein preview rm shop feature/login\n  skein preview rm shop--pr-7",
		ValidArgsFunction: daemon.Complete(c, previewsPath, func(p preview.Preview) string { return p.Stack }),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			if len(args) == 2 {
				name = preview.StackOf(name, args[1])
			}
			err := c.Ask(cmd, http.MethodDelete, previewPath(name), nil, nil)
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			return err
		},
	}
	cmd := &cobra.Command{Use: "preview", Short: "Manage preview environments (see deploy --preview)"}
	cmd.AddCommand(daemon.ListCommand(c, "List previews", previewsPath, table), remove, previewAllowCommand(c))
	return cmd
}

func previewAllowCommand(c daemon.Client) *cobra.Command {
	table := output.Table[preview.SharedCredential]{
		Header: []string{"CREDENTIAL", "ALLOWED BY", "SINCE"},
		Row:    func(s preview.SharedCredential) []string { return []string{s.Name, s.Author, printable.Time(s.Time)} },
	}
	cmd := &cobra.Command{
		Use:               "allow [OPTIONS] STACK [CREDENTIAL...]",
		Short:             "Let a stack's previews have some of its credentials, and list those",
		Example:           "  skein preview allow shop SENTRY_DSN secret:maps_key\n  skein preview allow --revoke shop SENTRY_DSN",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeStacks(c),
	}
	format := output.ListFlags(cmd)
	revoke := cmd.Flags().Bool("revoke", false, "Refuse these credentials again in later deploys of previews")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		path, names := stackPath(args[0], "preview-credentials"), args[1:]
		var shared []preview.SharedCredential
		switch {
		case *revoke && len(names) == 0:
			err = errors.New("--revoke needs the names of credentials after the stack")
		case *revoke:
			err = c.Ask(cmd, http.MethodPost, path, preview.CredentialChange{Revoke: names}, &shared)
		case len(names) > 0:
			err = c.Ask(cmd, http.MethodPost, path, preview.CredentialChange{Allow: names}, &shared)
		default:
			err = c.Get(cmd, path, &shared)
		}
		if err != nil {
			return err
		}
		return table.Print(cmd.OutOrStdout(), format, shared)
	}
	return cmd
}
