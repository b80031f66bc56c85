// Package older is the one place that reads messages. Nodes, managers and supervisors below feature level 8 send no codes, so their words
// stand here as they sent them; do not change them along with a message. Where gRPC has turned an error into text, it is read here too.
package older

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"skein/runtime/reason"
)

// Managers below feature level 8 compare a task's message with these, so nodes go on sending them.
const (
	MessageLeaving     = "unhealthy: leaves rotation"
	MessageWaiting     = "waiting for a volume"
	MessageUnreachable = "a route cannot reach it"
)

// rule gives a code to texts that match. Groups with the name of a field fill it.
type rule struct {
	code    reason.Code
	pattern string
}

// In each list the first match wins.
var (
	exitRules = []rule{
		{reason.ProbeNotRun, `unhealthy container.*(executable file not found|exited with 12[67]|no such file)`},
		{reason.ProbeTimeout, `unhealthy container.*exceeded timeout`},
		{reason.Unhealthy, `unhealthy container`},
		{reason.OutOfMemory, `non-zero exit.*out of memory`},
		{reason.Exited, `non-zero exit`},
		{reason.Paused, `^its container is paused$`},
		{reason.OldSecrets, `^it keeps old secrets or configs: `},
		{reason.NotListening, `^nothing listens on `},
	}
	placementRules = []rule{
		{reason.VolumesApart, `its volume group has (?P<Volume>\S+) on (?P<Node>\S+) and \S+ on (?P<Other>\S+): bring them`},
		{reason.NetworkIsFull, ` is full`},
		{reason.NoCPU, `^no suitable node \(insufficient resources on [^;]* CPU[;)]`},
		{reason.NoMemory, `^no suitable node \(insufficient resources on [^;]* memory[;)]`},
		{reason.NoResource, `^no suitable node \(insufficient resources on [^;]* (?P<Name>[^ ;)]+)[;)]`},
		{reason.NoHostPort, `^no suitable node \(host-mode port [^:]*: (?P<Name>[^;)]+)`},
		{reason.MaxReplicas, `^no suitable node \(max replicas`},
		{reason.NoPlatform, `unsupported platform`},
		{reason.NoPlugin, `missing plugin on [^:]*: (?P<Name>[^;)]+)`},
		{reason.NodesTooOld, `needs a newer Skein`},
		{reason.NoNode, `^no suitable node`},
	}
	bindingRules = []rule{
		{"", `; volume (?P<Volume>.+) of this task lives on node (?P<Node>\S+) and would be`},
		{"", `; its volume group .* runs on node (?P<Node>[^)]+)\)`},
	}
	startRules = []rule{
		{reason.Template, `template`},
		{reason.BindSource, `bind source path does not exist: (?P<Name>.*)$`},
		{reason.Sysctl, `sysctl "?(?P<Name>[\w./-]+)`},
		{reason.Ulimit, `(?:ulimit |RLIMIT_)(?P<Name>\w+)`},
		{reason.PortTaken, `(?P<Name>\d+/(?:tcp|udp|sctp)).*(?:in use|already allocated)`},
		{reason.DiskFull, `no space left on device| is full: free some`},
		{reason.CommandPlatform, `exec format error`},
		{reason.ImagePlatform, `image is for (?P<Name>[^,]+), not for `},
		{reason.ImagePlatform, `only for (?P<Name>[^:]+): build or choose one`},
		{reason.RegistryLogin, `access denied for|registry \S+ (refuses access|denies access|limits requests)`},
		{reason.RegistryCA, `registry \S+ has a certificate that is not trusted`},
		{reason.RegistryPlain, `registry \S+ speaks plain HTTP`},
		{reason.ImageMissing, `No such image|not found in registry`},
		{reason.RegistryTrouble, `\b(pull|registry) `},
		{reason.UnknownUser, `unable to find (user|group)`},
		{reason.CPULimit, `range of CPUs`},
		{reason.LogDriver, `logging driver`},
		{reason.Device, `custom device|CDI device`},
		{reason.NoCommand, `no command specified`},
		{reason.CommandNotFound, `exec: .*(executable file not found|no such file or directory)`},
		{reason.CommandNotRun, `exec: |exec /`},
		{reason.NoSuchFile, `no such file or directory`},
	}
	updateRules = []rule{
		{reason.DeployFailed, `^(rollback completed: )?stack rolled back due to `},
		{reason.StackRollback, `^stack rolled back`},
		{reason.TaskFailed, `termination of task (?P<Name>[0-9a-z]{25})`},
		{reason.CanaryAborted, ` due to `},
		{reason.Requested, `^manually requested rollback`},
		{reason.Rolling, `^update in progress$`},
	}
	errorRules = []rule{
		{reason.UnknownToken, `the token is unknown`},
		{reason.NoRoute, `^page not found$`},
		{reason.NoLeader, `no leader`},
		{reason.OldLeader, `unknown (service|method .* for service) skein\.api\.v1\.Features`},
		{reason.OldNode, `is not answered for other nodes`},
		{reason.LevelTooLow, `feature level.*upgrade all managers`},
		{reason.OutOfSequence, `update out of sequence`},
		{reason.ImageRefused, `image (?P<Name>\S+): the cluster's image policy`},
		{reason.CertificateExpired, `clocks is wrong|expired certificate`},
		{reason.ConnectionRefused, `no connection to (?P<Name>\S+): .*connection refused`},
		{reason.CertificateRefused, `no connection to .*certificate`},
		{reason.HostUnreachable, `no connection to (?P<Name>\S+): .*dial tcp`},
		{reason.RouteTaken, `^the older service `},
		{reason.RouteUnreachable, `^a task does not listen where a route`},
	}
)

