package volumes

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	dockercli "github.com/docker/cli/cli"
	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
	"skein/cmd/cli/output"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

// BackupsCommand is "skein backup": the backups that the cluster makes by itself.
func BackupsCommand(d daemon.Client, await AwaitService) *cobra.Command {
	resume := &cobra.Command{
		Use: "resume", Short: "Resume backups and failover after disaster recovery, once the original cluster is gone", Args: cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.Ask(cmd, http.MethodPost, endpoint.ResumeBackups.Path, nil, nil)
		},
	}
	cmd := &cobra.Command{Use: "backup", Short: "Manage scheduled backups and restore from them"}
	cmd.AddCommand(targetCommand(d), backupStatus(d), listBackups(d), runBackups(d), verifyBackups(d), restoreBackups(d, await), getBackup(d), removeBackup(d), resume)
	return cmd
}

var statusTable = output.Table[backup.Status]{
	Header: []string{"NAME", "TARGET", "SCHEDULE", "KEEP", "LAST", "VERIFIED", "NEXT", "PROBLEM"},
	Row: func(s backup.Status) []string {
		name := s.Name
		if s.Kind == backup.Cluster {
			name = "(state and images)"
		}
		verified := printable.Time(s.Verified)
		if s.Proof == volume.ProofOpened {
			verified += " (archive only)"
		}
		return []string{name, s.Target, s.Schedule, s.Keep, printable.Time(s.Last), verified, printable.Time(s.Next), s.Problem}
	},
}

var backupTable = output.Table[backup.Backup]{
	Header: []string{"FILE", "TARGET", "KIND", "VOLUME", "NODE", "TIME", "SIZE", "CLUSTER"},
	Row: func(b backup.Backup) []string {
		volume, at, size := b.Subject, b.Time.UTC().Format(time.RFC3339Nano), ""
		if b.Kind == backup.Image {
			volume, at = "", ""
		}
		if b.Size >= 0 {
			size = units.HumanSize(float64(b.Size))
		}
		return []string{b.File, b.Target, string(b.Kind), volume, b.Host, at, size, b.Cluster}
	},
}

func completeBackedUp(d daemon.Client) cobra.CompletionFunc {
	return daemon.Complete(d, endpoint.GetBackupStatus.Path, func(s backup.Status) string { return s.Name })
}

func listBackups(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls [OPTIONS] [VOLUME]", Aliases: []string{"list"}, Short: "List backups, newest first", Args: cobra.MaximumNArgs(1),
		ValidArgsFunction: completeBackedUp(d),
	}
	o := output.ListFlags(cmd)
	target := cmd.Flags().String("target", "", "Look in this target only")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var list []backup.Backup
		if err := d.Get(cmd, endpoint.ListBackups.Path+"?"+url.Values{"volume": args, "target": {*target}}.Encode(), &list); err != nil {
			return err
		}
		if err := backupTable.Print(cmd.OutOrStdout(), o, list); err != nil {
			return err
		}

		for _, b := range list {
			if b.Shrink != nil && b.Subject == b.Shrink.Volume {
				printShrink(cmd, *b.Shrink)
			}
		}
		return nil
	}
	return cmd
}

// printShrink writes to standard error, because scripts take each line of a list for a row.
func printShrink(cmd *cobra.Command, s backup.Shrink) {
	fmt.Fprintf(output.Wrapped(cmd.ErrOrStderr()), "\n%s\n", printable.Line(s.Volume+": "+s.String()))
}

func removeBackup(d daemon.Client) *cobra.Command {
	var s selector
	cmd := &cobra.Command{
		Use: "rm [OPTIONS] --at TIME VOLUME", Aliases: []string{"remove"}, Short: "Delete one backup of a volume", Args: cobra.ExactArgs(1),
		Long:              "Delete the backup of a volume that has exactly the given time, with the volumes that were saved together with it.",
		ValidArgsFunction: completeBackedUp(d),
	}
	cmd.Flags().StringVar(&s.at, "at", "", `Time of the backup, as "skein backup ls" shows it`)
	cmd.Flags().StringVar(&s.Target, "target", "", "Look in this target (default: the volume's target, or all targets if it has none)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		sel, err := s.selection(args)
		if err != nil {
			return err
		}
		return act(d, cmd, endpoint.RemoveBackup.Path, sel)
	}
	return cmd
}

// selector has the flags that say which backups are meant.
type selector struct {
	backup.Selection
	at, keyFile string
}

func (s *selector) addSubjects(cmd *cobra.Command, all string) {
	cmd.Flags().StringVar(&s.Stack, "stack", "", "All volumes of a stack that have backups")
	cmd.Flags().BoolVar(&s.All, "all", false, all)
}

