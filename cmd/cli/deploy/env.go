package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/redact"
)

const rollsOut = " The services that use them are updated as in a deploy. If that is rolled back, so are the variables."

func envCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "env", Short: "Manage the variables of an app"}
	cmd.AddCommand(envSetCommand(c), envUnsetCommand(c), envListCommand(c), envImportCommand(c))
	return cmd
}

// envTarget are the flags that say whose variables are meant.
type envTarget struct {
	*run
	stack    string
	previews bool
	allow    []string
}

func envFlags(r *run) *envTarget {
	t := &envTarget{run: r}
	r.cmd.Flags().StringVarP(&t.stack, "stack", "s", "", "Name of the app's stack (default: that of this folder)")
	r.cmd.Flags().BoolVar(&t.previews, "previews", false, "Use the variables for the app's previews, not production's")
	_ = r.cmd.RegisterFlagCompletionFunc("stack", completeStacks(r.Client)) // The flag exists.
	return t
}

// envChangeFlags is envFlags for a command that starts a deploy.
func envChangeFlags(r *run) *envTarget {
	t := envFlags(r.withStartFlags())
	r.cmd.Flags().StringArrayVar(&t.allow, "allow", nil, "Go on although this database service has not accepted its new login")
	return t
}

// find settles the name of the stack, and makes sure that its cluster keeps variables.
func (t *envTarget) find() (err error) {
	if !t.cmd.Flags().Changed("stack") {
		if t.stack, err = folder.App(t.Client, t.cmd); err != nil {
			return fmt.Errorf("%w\nname the app with --stack", err)
		}
	}
	if t.stack == "" || strings.Contains(t.stack, "/") {
		return fmt.Errorf("invalid stack name: %q", t.stack)
	}

	// A wrong host should fail at once, which the request for a change would not.
	err = t.read(http.MethodGet, "/skein/stacks/"+url.PathEscape(t.stack), nil, nil)
	if errdefs.IsPermissionDenied(err) {
		return nil // This refusal names the role read. That of the next request names the role which variables need.
	}
	return err
}

func (t *envTarget) change(change project.VariableChange) error {
	if err := t.find(); err != nil {
		return err
	}
	if err := t.confirmUnset(change.Unset); err != nil {
		return err
	}

	change.Previews, change.Options = t.previews, t.startOptions()
	path := stackPath(t.stack, "variables") + project.Allowing(t.allow)
	var outcome project.VariableOutcome
	err := t.whenInTurn(t.stack, func() error { return t.post(path, change, &outcome) })
	if err != nil {
		return err
	}
	for _, text := range outcome.Warnings {
		t.warn([]string{"warning: " + text})
	}
	switch {
	case outcome.Deploy != nil:
		return t.attach(*outcome.Deploy)
	case t.previews:
		fmt.Fprintf(t.log(), "Saved. Each preview of %s gets the change with its next deploy.\n", t.stack)
	default:
		fmt.Fprintln(t.log(), "Saved. No service was restarted.")
	}
	return t.result(project.Deploy{Stack: t.stack, Source: project.FromEnv, Verdict: project.Verdict{State: project.Succeeded}}, "")
}

// confirmUnset asks a person before services lose a credential that their files still use. A script is not asked.
func (t *envTarget) confirmUnset(names []string) error {
	if len(names) == 0 || t.previews || !output.CanAsk(t.cmd) {
		return nil
	}
	var record project.Record
	if err := t.read(http.MethodGet, stackPath(t.stack, "record"), nil, &record); err != nil {
		return err
	}
	losses := describeLosses(record.Variables, names)
	if len(losses) == 0 {
		return nil
	}

	for _, loss := range losses {
		fmt.Fprintln(output.Wrapped(t.cmd.ErrOrStderr()), printable.Line(loss))
	}
	agreed, err := output.Confirm(t.cmd, "Unset anyway?")
	if err == nil && !agreed {
		return errors.New("nothing was changed")
	}
	return err
}

