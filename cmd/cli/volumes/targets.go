package volumes

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/runtime/textfile"
)

var targetTable = output.Table[backup.Target]{
	Header: []string{"NAME", "URL", "NODES", "STATE SCHEDULE", "STATE KEEP", "LIMIT", "HELD"},
	Row: func(t backup.Target) []string {
		limit, held := "", ""
		if t.Limit > 0 {
			limit = units.BytesSize(float64(t.Limit)) + "/s"
		}
		if t.Held {
			held = `see "skein backup resume"`
		}
		return []string{t.Name, t.URL, strings.Join(t.Nodes, ", "), t.Schedule, t.Keep, limit, held}
	},
}

func targetPath(name string) string {
	return endpoint.ListBackupTargets.Path + "/" + url.PathEscape(name)
}

func targetCommand(d daemon.Client) *cobra.Command {
	remove := &cobra.Command{
		Use: "rm NAME", Aliases: []string{"remove"}, Short: "Remove a target; its backups are not deleted", Args: cobra.ExactArgs(1),
		ValidArgsFunction: daemon.Complete(d, endpoint.ListBackupTargets.Path, func(t backup.Target) string { return t.Name }),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.Ask(cmd, http.MethodDelete, targetPath(args[0]), nil, nil)
		},
	}
	cmd := &cobra.Command{Use: "target", Short: "Manage backup targets: S3 buckets, directories and restic repositories"}
	cmd.AddCommand(daemon.ListCommand(d, "List targets", endpoint.ListBackupTargets.Path, targetTable), setTargetCommand(d), remove)
	return cmd
}