func (s *selector) addChoice(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.at, "at", "", "Use the newest backup at or before this time (2026-05-01T14:00:00Z), or at least this old (2h)")
	f.StringVar(&s.Target, "target", "", "Look in this target (default: the volume's target, or all targets if it has none)")
	f.StringVar(&s.From, "from", "", "Use a backup that was made on this node")
	f.StringVar(&s.Cluster, "cluster", "", "Use a backup that was made by the cluster with this ID")
	f.StringVar(&s.keyFile, "recovery-key", "", "Recovery key file, needed when the cluster's own key cannot decrypt the backup")
}

func (s *selector) selection(volumes []string) (_ backup.Selection, err error) {
	s.Volumes = volumes
	if s.at != "" {
		if s.At, err = parseMoment(s.at); err != nil {
			return s.Selection, err
		}
	}
	if s.keyFile != "" {
		if s.Key, err = ReadRecoveryKey(s.keyFile); err != nil {
			return s.Selection, err
		}
	}
	return s.Selection, nil
}

// parseMoment takes a time without a zone for this machine's.
func parseMoment(text string) (time.Time, error) {
	if ago, err := backup.ParseKeep(text); err == nil && ago.Age > 0 {
		return time.Now().Add(-ago.Age), nil
	}
	// Skein prints the time of a backup in these ways too.
	const inFileName, inTemplate = "20060102T150405Z07", "2006-01-02 15:04:05 -0700 MST"
	for _, layout := range []string{time.RFC3339, inFileName, inTemplate, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("--at %q is not a time: use a timestamp such as 2026-05-01T14:00:00Z, or an age such as 2h or 3d", text)
}

// act sends a request that takes as long as its work, prints what has come of it, and fails if any part has.
func act(d daemon.Client, cmd *cobra.Command, path string, request any) error {
	var outcomes []backup.Outcome
	if err := d.Ask(cmd, http.MethodPost, path, request, &outcomes); err != nil {
		return err
	}
	return printOutcomes(cmd, outcomes)
}

// printOutcomes fails if any of them has.
func printOutcomes(cmd *cobra.Command, outcomes []backup.Outcome) error {
	for _, o := range outcomes {
		w := cmd.OutOrStdout()
		if o.Failed {
			w = cmd.ErrOrStderr()
		}
		fmt.Fprintln(output.Wrapped(w), printable.Line(strings.Join(o.Subjects, ", ")+": "+o.Message))
		if len(o.Undo) > 0 {
			fmt.Fprintln(output.Wrapped(cmd.ErrOrStderr()), printable.Line("To undo: "+strings.Join(o.Undo, " && ")))
		}
	}
	if slices.ContainsFunc(outcomes, func(o backup.Outcome) bool { return o.Failed }) {
		return dockercli.StatusError{StatusCode: 1}
	}
	return nil
}

func runBackups(d daemon.Client) *cobra.Command {
	var s selector
	cmd := &cobra.Command{Use: "run [OPTIONS] [VOLUME...]", Short: "Back up now, and wait for the result", ValidArgsFunction: completeBackedUp(d)}
	s.addSubjects(cmd, "All volumes that have backups, and the cluster's state and images")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		s.Volumes = args
		if len(args) == 0 && !s.All && !cmd.Flags().Changed("stack") {
			s.Stack, err = folder.App(d, cmd)
			if err != nil {
				return fmt.Errorf("%w\nName volumes, or use --stack or --all", err)
			}
		}
		return act(d, cmd, endpoint.RunBackups.Path, s.Selection)
	}
	return cmd
}

func verifyBackups(d daemon.Client) *cobra.Command {
	var s selector
	var r backup.Restore
	cmd := &cobra.Command{
		Use: "verify [OPTIONS] [VOLUME...] [-- COMMAND [ARG...]]", Short: "Test a backup by restoring it and starting its service in isolation", ValidArgsFunction: completeBackedUp(d),
		Long: "Restore a backup into scratch volumes, start the service's image on them without a network, and run its health check and then COMMAND.\n" +
			"If the service depends on other services and there is no check, the archive is only read.",
	}
	s.addSubjects(cmd, "All volumes that have backups")
	s.addChoice(cmd)
	cmd.Flags().StringVar(&r.Node, "node", "", "Node to run the test on (default: the volume's node)")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if dash := cmd.ArgsLenAtDash(); dash >= 0 && dash < len(args) {
			args, r.Check = args[:dash], args[dash:]
		}
		if r.Selection, err = s.selection(args); err != nil {
			return err
		}
		return act(d, cmd, endpoint.VerifyBackups.Path, r)
	}
	return cmd
}

