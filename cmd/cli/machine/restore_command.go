package machine

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/verbs"
	"skein/manager/api/endpoint"
	"skein/manager/api/recoverypb"
)

const restoreHelp = `When all managers are lost: install Skein on a new machine, restore the cluster's state there, open the firewalls of the surviving
machines to it, and move the context to the recovered cluster. You must confirm that the old managers are switched off or wiped.

BACKUP is a file or s3://BUCKET/KEY, or the newest one in a directory, below s3://BUCKET/PREFIX/ or in restic:REPOSITORY.
It is decrypted on this computer, which the recovery key never leaves. The command ends with the volumes that still need restoring.`

func restoreCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore [OPTIONS] --recovery-key FILE BACKUP USER@HOST", Short: "Restore a lost cluster on a new machine", Long: restoreHelp, Args: cobra.ExactArgs(2),
		Example: "  skein machine restore --recovery-key recovery.key s3://backups/shop/ root@d",
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return nil, cobra.ShellCompDirectiveDefault // the backup may be a file
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
	}
	o := planFlags(cmd)
	o.makesContext = true
	o.offFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&o.release, "release", "", "Directory of the release to install (default: the one that was installed with this client)")
	f.StringVar(&o.contextName, "name", "", `Context of the cluster (default: the current context, or "skein")`)
	keyFile := f.String("recovery-key", "", "File of the recovery key")
	address := f.String("address", "", "Where other nodes reach the new machine (default: on a shared private network, or where ssh does)")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		v := &restoreVerb{outside: sshRestoreWorld{}}
		if v.login, err = remote.Parse(args[1]); err != nil {
			return err
		}
		if *address != "" {
			if v.address, err = netip.ParseAddr(*address); err != nil {
				return fmt.Errorf("--address: %w", err)
			}
		}
		decrypted, err := verbs.OpenBackup(cmd, args[0], *keyFile)
		if err != nil {
			return err
		}
		v.saved, err = readSavedCluster(decrypted)
		decrypted.Close()
		if err != nil {
			return err
		}
		return o.run(d, cmd, v)
	}
	return cmd
}

// sshRestoreWorld works on real machines.
type sshRestoreWorld struct{}

func (sshRestoreWorld) restore(ctx context.Context, login remote.Machine, address netip.Addr, saved *savedCluster) error {
	target := "http://skein" + endpoint.RestoreCluster.Path + "?advertise-addr=" + url.QueryEscape(address.String())
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(saved.content))
	if err != nil {
		return err
	}
	resp, err := (&http.Transport{DisableKeepAlives: true, DialContext: login.Dial}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return endpoint.ReadFailure(resp)
	}
	return nil
}

func (sshRestoreWorld) recovery(ctx context.Context, login remote.Machine) (status recoverypb.Status, _ error) {
	err := daemonAt(login).get(ctx, endpoint.GetRecovery.Path, &status)
	return status, err
}

func (sshRestoreWorld) takeOver(ctx context.Context, login remote.Machine) error {
	return daemonAt(login).ask(ctx, http.MethodPost, endpoint.TakeOver.Path, nil, &recoverypb.Status{})
}

func (sshRestoreWorld) knownManagers(ctx context.Context, login remote.Machine) (addresses []netip.AddrPort, _ error) {
	var info struct{ Swarm swarm.Info }
	err := daemonAt(login).get(ctx, "/info", &info)
	for _, manager := range info.Swarm.RemoteManagers {
		if address, err := netip.ParseAddrPort(manager.Addr); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses, err
}

func (sshRestoreWorld) admit(ctx context.Context, login remote.Machine, address netip.Addr) error {
	return sshShell{login}.do(ctx, "admit", address.WithZone("").String())
}
