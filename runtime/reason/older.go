package reason

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file is the one place that reads messages. Nodes, managers and supervisors below feature level 8 send no codes, so their words
// stand here as they sent them; do not change them along with a message. Where gRPC has turned an error into text, it is read here too.

// Managers below feature level 8 compare a task's message with these, so nodes go on sending them.
const (
	MessageLeaving     = "unhealthy: leaves rotation"
	MessageWaiting     = "waiting for a volume"
	MessageUnreachable = "a route cannot reach it"
)

// rule gives a code to texts that match. Groups with the name of a field fill it.
type rule struct {
	code    Code
	pattern string
}

// In each list the first match wins.
var (
	exitRules = []rule{
		{ProbeNotRun, `unhealthy container.*(executable file not found|exited with 12[67]|no such file)`},
		{ProbeTimeout, `unhealthy container.*exceeded timeout`},
		{Unhealthy, `unhealthy container`},
		{OutOfMemory, `non-zero exit.*out of memory`},
		{Exited, `non-zero exit`},
		{Paused, `^its container is paused$`},
		{OldSecrets, `^it keeps old secrets or configs: `},
		{NotListening, `^nothing listens on `},
	}
	placementRules = []rule{
		{VolumesApart, `its volume group has (?P<Volume>\S+) on (?P<Node>\S+) and \S+ on (?P<Other>\S+): bring them`},
		{NetworkIsFull, ` is full`},
		{NoCPU, `^no suitable node \(insufficient resources on [^;]* CPU[;)]`},
		{NoMemory, `^no suitable node \(insufficient resources on [^;]* memory[;)]`},
		{NoResource, `^no suitable node \(insufficient resources on [^;]* (?P<Name>[^ ;)]+)[;)]`},
		{NoHostPort, `^no suitable node \(host-mode port [^:]*: (?P<Name>[^;)]+)`},
		{MaxReplicas, `^no suitable node \(max replicas`},
		{NoPlatform, `unsupported platform`},
		{NoPlugin, `missing plugin on [^:]*: (?P<Name>[^;)]+)`},
		{NodesTooOld, `needs a newer Skein`},
		{NoNode, `^no suitable node`},
	}
	bindingRules = []rule{
		{"", `; volume (?P<Volume>.+) of this task lives on node (?P<Node>\S+) and would be`},
		{"", `; its volume group .* runs on node (?P<Node>[^)]+)\)`},
	}
	startRules = []rule{
		{Template, `template`},
		{BindSource, `bind source path does not exist: (?P<Name>.*)$`},
		{Sysctl, `sysctl "?(?P<Name>[\w./-]+)`},
		{Ulimit, `(?:ulimit |RLIMIT_)(?P<Name>\w+)`},
		{PortTaken, `(?P<Name>\d+/(?:tcp|udp|sctp)).*(?:in use|already allocated)`},
		{DiskFull, `no space left on device| is full: free some`},
		{CommandPlatform, `exec format error`},
		{ImagePlatform, `image is for (?P<Name>[^,]+), not for `},
		{ImagePlatform, `only for (?P<Name>[^:]+): build or choose one`},
		{RegistryLogin, `access denied for|registry \S+ (refuses access|denies access|limits requests)`},
		{RegistryCA, `registry \S+ has a certificate that is not trusted`},
		{RegistryPlain, `registry \S+ speaks plain HTTP`},
		{ImageMissing, `No such image|not found in registry`},
		{RegistryTrouble, `\b(pull|registry) `},
		{UnknownUser, `unable to find (user|group)`},
		{CPULimit, `range of CPUs`},
		{LogDriver, `logging driver`},
		{Device, `custom device|CDI device`},
		{NoCommand, `no command specified`},
		{CommandNotFound, `exec: .*(executable file not found|no such file or directory)`},
		{CommandNotRun, `exec: |exec /`},
		{NoSuchFile, `no such file or directory`},
	}
	updateRules = []rule{
		{DeployFailed, `^(rollback completed: )?stack rolled back due to `},
		{StackRollback, `^stack rolled back`},
		{TaskFailed, `termination of task (?P<Name>[0-9a-z]{25})`},
		{CanaryAborted, ` due to `},
		{Requested, `^manually requested rollback`},
		{Rolling, `^update in progress$`},
	}
	errorRules = []rule{
		{UnknownToken, `the token is unknown`},
		{NoRoute, `^page not found$`},
		{NoLeader, `no leader`},
		{OldLeader, `unknown (service|method .* for service) skein\.api\.v1\.Features`},
		{OldNode, `is not answered for other nodes`},
		{LevelTooLow, `feature level.*upgrade all managers`},
		{OutOfSequence, `update out of sequence`},
		{ImageRefused, `image (?P<Name>\S+): the cluster's image policy`},
		{CertificateExpired, `clocks is wrong|expired certificate`},
		{ConnectionRefused, `no connection to (?P<Name>\S+): .*connection refused`},
		{CertificateRefused, `no connection to .*certificate`},
		{HostUnreachable, `no connection to (?P<Name>\S+): .*dial tcp`},
		{RouteTaken, `^the older service `},
		{RouteUnreachable, `^a task does not listen where a route`},
	}
)

func match(text string, lists ...[]rule) (r Reason) {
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
func FromTaskText(placed bool, message, text string) (r Reason) {
	switch {
	case message == MessageLeaving:
		return Reason{Code: Leaving}
	case message == MessageWaiting:
		return Reason{Code: WaitsForVolume}
	case message == MessageUnreachable:
		return Reason{Code: RouteUnreachable}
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
	if r.Code == Ulimit {
		r.Name = strings.ToLower(r.Name)
	}
	r.Code = cmp.Or(r.Code, Other)
	return r
}

// FromUpdateText reads the message of an update's status. updating: it is in that state, where any other message is a canary's.
func FromUpdateText(updating bool, message string) Reason {
	r := match(message, updateRules)
	if updating && r.Code != Rolling {
		return Reason{Code: Canary}
	}
	return r
}

// FromErrorText reads the text of an error, or of a route's problem.
func FromErrorText(text string) Reason { return match(text, errorRules, startRules) }

// FromPathText reads a difference in the table "paths" of "skein net check".
func FromPathText(object, state string) Reason {
	peer := match(object, []rule{{TunnelBlocked, `^(?P<Node>.*) \((?P<Name>.*)\)$`}})
	peer.Name = net.JoinHostPort(peer.Name, match(state, []rule{{"", `UDP port (?P<Name>\d+)`}}).Name)
	return peer
}