func restoreBackups(d daemon.Client, await AwaitService) *cobra.Command {
	var s selector
	var r backup.Restore
	cmd := &cobra.Command{
		Use: "restore [OPTIONS] [VOLUME...]", Short: "Restore volumes from backups, and restart their services", ValidArgsFunction: completeBackedUp(d),
		Long: "Restore volumes from their newest backup, or from an earlier one with --at.\nThe current data is kept as a spare volume, and the services restart on the restored data.",
	}
	s.addSubjects(cmd, "All volumes that have backups and no usable copy, and the images that exist only in the cluster")
	s.addChoice(cmd)
	cmd.Flags().StringVar(&r.As, "as", "", "Restore into a new volume with this name, and change nothing else")
	cmd.Flags().StringVar(&r.Into, "into", "", "Replace this other volume with the backup, and leave the volume that was backed up as it is")
	cmd.Flags().StringVar(&r.Node, "node", "", "Node to restore on (default: the volume's node, or another that its services may run on)")
	cmd.Flags().BoolVar(&r.Together, "together", false, "Also restore the volumes that were saved together with a named one, or that loading its dump writes to")
	cmd.Flags().BoolVar(&r.Only, "only", false, "Restore only the named volumes, although others were saved with them")
	yes := cmd.Flags().BoolP("yes", "y", false, "Do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if r.Selection, err = s.selection(args); err != nil {
			return err
		}
		if cmd.Flags().Changed("into") && r.Into == "" { // A variable that is not set must not restore production.
			return errors.New("--into is empty: name the volume to replace")
		}
		var plans []volume.Plan
		if plans, r.Confirmed, err = reviewRestore(d, cmd, r, *yes); err != nil {
			return err
		}

		var outcomes []backup.Outcome
		if err := d.Ask(cmd, http.MethodPost, endpoint.RestoreBackups.Path, r, &outcomes); err != nil {
			return err
		}
		err = printOutcomes(cmd, outcomes)
		if r.As == "" {
			// Both exit with 1, and printOutcomes has told its part already.
			err = cmp.Or(await.forUsers(d, cmd, replacedVolumes(plans, outcomes), nil), err)
		}
		for _, o := range outcomes {
			if o.LoginFix != nil {
				printLoginFix(cmd, *o.LoginFix)
			}
		}
		return err
	}
	return cmd
}

// printLoginFix wraps no command, so that each can be copied.
func printLoginFix(cmd *cobra.Command, fix backup.LoginFix) {
	w := cmd.ErrOrStderr()
	fmt.Fprintln(output.Wrapped(w), "warning:", printable.Line(fix.Problem))
	for _, step := range fix.Steps {
		fmt.Fprintln(output.Wrapped(w), printable.Line(step.Text))
		if step.Command != "" {
			fmt.Fprintln(w, " ", printable.Line(step.Command))
		}
	}
}

// replacedVolumes returns those that a restore has put in place. Only its plans tell which ones it has left as they are.
func replacedVolumes(plans []volume.Plan, outcomes []backup.Outcome) (names []string) {
	for _, o := range outcomes {
		isSkipped := func(p volume.Plan) bool { return p.Skipped != "" && slices.Equal(p.Volumes, o.Subjects) }
		if !o.Failed && !slices.ContainsFunc(plans, isSkipped) {
			names = append(names, o.Subjects...)
		}
	}
	return names
}

func getBackup(d daemon.Client) *cobra.Command {
	var s selector
	cmd := &cobra.Command{
		Use: "get [OPTIONS] VOLUME [PATH]", Short: "Download a backup (tar archive or database dump), or one file from it", Args: cobra.RangeArgs(1, 2),
		ValidArgsFunction: completeBackedUp(d),
	}
	s.addChoice(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		r := backup.Get{Path: cmp.Or(args[1:]...)}
		if r.Selection, err = s.selection(args[:1]); err != nil {
			return err
		}
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		if docker.Out().IsTerminal() {
			return errors.New("a backup may contain binary data, so it is not printed to a terminal: redirect it to a file or a pipe")
		}
		content, err := d.Request(cmd, http.MethodPost, endpoint.ReadBackup.Path, nil, r)
		if err != nil {
			return err
		}
		defer content.Close()
		if _, err := io.Copy(cmd.OutOrStdout(), content); err != nil {
			return fmt.Errorf(`the download was interrupted, so the output is incomplete: %w: check the daemon's log, and test the backup with "skein backup verify"`, err)
		}
		return nil
	}
	return cmd
}
