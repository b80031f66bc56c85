package verbs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/volumes"
	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/api/recoverypb"
	"skein/runtime/backoff"
)

// BackupCommands are those of `swarm` that docker does not have: they keep a cluster for the day when all its managers are gone.
func BackupCommands(d daemon.Client) []*cobra.Command {
	return []*cobra.Command{recoveryKeyCommand(), backupCommand(d), restoreCommand(d), recoveryCommand(d)}
}

func recoveryKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "recovery-key FILE", Short: "Make the key that backups are encrypted to, in a new file", Args: cobra.ExactArgs(1),
		Long: "Make the key that backups are encrypted to, in a new file. Keep the file outside of the cluster: without it no backup opens.\nIts public key, which is printed, is all that making backups needs.",
		RunE: func(cmd *cobra.Command, args []string) error {
			text, public, err := backup.NewKey()
			if err != nil {
				return err
			}
			f, err := os.OpenFile(args[0], os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
			if err != nil {
				return fmt.Errorf("make a recovery key: %w", err)
			}
			_, err = f.WriteString(text)
			if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
				return fmt.Errorf("make a recovery key: %w", err)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), public)
			// Only a person is told, because scripts take the key from both streams together, as with 2>&1.
			if term.IsTerminal(int(os.Stderr.Fd())) {
				fmt.Fprintf(cmd.ErrOrStderr(), "That is the public key, which is no secret. The secret key is in %s.\n"+
					"Keep that file outside the cluster: if the cluster is lost, no backup opens without it.\n", args[0])
			}
			return err
		},
	}
}

func backupCommand(d daemon.Client) *cobra.Command {
	var key string
	var every time.Duration
	var keep int
	cmd := &cobra.Command{
		Use: "backup --recovery-key KEY FILE|DIRECTORY|s3://BUCKET/KEY|s3://BUCKET/PREFIX/", Short: "Save the whole cluster, encrypted, while it runs", Args: cobra.ExactArgs(1),
		Long: "Save services, networks, secrets, configs, nodes and the certificate authority of the cluster. Volumes and images are not in it.\nIn a directory, or below a prefix, each backup gets a name of its own. " + destination.BucketHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			public, err := volumes.PublicKey(key)
			if err != nil {
				return err
			}
			in, name, err := destination.Locate(args[0])
			if err != nil {
				return err
			}
			if (every != 0 || keep != 0) && name != "" {
				return fmt.Errorf("--every and --keep need a directory, or s3://BUCKET/PREFIX/ with a slash at its end, and %s is neither", args[0])
			}
			if every < 0 || keep < 0 || (every > 0 && every < time.Minute) {
				return fmt.Errorf("--every must be 1m or more, --keep 1 or more")
			}
			for {
				err := saveBackup(d, cmd, public, in, name, keep)
				if every == 0 || cmd.Context().Err() != nil {
					return err
				}
				pause := every
				if err != nil {
					pause = backupRetry
					fmt.Fprintf(cmd.ErrOrStderr(), "%v; trying again in %v\n", err, pause)
				}
				if backoff.Sleep(cmd.Context(), pause) != nil {
					return nil
				}
			}
		},
	}
	f := cmd.Flags()
	f.StringVar(&key, "recovery-key", "", "Public recovery key (age1…), or a file with it")
	f.DurationVar(&every, "every", 0, "Keep running and make a backup at this interval, such as 24h")
	f.IntVar(&keep, "keep", 0, "Keep the newest so many backups of this cluster in the directory or below the prefix; 0: all")
	return cmd
}

// backupRetry is the pause after a backup that failed, of those that are made every so often.
const backupRetry = time.Minute

