package verbs

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
)

// maxVersion is more than managers take; their refusal names the limit.
const maxVersion = 1 << 20

type versionVerbs struct {
	daemon daemon.Client
	kind   string
	await  AwaitUpdates
}

// AwaitUpdates waits for the verdicts on the updates of services, and returns the first that is no success.
type AwaitUpdates func(d daemon.Client, cmd *cobra.Command, services []string) error

// VersionCommands returns update, history and rollback for a kind, "secret" or "config".
func VersionCommands(d daemon.Client, kind string, await AwaitUpdates) []*cobra.Command {
	c := versionVerbs{d, kind, await}
	return []*cobra.Command{c.update(), c.history(), c.rollback()}
}

func (c versionVerbs) command(use, short string, args int) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(args)}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, given []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(given) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return c.daemon.CompleteSpecs("/"+c.kind+"s")(cmd, given, word)
	}
	return cmd
}

func (c versionVerbs) path(name, verb string) string {
	return "/skein/" + c.kind + "s/" + url.PathEscape(name) + "/" + verb
}

func (c versionVerbs) update() *cobra.Command {
	cmd := c.command("update [OPTIONS] NAME FILE|-", "Make the next version of a "+c.kind+" from a file or STDIN", 2)
	cmd.Long = cmd.Short + ".\n\nServices that use it restart, unless their label skein." + c.kind + "s.on-change says signal or file."
	detach := cmd.Flags().BoolP("detach", "d", false, "Do not wait for the services that restart")
	allow := cmd.Flags().StringArray("allow", nil, "Go on although this database service has not accepted its new login")

	// Up to 0.16.0, scripts had to ask for the wait.
	wait := cmd.Flags().Bool("wait", true, "Wait for the services that restart")
	cmd.Flags().Lookup("wait").Hidden = true
	cmd.MarkFlagsMutuallyExclusive("detach", "wait")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		data, err := readInput(cmd, args[1], maxVersion)
		if err != nil {
			return fmt.Errorf("read the content of %s %s: %w", c.kind, args[0], err)
		}
		return c.change(cmd, c.path(args[0], "update")+project.Allowing(*allow), rotation.Update{Data: data}, *wait && !*detach)
	}
	return cmd
}

// readInput reads at most limit bytes of a file, or with "-" of standard input.
func readInput(cmd *cobra.Command, file string, limit int64) ([]byte, error) {
	in, err := openInput(cmd, file)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return io.ReadAll(io.LimitReader(in, limit))
}

// openInput opens a file, or with "-" standard input.
func openInput(cmd *cobra.Command, file string) (io.ReadCloser, error) {
	if file == "-" {
		return io.NopCloser(cmd.InOrStdin()), nil
	}
	return os.Open(file)
}

func (c versionVerbs) rollback() *cobra.Command {
	cmd := c.command("rollback [OPTIONS] NAME", "Return to an earlier version of a "+c.kind, 1)
	to := cmd.Flags().Uint64("to", 0, "Return to this version instead of the previous one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("to") && *to == 0 {
			return fmt.Errorf("--to 0: versions of a %s begin at 1", c.kind)
		}
		return c.change(cmd, c.path(args[0], "rollback"), rotation.Rollback{To: *to}, false)
	}
	return cmd
}

func (c versionVerbs) change(cmd *cobra.Command, path string, body any, wait bool) error {
	var r rotation.Result
	if err := c.daemon.Ask(cmd, http.MethodPost, path, body, &r); err != nil {
		return err
	}
	verb := "stays"
	if r.Changed {
		verb = "is"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s %s %s at version %d\n", c.kind, printable.Line(r.Name), verb, r.Version)
	for _, name := range r.Restarting {
		fmt.Fprintf(cmd.OutOrStdout(), "service %s: update started\n", printable.Line(name))
	}
	for _, name := range r.Paused {
		const warning = `warning: service %s keeps the former content, because its last update has failed and is paused. ` +
			`It gets the new one with "skein rollback %[1]s" or the next deploy`
		fmt.Fprintf(cmd.ErrOrStderr(), warning+"\n", printable.Line(name))
	}
	if wait && len(r.Restarting) > 0 {
		return c.await(c.daemon, cmd, r.Restarting)
	}
	return nil
}

func (c versionVerbs) history() *cobra.Command {
	cmd := c.command("history [OPTIONS] NAME", "List the versions of a "+c.kind+", and who uses which", 1)
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var list []rotation.Entry
		if err := c.daemon.Get(cmd, c.path(args[0], "versions"), &list); err != nil {
			return err
		}
		table := output.Table[rotation.Entry]{Header: []string{"VERSION", "CURRENT", "CREATED", "AUTHOR", "USED BY"}, Row: versionRow}
		return table.Print(cmd.OutOrStdout(), o, list)
	}
	return cmd
}

func versionRow(e rotation.Entry) []string {
	var users []string
	for _, u := range e.UsedBy {
		state := u.OnChange
		if u.Tasks > 0 {
			state += fmt.Sprintf(", %d running", u.Tasks)
		}
		if u.Behind > 0 {
			state += fmt.Sprintf(", %d behind", u.Behind)
		}
		users = append(users, u.Service+" ("+state+")")
	}
	current := ""
	if e.Current {
		current = "yes"
	}
	return []string{strconv.FormatUint(e.Version, 10), current, printable.Time(e.CreatedAt), e.Author, strings.Join(users, ", ")}
}
