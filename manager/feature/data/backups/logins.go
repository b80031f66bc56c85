// This file notices that a restore into another stack's volume gives its database credentials which that stack does not have.

package backups

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/knowndb"
	"skein/manager/api/rotation"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// databaseService is a service with the contents of its secrets and configs.
type databaseService struct {
	name      string
	container *swarm.ContainerSpec
	files     map[string]string // by their paths in the container
}

// loginFix returns what to do after a plan has replaced the data of one service by that of another. Only admins restore, so it may name both.
func (r *restoration) loginFix(tx store.ReadTx, plan volume.Plan) *backup.LoginFix {
	if plan.Source == "" {
		return nil
	}
	source, _ := r.writerOf(tx, plan.Source)
	target, _ := r.writerOf(tx, r.Into)
	if source == nil || target == nil || isBesideData(target.Spec.TaskTemplate.ContainerSpec, plan.Volumes) {
		return nil
	}
	return compareLogins(withFiles(tx, source.Spec), withFiles(tx, target.Spec), loadsDump(plan))
}

// isBesideData reports whether a database mounts some volumes only for other things than its data, such as dumps.
func isBesideData(container *swarm.ContainerSpec, names []string) bool {
	_, directory := volume.DatabaseDirectory(container)
	isNamed := func(m mount.Mount) bool { return slices.Contains(names, m.Source) }
	holdsData := func(m mount.Mount) bool {
		return isNamed(m) && strings.HasPrefix(directory+"/", path.Clean(m.Target)+"/")
	}

	return directory != "" && slices.ContainsFunc(container.Mounts, isNamed) && !slices.ContainsFunc(container.Mounts, holdsData)
}

func withFiles(tx store.ReadTx, spec *swarm.ServiceSpec) databaseService {
	contents := map[string]string{} // by id
	for _, ref := range rotation.References(spec) {
		contents[ref.ID] = string(versions.ForNode(tx, ref.Key()).GetData())
	}

	service := databaseService{name: spec.Name, container: spec.TaskTemplate.ContainerSpec, files: map[string]string{}}
	for _, secret := range service.container.Secrets {
		if secret.File == nil {
			continue
		}
		target := secret.File.Name
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		service.files[path.Clean(target)] = contents[secret.SecretID]
	}
	for _, config := range service.container.Configs {
		if config.File != nil {
			service.files[path.Join("/", config.File.Name)] = contents[config.ConfigID]
		}
	}
	return service
}

// lookUp returns the variable by which the service has a setting, or "", and the setting's value.
// The path of a file whose content the cluster lacks stands for that content.
func (s databaseService) lookUp(setting knowndb.Setting) (variable, value string) {
	env := map[string]string{}
	for _, entry := range s.container.Env {
		name, text, _ := strings.Cut(entry, "=")
		env[name] = text
	}

	for _, name := range setting.Variables {
		if env[name] != "" {
			return name, env[name]
		}
		file := env[name+fileSuffix]
		if content, isKnown := s.files[path.Clean(file)]; isKnown {
			return name + fileSuffix, strings.TrimRight(content, "\n") // as the images' shells read it
		}
		if file != "" {
			return name + fileSuffix, file
		}
	}
	return "", setting.Default
}

// fileSuffix ends a variable that names the file which has the value.
const fileSuffix = "_FILE"

// differingVariable names a setting as the target does, or else as the source does. It returns "" if both have the same value.
func differingVariable(source, target databaseService, setting knowndb.Setting) string {
	ofSource, sourceValue := source.lookUp(setting)
	ofTarget, targetValue := target.lookUp(setting)
	switch {
	case sourceValue == targetValue:
		return ""
	case ofTarget != "":
		return ofTarget
	}
	return ofSource
}

func differingVariables(source, target databaseService, settings ...knowndb.Setting) (variables []string) {
	for _, setting := range settings {
		if variable := differingVariable(source, target, setting); variable != "" {
			variables = append(variables, variable)
		}
	}
	return variables
}

// compareLogins returns nil if the target can log in to the source's data. Its result has no value of any variable.
func compareLogins(source, target databaseService, isDump bool) *backup.LoginFix {
	ofSource, _ := knowndb.OfImage(source.container.Image)
	ofTarget, _ := knowndb.OfImage(target.container.Image)
	if ofSource.Name != ofTarget.Name {
		return nil
	}

	login := ofTarget.Login
	names := differingVariables(source, target, login.User, login.Database)
	passwords := differingVariables(source, target, login.Password, login.RootPassword)
	if len(names)+len(passwords) == 0 {
		return nil
	}

	cause := fmt.Sprintf("%s now has the users and passwords of %s, so its app cannot log in", target.name, source.name)
	if isDump {
		cause = fmt.Sprintf("if the dump has the users of %s, the app of %s can no longer log in", source.name, target.name)
	}
	fix := &backup.LoginFix{Problem: fmt.Sprintf("%s: the two differ in %s.", cause, strings.Join(slices.Concat(names, passwords), ", "))}

	if len(names) > 0 {
		text := fmt.Sprintf("Give %s and its app the same %s as %s has, and deploy.", target.name, strings.Join(names, ", "), source.name)
		fix.Steps = append(fix.Steps, backup.Step{Text: text})
	}
	if len(passwords) > 0 {
		fix.Steps = append(fix.Steps, passwordStep(login, source, target, passwords))
	}
	return fix
}

func passwordStep(login knowndb.Login, source, target databaseService, variables []string) backup.Step {
	if step, found := resetStep(login, source, target); found {
		return step
	}
	return backup.Step{Text: fmt.Sprintf("Log in to %s with the credentials of %s, and change the passwords to its own %s.",
		target.name, source.name, strings.Join(variables, ", "))}
}
