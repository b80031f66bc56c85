package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/remote"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// connectError says why a command has no daemon to talk to. Its request was not sent.
type connectError struct {
	text    string
	refusal error // the home node's own answer, as to a token that is revoked, or why the client refuses the daemon
	when    time.Time
}

func (e *connectError) Error() string { return e.text }
func (e *connectError) Unwrap() error { return e.refusal }

func refuseToSend(why error) *connectError { return &connectError{text: why.Error(), refusal: why} }

// shortHost is a host as a person would type it.
func shortHost(host string) string {
	if machine, ok := machineAt(host); ok {
		return machine.String()
	}
	return host
}

func (a attempt) cause() string {
	text := a.err.Error()
	if errors.Is(a.err, remote.ErrHostKeyChanged) {
		text = "its host key has changed"
	} else if ofSSH, ok := errors.AsType[*remote.Error](a.err); ok {
		text = ofSSH.Detail
	}
	cause, _, _ := strings.Cut(text, "\n")
	return fmt.Sprintf("%.200s", cause)
}

// isStranger reports whether a daemon has answered, but not the one that the context knows.
func (a attempt) isStranger() bool {
	return slices.ContainsFunc([]error{ErrNoCluster, ErrOtherCluster, ErrOtherCopy, errOtherNode}, func(kind error) bool { return errors.Is(a.err, kind) })
}

func (s search) acceptCommand(host string) string {
	if host == s.record.Host {
		return "skein context accept " + s.record.Name
	}
	return "skein context accept " + s.record.Name + " " + shellquote.Word(shortHost(host))
}

// failure words the result of a search that has found nothing.
func (s search) failure(all []attempt) *connectError {
	home := all[0]
	if refused, ok := errors.AsType[refusal](home.err); ok {
		return &connectError{text: "Error response from daemon: " + refused.Error(), refusal: refused.error}
	}
	var ofSSH *remote.Error
	if s.record.Name == command.DefaultContextName {
		if errors.As(home.err, &ofSSH) {
			return &connectError{text: ofSSH.Error()}
		}
		return &connectError{text: fmt.Sprintf("cannot connect to the Skein daemon at %s: %v", home.host, home.err)}
	}

	lines := []string{fmt.Sprintf("context %s cannot reach its cluster:", s.record.Name)}
	if s.scope != AnyManager {
		lines[0] = fmt.Sprintf("context %s cannot reach its home node, which is the only machine that this command acts on:", s.record.Name)
	}
	for _, found := range all {
		lines = append(lines, fmt.Sprintf("  %s: %s", shortHost(found.host), found.cause()))
	}
	return &connectError{text: strings.Join(append(lines, s.fix(all)), "\n")}
}

func (s search) fix(all []attempt) string {
	placeholder := "USER@HOST"
	if len(s.record.Machines()) == 0 {
		placeholder = "tcp://HOST:PORT"
	}
	if s.scope != AnyManager && len(s.record.hosts()) > 1 {
		return "Name the machine with -H, or choose the home node anew: " + s.acceptCommand(placeholder)
	}
	// A recovered copy is likelier to be meant than another cluster, and a manager is a better home than a worker.
	stranger := slices.IndexFunc(all, func(a attempt) bool { return errors.Is(a.err, ErrOtherCopy) })
	if stranger < 0 {
		stranger = slices.IndexFunc(all, func(a attempt) bool { return a.isStranger() && a.identity.Manager })
	}
	if stranger < 0 && !slices.ContainsFunc(all, func(a attempt) bool { return !a.isStranger() }) {
		stranger = 0
	}
	if stranger >= 0 {
		host := all[stranger].host
		return fmt.Sprintf("If %s was rebuilt or recovered on purpose, run: %s", shortHost(host), s.acceptCommand(host))
	}
	for _, found := range all {
		if errors.Is(found.err, remote.ErrLoginRefused) || errors.Is(found.err, remote.ErrHostKeyChanged) {
			return fmt.Sprintf(`Make "ssh %s" work, or give another login: %s`, shellquote.Word("ssh://"+shortHost(found.host)), s.acceptCommand(placeholder))
		}
	}
	return "Check your network, and that the machines and their daemons run. If the cluster has moved, run: " + s.acceptCommand(placeholder)
}

