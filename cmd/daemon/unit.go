package daemon

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

// unit keeps containers alive when the daemon stops: only the main process is signalled, and an OOM kill of one container is not the
// service's failure (systemd.service(5), systemd.kill(5)). systemd never gives up: what stopped the daemon, a full disk or an
// address that comes late, may pass by itself. The kernel takes a container before the daemon when memory runs out. What it comes after is still
// there while it stops the containers at a shutdown. The service's cgroup belongs to systemd, so its processor weight and its exemption from
// swap are set here, and not by package protect.
const unit = `[Unit]
Description=Skein container cluster node
After=network-online.target remote-fs.target nss-lookup.target firewalld.service ufw.service apparmor.service
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
Type=notify
TimeoutStartSec=infinity
ExecStart=%s daemon
Restart=always
RestartSec=1
Delegate=yes
KillMode=process
OOMPolicy=continue
OOMScoreAdjust=-500
CPUWeight=1000
MemorySwapMax=0
LimitNOFILE=1048576
TasksMax=infinity

[Install]
WantedBy=multi-user.target
`

// Unit is the systemd unit for the binary at a path.
func Unit(binary string) string { return fmt.Sprintf(unit, binary) }

func unitCommand() *cobra.Command {
	return &cobra.Command{
		Use: "unit", Short: "Print a systemd unit for this binary", Args: cobra.NoArgs,
		Example: "  skein daemon unit > /etc/systemd/system/skein.service && systemctl enable --now skein",
		RunE: func(cmd *cobra.Command, _ []string) error {
			exe, err := os.Executable()
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), Unit(exe))
			return err
		},
	}
}
