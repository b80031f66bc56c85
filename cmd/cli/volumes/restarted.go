package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/backoff"
)

const (
	// restartLimit bounds the wait for all services of one command.
	restartLimit = time.Minute
	// heldPoll is the time between two looks for services that other data holds up. A replacement task may appear only after the first.
	heldPoll = time.Second
	// lastLookLimit bounds a request after the wait.
	lastLookLimit = 5 * time.Second
)

// AwaitService returns when a service runs again, or else why it does not. The command's context bounds it.
//
// It is deploy.AwaitRestarted, whose package imports this one.
type AwaitService func(c daemon.Client, cmd *cobra.Command, name string) error

// FailingError is the error of an AwaitService whose service keeps failing. Any other error may be that of a service which is only slow.
type FailingError struct{ Cause string }

func (e FailingError) Error() string { return e.Cause }

// heldError is why a service cannot start until a person sees to a volume.
type heldError struct{ volume volume.Volume }

func (e heldError) Error() string {
	if len(e.volume.Waiters) > 1 { // Waiting speaks of the first only.
		return fmt.Sprintf("it waits for volume %s", e.volume.Name)
	}
	return e.volume.Waiting
}

// forUsers waits for the services of volumes whose data was replaced. Its error names those that keep failing, and it warns of the
// others that are not back. named are services that the response has named.
func (await AwaitService) forUsers(c daemon.Client, cmd *cobra.Command, volumes, named []string) error {
	if len(volumes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), restartLimit)
	defer cancel()

	// The list also has the users of folders inside a replaced one, and serves for responses that name only volumes.
	all, err := list(c, withContext(ctx, cmd), nil)
	if err != nil && len(named) == 0 {
		warnUnlessInterrupted(cmd, fmt.Sprintf(`cannot tell whether the services of %s are back: %v: see "skein status"`, strings.Join(volumes, ", "), err))
	}
	services := slices.Concat(named, usersOf(all, volumes))
	slices.Sort(services)
	services = slices.Compact(services)

	causes := await.forAll(c, withContext(ctx, cmd), services)

	var failures []string
	for i, cause := range causes {
		if cause == nil {
			continue
		}

		_, keepsFailing := errors.AsType[FailingError](cause)
		if keepsFailing && !stackAwaitsVolume(c, cmd, services[i]) {
			failures = append(failures, fmt.Sprintf(`service %s keeps failing: %v: see "skein why %[1]s"`, services[i], cause))
		} else {
			warnUnlessInterrupted(cmd, fmt.Sprintf(`service %s is not back: %v: see "skein why %[1]s"`, services[i], cause))
		}
	}

	if len(failures) > 0 {
		return errors.New(printable.Line("the data is restored and stays in place, but " + strings.Join(failures, "; ")))
	}
	return nil
}

// stackAwaitsVolume reports whether some service in the stack of another waits for a volume. An app crashes while its database
// does, so a script that restores one volume after the other must go on.
func stackAwaitsVolume(c daemon.Client, cmd *cobra.Command, service string) bool {
	ctx, cancel := context.WithTimeout(cmd.Context(), lastLookLimit)
	defer cancel()

	all, _ := list(c, withContext(ctx, cmd), nil) // Without it no excuse is known.
	return slices.ContainsFunc(all, func(v volume.Volume) bool {
		isOfStack := v.Stack != "" && strings.HasPrefix(service, v.Stack+"_")
		return slices.Contains(v.Waiters, service) || isOfStack && len(v.Waiters) > 0
	})
}

// forAll waits for services side by side, and returns for each why it is not back, or nil.
func (await AwaitService) forAll(c daemon.Client, cmd *cobra.Command, services []string) []error {
	causes := make([]error, len(services))
	giveUp := map[string]context.CancelCauseFunc{}
	var waits sync.WaitGroup
	for i, name := range services {
		ctx, cancel := context.WithCancelCause(cmd.Context())
		giveUp[name] = cancel
		waits.Go(func() {
			defer cancel(nil)
			causes[i] = await(c, withContext(ctx, cmd), name)
			if held, isHeld := errors.AsType[heldError](context.Cause(ctx)); isHeld && causes[i] != nil {
				causes[i] = held
			}
		})
	}

	ctx, stopWatching := context.WithCancel(cmd.Context())
	var watch sync.WaitGroup
	watch.Go(func() { giveUpOnHeld(c, withContext(ctx, cmd), giveUp) })
	waits.Wait()
	stopWatching()
	watch.Wait()
	return causes
}

// giveUpOnHeld ends the wait for each service that needs another volume first, such as one that is still to be restored.
func giveUpOnHeld(c daemon.Client, cmd *cobra.Command, giveUp map[string]context.CancelCauseFunc) {
	for backoff.Sleep(cmd.Context(), heldPoll) == nil {
		all, _ := list(c, cmd, nil) // Without it the waits only take longer.
		for _, v := range all {
			if slices.ContainsFunc(v.Copies, func(cp volume.Copy) bool { return cp.State == volume.Switching }) {
				continue // Another command is putting it in place.
			}
			for _, name := range v.Waiters {
				if cancel := giveUp[name]; cancel != nil {
					cancel(heldError{v})
				}
			}
		}
	}
}

// usersOf returns the services that start on some volumes, or on folders inside them.
func usersOf(all []volume.Volume, names []string) (services []string) {
	for _, v := range all {
		isMeant := func(name string) bool { return v.Name == name || v.Folder && strings.HasPrefix(v.Name, name+"/") }
		if !slices.ContainsFunc(names, isMeant) {
			continue
		}
		for _, cp := range v.Copies {
			services = append(services, cp.Users...)
		}
	}
	return services
}

// withContext returns a copy of a command, from which the client takes its deadline.
func withContext(ctx context.Context, cmd *cobra.Command) *cobra.Command {
	bounded := *cmd
	bounded.SetContext(ctx)
	return &bounded
}

// warnUnlessInterrupted says nothing after Ctrl-C, when each wait has failed for that reason.
func warnUnlessInterrupted(cmd *cobra.Command, text string) {
	if cmd.Context().Err() == nil {
		fmt.Fprintln(output.Wrapped(cmd.ErrOrStderr()), printable.Line("warning: "+text))
	}
}
