package folder

import (
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/reason"
)

// DefaultToApp lets a command that needs a name do without arguments. It then calls withApp.
func DefaultToApp(d daemon.Client, c *cobra.Command, withApp func(cmd *cobra.Command, app string) error) {
	accepts, run := c.Args, c.RunE
	c.Use = stackOperand.ReplaceAllString(c.Use, "[$0]")
	c.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return accepts(cmd, args)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return run(cmd, args)
		}
		app, err := App(d, cmd)
		if err != nil {
			return err
		}
		return withApp(cmd, app)
	}
}

// stackOperand matches the operands of a usage line, from the one that may be a stack.
var stackOperand = regexp.MustCompile(`\S*STACK.*`)

// Kinds is a set of things other than services that a word may name.
type Kinds int

// A word that names one of these keeps its meaning, if the command takes that kind.
const (
	Containers Kinds = 1 << iota
	Stacks
	Nodes
	Hosts
	Volumes
)

// ShortNames says where a command takes services.
type ShortNames struct {
	// From is the first argument that may be a service. With All, those behind it may be too.
	From int
	All  bool
	// WithPath: an argument is NAME:PATH, or a local path.
	WithPath bool
	// Flag has the service, instead of an argument.
	Flag string
	// Also has what else the command takes there.
	Also Kinds
	// SharesList: the command begins by listing the services, so the list that expands its names is kept for it.
	SharesList bool
}

func (n ShortNames) get(d daemon.Client, cmd *cobra.Command, path string, into any) error {
	if n.SharesList {
		return d.Peek(cmd, path, into)
	}
	return d.Get(cmd, path, into)
}

// AddTo has a command take the short names of the services of the folder's app.
func (n ShortNames) AddTo(d daemon.Client, c *cobra.Command) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if n.Flag != "" {
			err = n.expandFlag(d, cmd)
		} else {
			args, err = n.expandArgs(d, cmd, args)
		}
		if err != nil {
			return err
		}
		return run(cmd, args)
	}
}

func (n ShortNames) expandFlag(d daemon.Client, cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup(n.Flag)
	if !flag.Changed {
		return nil
	}
	full, err := n.expand(d, cmd, flag.Value.String())
	if err != nil {
		return err
	}
	return flag.Value.Set(full)
}

func (n ShortNames) expandArgs(d daemon.Client, cmd *cobra.Command, args []string) (_ []string, err error) {
	args = slices.Clone(args)
	for i := n.From; i < len(args) && (n.All || i == n.From); i++ {
		name, path := args[i], ""
		if n.WithPath {
			name, path = SplitCopyOperand(args[i])
		}
		name, err = n.expand(d, cmd, name)
		if err != nil {
			return nil, err
		}
		args[i] = name + path
	}
	return args, nil
}

// SplitCopyOperand splits web:/data into "web" and ":/data", by the rule of docker cp. A local path has no name.
func SplitCopyOperand(operand string) (name, rest string) {
	colon := strings.Index(operand, ":")
	if colon < 0 || filepath.IsAbs(operand) || operand[0] == '.' || operand[0] == filepath.Separator {
		return "", operand
	}
	return operand[:colon], operand[colon:]
}

// nameSuffix is the slot in web.2, or the replicas in web=3.
var nameSuffix = regexp.MustCompile(`[.=][0-9]+$`)

// expand returns a word as it is, unless it is a short name and nothing else. If the daemon fails here, the command itself says why.
func (n ShortNames) expand(d daemon.Client, cmd *cobra.Command, word string) (string, error) {
	// Containers come first, so that a node without a leader still reaches its own at once.
	if word == "" || n.Also&Containers != 0 && n.isContainer(d, cmd, word) {
		return word, nil
	}
	services, err := n.listServices(d, cmd)
	if err != nil {
		return word, nil
	}
	suffix := nameSuffix.FindString(word)
	name := strings.TrimSuffix(word, suffix)
	var owners []string
	for _, s := range services {
		stack := s.Spec.Labels[api.StackLabel]
		isStack := n.Also&Stacks != 0 && (stack == name || stack == word)
		if s.Spec.Name == name || isStack {
			return word, nil
		}
		if s.Spec.Name == stack+"_"+name {
			owners = append(owners, stack)
		}
	}
	if len(owners) == 0 || n.namesOtherKind(d, cmd, word) {
		return word, nil
	}
	// Outside a project there are no names.
	names, _ := namesHere(cmd.Context())
	owner := slices.IndexFunc(names, func(app string) bool { return slices.Contains(owners, app) })
	if owner < 0 {
		return word, nil
	}
	// The question is asked even if only one of the folder's apps has the service: that one may be production.
	app, err := choose(d, cmd, deployedAmong(names, services), "use the service's full name, such as "+names[owner]+"_"+name)
	return app + "_" + word, err
}

// listServices returns at least the names and stacks of services. Without a leader, a manager still knows those that have containers,
// and exec and cp still reach them.
func (n ShortNames) listServices(d daemon.Client, cmd *cobra.Command) (services []swarm.Service, _ error) {
	err := n.get(d, cmd, "/services", &services)
	if !reason.Is(err, reason.NoLeader) {
		return services, err
	}
	var containers []api.TaskContainer
	err = d.Get(cmd, endpoint.ListContainers.Path+"?all=true", &containers)
	for _, c := range containers {
		named := swarm.Annotations{Name: c.Service, Labels: map[string]string{api.StackLabel: c.Stack}}
		services = append(services, swarm.Service{Spec: swarm.ServiceSpec{Annotations: named}})
	}
	return services, err
}

func (n ShortNames) isContainer(d daemon.Client, cmd *cobra.Command, word string) bool {
	var found struct{ Name string }
	err := n.get(d, cmd, "/containers/"+url.PathEscape(word)+"/json", &found)
	return err == nil && !daemon.ByPrefix(word, found.Name)
}

func (n ShortNames) namesOtherKind(d daemon.Client, cmd *cobra.Command, word string) bool {
	type host struct{ Host string }
	type volume struct{ Name string }
	return n.Also&Nodes != 0 && listHas(d, cmd, "/nodes", func(node swarm.Node) bool { return node.Description.Hostname == word }) ||
		n.Also&Hosts != 0 && listHas(d, cmd, endpoint.ListRoutes.Path, func(h host) bool { return h.Host == word }) ||
		n.Also&Volumes != 0 && listHas(d, cmd, endpoint.ListVolumes.Path, func(v volume) bool { return v.Name == word })
}

func listHas[T any](d daemon.Client, cmd *cobra.Command, path string, matches func(T) bool) bool {
	var list []T
	return d.Get(cmd, path, &list) == nil && slices.ContainsFunc(list, matches)
}