// note tells the user that a command goes elsewhere than they may think. It is empty if the home node answers as itself.
func (s search) note(chosen, home attempt) string {
	record := s.record
	switch {
	case record.changesCluster(chosen.identity):
		return fmt.Sprintf("Note: since its host was changed, context %s leads to another cluster (%.12s).", record.Name, chosen.identity.Cluster.ID)
	case chosen.host != home.host:
		note := fmt.Sprintf("Note: using %s in place of %s: %s", shortHost(chosen.host), shortHost(home.host), home.cause())
		homeStillManages := slices.ContainsFunc(chosen.nodes, func(n swarm.Node) bool { return n.ID == record.NodeID })
		if chosen.err == nil && !homeStillManages {
			note += "\n  To stay there, run: " + s.acceptCommand(chosen.host)
		}
		return note
	case chosen.err != nil && chosen.err != errNoLeader:
		return fmt.Sprintf("Note: using %s, although %s.", shortHost(chosen.host), chosen.cause())
	case record.NodeID != "" && chosen.identity.NodeID != "" && chosen.identity.NodeID != record.NodeID:
		return fmt.Sprintf("Note: using %s, although %v. To keep it, run: %s", shortHost(chosen.host), errOtherNode, s.acceptCommand(chosen.host))
	}
	return ""
}

// ErrOutcomeUnknown marks a write whose connection broke before its answer came.
var ErrOutcomeUnknown = errors.New("the connection was lost before the daemon answered")

func lostConnection(method string, cause error) error {
	if strings.EqualFold(method, http.MethodGet) || strings.EqualFold(method, http.MethodHead) {
		return fmt.Errorf("the connection to the daemon was lost: %v", cause)
	}
	return fmt.Errorf("%w: %v", ErrOutcomeUnknown, cause)
}

// Explain corrects the error that a command ends with. Docker's client says "cannot connect" whatever has gone wrong with a connection,
// also when the request may have been carried out.
func (c Client) Explain(err error) error {
	if refusal := c.guard().refused(); refusal != nil {
		return refusal // Docker's client calls it a failure to connect.
	}
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	if refusal := c.oldDaemonRefusal(); refusal != nil {
		return refusal
	}
	if connector := c.connector(); connector != nil {
		err = connector.explain(err)
	}
	if errors.Is(err, ErrOutcomeUnknown) {
		return fmt.Errorf("%w\nThe change may or may not have been made. Check that before you run the command again", err)
	}
	return err
}

func (c *connector) explain(err error) error {
	text := err.Error()
	kinds := []error{err}
	for _, failed := range connectionFailures(err) {
		var better error
		var request *url.Error
		var notSent *connectError
		switch {
		case errors.As(failed, &notSent):
			better = notSent
		case errors.As(failed, &request):
			better = lostConnection(request.Op, request.Err)
		case c.failure.Load() != nil: // Docker's client drops the cause of a refused connection.
			better = c.failure.Load()
		default: // It drops that of a timeout too, and with it the method.
			better = ErrOutcomeUnknown
		}
		text = strings.Replace(text, failed.Error(), better.Error(), 1)
		kinds = append(kinds, better)
	}
	return errkind.Reword(errors.Join(kinds...), "%s", text)
}

// connectionFailures returns the errors within err that Docker's client has made of failed connections.
func connectionFailures(err error) []error {
	if !client.IsErrConnectionFailed(err) {
		return nil
	}
	inner := connectionFailures(errors.Unwrap(err))
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, part := range joined.Unwrap() {
			inner = append(inner, connectionFailures(part)...)
		}
	}
	if len(inner) == 0 {
		return []error{err}
	}
	return inner
}