// describeLosses has a sentence for each of the names that is a deployed credential which the files still use.
func describeLosses(deployed []project.Variable, names []string) (losses []string) {
	for _, v := range deployed {
		if v.IsCredential && len(v.IfUnset) > 0 && slices.Contains(names, v.Name) {
			losses = append(losses, fmt.Sprintf("The Compose files still use the credential %s: %s.", v.Name, strings.Join(v.IfUnset, "; ")))
		}
	}
	return slices.Compact(losses) // A key of two env files is listed twice.
}

func envSetCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set [OPTIONS] NAME=VALUE...", Short: "Set variables, and roll them out", Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Long:    "Store variables in the cluster, where they override those from a local .env file or shell." + rollsOut + exitCodes,
		Example: "  skein env set LOG_LEVEL=debug\n  skein env set --service worker QUEUE=mail\n  skein env set --stack shop --previews STRIPE_KEY=sk_test_1",
	}
	target := envChangeFlags(newRun(c, cmd))
	services := cmd.Flags().StringArray("service", nil, "Give the variables to this service, though its Compose file does not mention them (repeatable)")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		values := map[string]string{}
		for i, arg := range args {
			name, value, hasValue := strings.Cut(arg, "=")
			if !hasValue { // It may be a password, so it is not quoted.
				return fmt.Errorf("argument %d is not NAME=VALUE; the name of an app goes after --stack", i+1)
			}
			values[name] = value
		}
		return target.set(project.VariableChange{Set: values, Services: *services, Explicit: true})
	}
	return cmd
}

func (t *envTarget) set(change project.VariableChange) error {
	for name, value := range change.Set {
		if !utf8.ValidString(value) { // JSON would change it.
			return fmt.Errorf("the value of %s is not UTF-8: convert it, or make it a secret", name)
		}
	}
	return t.change(change)
}

func envUnsetCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "unset [OPTIONS] NAME...", Short: "Remove variables, and roll that out", Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Long: "Remove variables from the cluster. On a terminal, it asks first if the Compose files still use a credential among them." + rollsOut + exitCodes,
	}
	target := envChangeFlags(newRun(c, cmd))
	cmd.RunE = func(_ *cobra.Command, args []string) error { return target.change(project.VariableChange{Unset: args}) }
	return cmd
}

func envImportCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "import [OPTIONS] [FILE|-]", Short: "Set the variables of a .env file, and roll them out", Args: cobra.MaximumNArgs(1),
		Long:    "Set all variables of a file in the format of .env, by default of standard input. Others stay." + rollsOut + exitCodes,
		Example: "  skein env import .env\n  skein env import --previews < preview.env",
	}
	target := envChangeFlags(newRun(c, cmd))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, input := "standard input", cmd.InOrStdin()
		if len(args) > 0 && args[0] != "-" {
			file, err := os.Open(args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			name, input = args[0], file
		}
		values, warnings, err := stack.ImportVariables(name, input)
		for _, warning := range warnings {
			target.warn([]string{"warning: " + warning})
		}
		if err != nil {
			return err
		}
		return target.set(project.VariableChange{Set: values})
	}
	return cmd
}

func envListCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "ls [OPTIONS]", Aliases: []string{"list"}, Short: "List the variables of an app", Args: cobra.NoArgs}
	target, options := envFlags(newRun(c, cmd)), output.ListFlags(cmd)
	cmd.Flags().BoolVar(&target.credentials, redact.Query, false, "Show the values")
	table := output.Table[project.Variable]{
		Header: []string{"NAME", "VALUE", "FROM", "CHANGED", "AUTHOR", "USED BY"},
		Row: func(v project.Variable) []string {
			if !target.credentials {
				v.Value = redact.Hidden
			}
			users := slices.Clone(v.UsedBy)
			for i, name := range users {
				if slices.Contains(v.Pending, name) {
					users[i] += " (needs a deploy)"
				}
			}
			return []string{v.Name, v.Value, v.Origin, printable.Time(v.Changed), v.Author, strings.Join(users, ", ")}
		},
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := target.find(); err != nil {
			return err
		}
		var record project.Record
		if err := c.Get(cmd, target.shown(stackPath(target.stack, "record")), &record); err != nil {
			return err
		}
		if target.previews {
			return table.Print(cmd.OutOrStdout(), options, record.Previews)
		}
		return table.Print(cmd.OutOrStdout(), options, record.Variables)
	}
	return cmd
}