func match(text string, lists ...[]rule) (r reason.Reason) {
	for _, rule := range slices.Concat(lists...) {
		re := compiled(rule.pattern)
		groups := re.FindStringSubmatch(text)
		if groups == nil {
			continue
		}
		for name, field := range map[string]*string{"Name": &r.Name, "Volume": &r.Volume, "Node": &r.Node, "Other": &r.Other} {
			if i := re.SubexpIndex(name); i > 0 {
				*field = groups[i]
			}
		}
		r.Code = rule.code
		break
	}
	return r
}

// patterns are compiled at their first use, so that no process pays for them at its start.
var patterns sync.Map

func compiled(pattern string) *regexp.Regexp {
	re, ok := patterns.Load(pattern)
	if !ok {
		re, _ = patterns.LoadOrStore(pattern, regexp.MustCompile("(?s)"+pattern))
	}
	return re.(*regexp.Regexp)
}

// FromTaskText reads the message and the error in the status of a task. placed: it has got its node.
func FromTaskText(placed bool, message, text string) (r reason.Reason) {
	switch {
	case message == MessageLeaving:
		return reason.Reason{Code: reason.Leaving}
	case message == MessageWaiting:
		return reason.Reason{Code: reason.WaitsForVolume}
	case message == MessageUnreachable:
		return reason.Reason{Code: reason.RouteUnreachable}
	case text == "":
		return r
	case placed:
		r = match(text, exitRules, startRules)
	default:
		r = match(text, placementRules)
		if bound := match(text, bindingRules); bound.Node != "" {
			r.Volume, r.Node = bound.Volume, bound.Node
		}
	}
	if r.Code == reason.Ulimit {
		r.Name = strings.ToLower(r.Name)
	}
	r.Code = cmp.Or(r.Code, reason.Other)
	return r
}

// endedByNode matches the errors that nodes below feature level 9 give to a task which they have lost or ended themselves.
const endedByNode = `^task: (non-zero exit \(\d+\): )?` +
	`(exit (code|status) unknown|ended by its node|its node was shut down|its container is gone from this node)`

// CauseFromTaskText reads who ended a task from its error. Nodes below feature level 9 do not tell an operator's kill from a crash.
func CauseFromTaskText(text string) reason.Cause {
	if compiled(endedByNode).MatchString(text) {
		return reason.ByNode
	}
	return reason.ByApp
}

// FromUpdateText reads the message of an update's status. updating: it is in that state, where any other message is a canary's.
func FromUpdateText(updating bool, message string) reason.Reason {
	r := match(message, updateRules)
	if updating && r.Code != reason.Rolling {
		return reason.Reason{Code: reason.Canary}
	}
	return r
}

// FromErrorText reads the text of an error, or of a route's problem.
func FromErrorText(text string) reason.Reason { return match(text, errorRules, startRules) }

// FromPathText reads a difference in the table "paths" of "skein net check".
func FromPathText(object, state string) reason.Reason {
	peer := match(object, []rule{{reason.TunnelBlocked, `^(?P<Node>.*) \((?P<Name>.*)\)$`}})
	peer.Name = net.JoinHostPort(peer.Name, match(state, []rule{{"", `UDP port (?P<Name>\d+)`}}).Name)
	return peer
}

// Received marks an error from another process with the reason that came with it. Without one, the text has to tell.
func Received(err error, sent reason.Reason) error {
	if err != nil && sent.Code == "" {
		sent = FromErrorText(err.Error())
	}
	return sent.Mark(err)
}