// saveBackup saves the cluster under a name, or under one of its own if there is none, and then deletes all but the newest backups.
func saveBackup(d daemon.Client, cmd *cobra.Command, public string, in destination.Folder, name string, keep int) error {
	var cluster string
	if name == "" {
		var err error
		if cluster, err = clusterID(d, cmd); err != nil {
			return err
		}
		name = backup.Name{Kind: backup.Cluster, Time: time.Now(), Cluster: cluster}.File()
	}
	content, err := d.Request(cmd, http.MethodGet, "/skein/backup?key="+url.QueryEscape(public), nil, nil)
	if err != nil {
		return err
	}
	defer content.Close()
	n, err := in.Save(cmd.Context(), name, content)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s (%d bytes)\n", in.Path(name), n)
	if keep == 0 {
		return nil
	}
	names, err := destination.Names(cmd.Context(), in)
	if err != nil {
		return err
	}
	for _, old := range surplus(names, cluster, keep) {
		if err := in.Remove(cmd.Context(), old); err != nil {
			return err
		}
	}
	return nil
}

// clusterID asks the daemon which cluster it is in.
func clusterID(d daemon.Client, cmd *cobra.Command) (string, error) {
	docker, err := d.Docker(cmd)
	if err != nil {
		return "", err
	}
	info, err := docker.Client().Info(cmd.Context(), client.InfoOptions{})
	if err != nil || info.Info.Swarm.Cluster == nil {
		return "", err // no manager: it says so when it is asked for a backup
	}
	return info.Info.Swarm.Cluster.ID, nil
}

func restoreCommand(d daemon.Client) *cobra.Command {
	var key, advertise, listen, dataPath string
	var check bool
	cmd := &cobra.Command{
		Use: "restore --recovery-key FILE BACKUP", Short: "Restore a lost cluster on this node from a backup", Args: cobra.ExactArgs(1),
		Long: "Restore a lost cluster on this node from a backup: a file, s3://BUCKET/KEY, or the newest one in a directory, below s3://BUCKET/PREFIX/\nor in restic:REPOSITORY, whose password is that of RESTIC_PASSWORD.\n" + destination.BucketHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			content, err := OpenBackup(cmd, args[0], key)
			if err != nil {
				return err
			}
			defer content.Close()
			if check {
				return checkBackup(cmd.OutOrStdout(), content)
			}
			q := url.Values{"advertise-addr": {advertise}, "listen-addr": {listen}, "data-path-addr": {dataPath}}
			answer, err := d.Request(cmd, http.MethodPost, "/skein/restore?"+q.Encode(), nil, content)
			if err != nil {
				return err
			}
			defer answer.Close()
			var newest time.Time
			if err := json.NewDecoder(io.LimitReader(answer, daemon.MaxAnswer)).Decode(&newest); err != nil {
				return fmt.Errorf("the cluster is restored, but the daemon's answer cannot be read: %w", err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "The cluster is restored as it was on %s: what was changed later is lost.\n"+
				"This node is its only manager: remove those that are lost with \"skein node rm --force ID\".\n"+
				"Nodes that are left follow it after %.0f minutes without a leader; see \"skein swarm recovery\".\n",
				newest.UTC().Format(recoveryTime), recoverypb.FollowAfter.Minutes())
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&key, "recovery-key", "", "File of the recovery key")
	f.BoolVar(&check, "check", false, "Only open the backup and list what it holds; needs no daemon")
	f.StringVar(&advertise, "advertise-addr", "", "Address at which other nodes reach this one, or its network device")
	f.StringVar(&listen, "listen-addr", "", "Address to listen on for other nodes")
	f.StringVar(&dataPath, "data-path-addr", "", "Address or device for the overlay networks' packets")
	return cmd
}

// OpenBackup decrypts the backup of a cluster on this computer: the one that is named, or the newest in a folder.
func OpenBackup(cmd *cobra.Command, place, keyFile string) (io.ReadCloser, error) {
	if keyFile == "" {
		return nil, errors.New("name the file of the recovery key that the backup was made for with --recovery-key")
	}
	secret, err := volumes.ReadRecoveryKey(keyFile)
	if err != nil {
		return nil, err
	}
	in, name, err := destination.Locate(place)
	if err != nil {
		return nil, err
	}
	if name == "" {
		names, err := destination.Names(cmd.Context(), in)
		if err == nil {
			name, err = newest(names)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", place, err)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "The newest backup is %s\n", in.Path(name))
	}
	f, err := in.Open(cmd.Context(), name)
	if err != nil {
		return nil, err
	}
	content, err := backup.Open(f, secret)
	if err != nil {
		f.Close()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{content, f}, nil
}