func setTargetCommand(d daemon.Client) *cobra.Command {
	var t backup.Target
	var key, limit string
	var env []string
	cmd := &cobra.Command{
		Use: "set [OPTIONS] NAME s3://BUCKET/PREFIX/|DIRECTORY|restic:REPOSITORY", Short: "Add or change a target", Args: cobra.ExactArgs(2),
		ValidArgsFunction: daemon.Complete(d, endpoint.ListBackupTargets.Path, func(t backup.Target) string { return t.Name }),
		Long: "Add or change a target. The cluster tests it, stores its credentials, and from then on backs up its own state and images there.\n" +
			"An existing target keeps the settings that you leave out. Its credentials are always read again.\n" +
			destination.BucketHelp + "\nFor restic, the password is read from RESTIC_PASSWORD or RESTIC_PASSWORD_FILE.",
		Example: `  skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
  skein backup target set --recovery-key recovery.key --node nas1 --node nas2 nas /mnt/backup
  skein backup target set --recovery-key recovery.key --env B2_ACCOUNT_ID --env B2_ACCOUNT_KEY b2 restic:b2:backups:shop`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			t.URL = args[1]
			var existing []backup.Target
			if err := d.Get(cmd, endpoint.ListBackupTargets.Path, &existing); err != nil {
				return err
			}
			i := slices.IndexFunc(existing, func(old backup.Target) bool { return old.Name == args[0] })
			isNew := i < 0
			if !isNew {
				keepSettings(&t, existing[i], cmd.Flags().Changed)
			}
			if t.RecoveryKey, err = PublicKey(cmp.Or(key, t.RecoveryKey)); err != nil {
				return err
			}
			if limit != "" {
				if t.Limit, err = units.RAMInBytes(strings.TrimSuffix(limit, "/s")); err != nil {
					return fmt.Errorf("--limit: %w: want bytes a second, such as 10m", err)
				}
			}
			if err := addCredentials(&t, env); err != nil {
				return err
			}
			if err := d.Ask(cmd, http.MethodPost, targetPath(args[0])+"/set", t, nil); err != nil {
				return err
			}
			printTargetWarning(d, cmd, args[0])
			_, err = fmt.Fprintln(cmd.OutOrStdout(), args[0])
			if isNew {
				fmt.Fprintf(output.Wrapped(cmd.ErrOrStderr()), "Added the backup target %q. To back up an app there, add this at the top of its Compose file:\n"+
					"  x-skein: {backup: {to: %[1]s}}\n", args[0])
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&key, "recovery-key", "", "Public recovery key (age1…), or a file with it")
	f.StringArrayVar(&t.Nodes, "node", nil, "Node that has the directory; repeat it so that backups continue when one node is down")
	f.StringArrayVar(&env, "env", nil, "Environment variable to pass to restic, such as a credential for its storage")
	f.StringVar(&limit, "limit", "", "Upload bandwidth limit in bytes per second, such as 10m; 0 removes it")
	f.StringVar(&t.Schedule, "state-schedule", backup.DefaultClusterSchedule, `When the cluster's state and images are saved, or "off"`)
	f.StringVar(&t.Keep, "state-keep", backup.DefaultKeep, "Retention of the state's backups: an age or a number")
	f.BoolVar(&t.NoClusterKey, "no-cluster-key", false, "Encrypt to the recovery key alone: the cluster cannot verify or restore without it")
	return cmd
}

// keepSettings gives a target the former settings whose flags were not given, as far as its kind has them.
func keepSettings(t *backup.Target, old backup.Target, given func(flag string) bool) {
	if !given("recovery-key") {
		t.RecoveryKey = old.RecoveryKey
	}
	if !given("limit") {
		t.Limit = old.Limit
	}
	if !given("state-schedule") {
		t.Schedule = old.Schedule
	}
	if !given("state-keep") {
		t.Keep = old.Keep
	}
	if !given("node") && path.IsAbs(t.URL) {
		t.Nodes = old.Nodes
	}
	if !given("no-cluster-key") && !strings.HasPrefix(t.URL, destination.ResticScheme) {
		t.NoClusterKey = old.NoClusterKey
	}
}

// printTargetWarning does not fail: the target is set, and "skein doctor" shows the same warning.
func printTargetWarning(d daemon.Client, cmd *cobra.Command, name string) {
	var targets []backup.Target
	if d.Get(cmd, endpoint.ListBackupTargets.Path, &targets) != nil {
		return
	}
	for _, t := range targets {
		if t.Name == name && t.Warning != "" {
			fmt.Fprintln(output.Wrapped(cmd.ErrOrStderr()), "WARNING:", printable.Line(t.Warning))
		}
	}
}

// addCredentials takes them from the environment, so that none stands in a command line.
func addCredentials(t *backup.Target, names []string) (err error) {
	repository, isRestic := strings.CutPrefix(t.URL, destination.ResticScheme)
	switch {
	case !isRestic && len(names) > 0:
		return errors.New("--env applies only to restic targets: leave it out")
	case strings.HasPrefix(t.URL, destination.Scheme):
		t.Account, err = destination.FindAccount()
		return err
	case !isRestic:
		return nil
	}
	password := os.Getenv("RESTIC_PASSWORD")
	if file := os.Getenv("RESTIC_PASSWORD_FILE"); file != "" {
		text, err := textfile.ReadFile(file)
		if err != nil {
			return fmt.Errorf("RESTIC_PASSWORD_FILE: %w", err)
		}
		password = strings.TrimSpace(string(text)) // as restic reads the same file
	}
	if password == "" {
		return errors.New("a restic target needs a password: set RESTIC_PASSWORD or RESTIC_PASSWORD_FILE, and keep the password with the recovery key")
	}
	t.Env = []string{"RESTIC_PASSWORD=" + password}
	if strings.HasPrefix(repository, "s3:") {
		names = append(names, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
	}
	for _, name := range names {
		value, set := os.LookupEnv(name)
		if !set {
			return fmt.Errorf("the variable %s is not set", name)
		}
		t.Env = append(t.Env, name+"="+value)
	}
	return nil
}

// PublicKey is the public half of what --recovery-key says.
func PublicKey(key string) (string, error) {
	if key == "" {
		return "", errors.New("a backup is encrypted to a recovery key: make one with \"skein swarm recovery-key FILE\" and name its public key with --recovery-key")
	}
	if strings.HasPrefix(key, "age1") {
		return backup.PublicKey(key)
	}
	text, err := ReadRecoveryKey(key)
	if err != nil {
		return "", err
	}
	return backup.PublicKey(text)
}

// ReadRecoveryKey returns the text of a key file, however an editor has saved it.
func ReadRecoveryKey(path string) (string, error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the recovery key: %w", err)
	}
	return string(text), nil
}
