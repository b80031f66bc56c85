package checkup

// Checks are the values of Finding.Check, apart from the codes of conditions, which can be that too. A test of package diagnose keeps them complete.
var Checks = []string{
	"address", "alias", "asset", "autoscale-target", "awaited", "backlog", "backup", "backup-kept", "backup-room", "backup-same-disk",
	"bind-differs", "bind-source", "bucket-versions", "build-cache", "ca-rotation", "calls-itself", "certificate", "cgroups", "clock",
	"closed-connection", "command", "conntrack", "constraint", "cpu-limit", "crash", "cron", "cron-hangs", "daemon", "database-image", "deploy",
	"device", "disk", "disk-read-only", "ejected", "encryption", "exits", "firewall", "frozen", "generic-resource", "health-address",
	"health-command", "host", "host-port", "image-missing", "image-pull", "inodes", "interrupted", "kernel", "kernel-limit", "last-change",
	"line-break", "local-ports", "localhost", "locked", "log", "log-driver", "lookup", "loopback", "maintenance", "manager", "max-replicas",
	"member-waits", "members-apart", "membership", "memory", "memory-kill", "mount-content", "mount-full", "mount-missing", "mount-noexec",
	"mount-permission", "mount-read-only", "mount-rename", "mtu", "network", "network-drift", "network-full", "no-backup", "no-health-check",
	"no-limit", "no-request-limit", "no-room-beside", "no-shared-network", "node-availability", "node-certificate", "node-closed", "node-down",
	"node-loss", "open-files", "out-of-memory", "path-mtu", "paused", "peer", "pending", "pids-limit", "plain-text", "platform", "plugin",
	"port-taken", "probe", "proxy", "public-port", "quorum", "quorum-margin", "read-only", "redirect", "refused", "registry", "registry-login",
	"registry-tls", "replicas-unhealthy", "reserve-cpu", "reserve-memory", "restic", "restic-shared", "rolled-back", "route", "secret",
	"session", "sites", "slow-start", "standby", "standby-kept", "start", "status", "stopped", "sysctl", "tailscale", "target-port",
	"throttled", "token", "ulimit", "unanswered", "unchecked", "uneven-streams", "unhealthy", "update-paused", "user", "volume", "volume-split",
	"warning", "zombies",
}
