// This file has what a folder remembers of its deploys, and the question before it creates its stack on another cluster.

package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"skein/cmd/cli/folder"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/printable"
)

// rememberDeploy notes the name that the files are deployed under, for later commands in their folder that name no app, and the cluster.
func (r *run) rememberDeploy(source *stack.Source, name string) {
	cluster, _ := r.Target(r.cmd) // The deploy has reached it.

	for _, dir := range foldersOf(source) {
		if err := errors.Join(folder.Remember(dir, name), folder.RememberCluster(dir, name, cluster)); err != nil {
			reason := printable.Line(err.Error())
			r.warn([]string{fmt.Sprintf("warning: commands in this folder will not know that it is deployed as %s, so name the app in them: %s", name, reason)})
			return
		}
	}
}

// foldersOf returns the folders that a deploy counts for. "skein deploy -f deploy/staging.yaml" is also one of the project that has this file.
func foldersOf(source *stack.Source) []string {
	dirs := []string{source.Dir()}
	if around, err := stack.Find(stack.Input{Env: os.Environ()}); err == nil {
		if path, err := filepath.Rel(around.Dir(), source.Dir()); err == nil && filepath.IsLocal(path) {
			dirs = append(dirs, around.Dir())
		}
	}
	return dirs
}

// confirmSecondCluster protects whoever has run "context use" for another customer, and then returns to this folder. A deploy would
// give that customer's cluster the project and its keys.
func (r *run) confirmSecondCluster(source *stack.Source, name string) error {
	yes, _ := r.cmd.Flags().GetBool("yes") // Not every verb has the flag.
	if yes || !output.CanAsk(r.cmd) {
		return nil
	}

	cluster, err := r.Target(r.cmd)
	if err != nil || !cluster.IsImplied || cluster.IsForDevelopment {
		return err
	}
	others := folder.OtherClusters(foldersOf(source), name, cluster)
	if len(others) == 0 {
		return nil
	}

	// This comes last, so that an ordinary deploy sends no request for it.
	services, err := r.servicesOf(name)
	if err != nil || len(services) > 0 {
		return err
	}

	question := fmt.Sprintf("This folder has deployed stack %s to %s, but the current context is %s. Create the stack there too?",
		name, strings.Join(others, " and "), cluster.Name)
	agreed, err := output.Confirm(r.cmd, printable.Line(question))
	if agreed || err != nil {
		return err
	}
	return errors.New(`nothing was changed: choose the cluster with --context, or with "skein context use"`)
}
