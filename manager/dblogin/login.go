// Package dblogin compares the logins of databases. Their images read users and passwords only while the data directory is empty, so a
// spec and its data can disagree. See DESIGN.md.
package dblogin

import (
	"path"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// part is one name or password of a login. Its values are stored.
type part string

const (
	userPart         part = "user"
	passwordPart     part = "password"
	databasePart     part = "database"
	rootPasswordPart part = "root-password"
)

// allParts are in the order of a URL.
var allParts = []part{userPart, passwordPart, rootPasswordPart, databasePart}

func (p part) isPassword() bool { return p == passwordPart || p == rootPasswordPart }

func (p part) in(login knowndb.Login) knowndb.Setting {
	switch p {
	case userPart:
		return login.User
	case passwordPart:
		return login.Password
	case databasePart:
		return login.Database
	}
	return login.RootPassword
}

// databaseService is a service with the contents of its secrets and configs.
type databaseService struct {
	name      string
	container *swarm.ContainerSpec
	files     map[string]string // by their paths in the container
}

func withFiles(tx store.ReadTx, spec *swarm.ServiceSpec) databaseService {
	service := databaseService{name: spec.Name, container: spec.TaskTemplate.ContainerSpec, files: map[string]string{}}
	for _, f := range filesOf(spec) {
		if content, found := contentOf(tx, spec, f.Reference); found {
			service.files[f.target] = content
		}
	}
	return service
}

// file is a secret or config in a container.
type file struct {
	rotation.Reference
	target string
	index  int // among the container's secrets, or among its configs
}

func filesOf(spec *swarm.ServiceSpec) (files []file) {
	container := spec.TaskTemplate.ContainerSpec
	refs := rotation.References(spec)

	for i, secret := range container.Secrets {
		if secret.File == nil {
			continue
		}
		target := secret.File.Name
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		files = append(files, file{Reference: refs[i], target: path.Clean(target), index: i})
	}
	for i, config := range container.Configs {
		if config.File != nil {
			files = append(files, file{Reference: refs[len(container.Secrets)+i], target: path.Join("/", config.File.Name), index: i})
		}
	}
	return files
}

// contentOf also finds what "stack rm" has set aside, since the volumes of that stack still need their passwords.
func contentOf(tx store.ReadTx, spec *swarm.ServiceSpec, ref rotation.Reference) (_ string, found bool) {
	if record := versions.ForNode(tx, ref.Key()); record != nil {
		return string(record.Data), true
	}
	if aside, found := versions.FindAside(tx, spec.Labels[api.StackLabel], ref.Kind, ref.Name); found && aside.ID == ref.ID {
		return string(aside.Content(tx)), true
	}
	return "", false
}

// fileSuffix ends a variable that names the file which has the value.
const fileSuffix = "_FILE"

// value is what a service has for a part of its login.
type value struct {
	variable string // "": the image's default applies
	text     string
	file     string // the path that the variable names
	// isUnknown is set if the cluster lacks the content of that file, as in a bind. The path then stands for the text.
	isUnknown bool
}

// valueOf returns the value with which the image would set up an empty directory.
func (s databaseService) valueOf(login knowndb.Login, p part) value {
	found := s.lookUp(p.in(login))
	if found.variable == "" && p == databasePart && login.DatabaseDefaultsToUser {
		return s.lookUp(login.User)
	}
	return found
}

func (s databaseService) lookUp(setting knowndb.Setting) value {
	env := map[string]string{}
	for _, entry := range s.container.Env {
		name, text, _ := strings.Cut(entry, "=")
		env[name] = text
	}

	for _, name := range setting.Variables {
		if env[name] != "" {
			return value{variable: name, text: env[name]}
		}
		if env[name+fileSuffix] == "" {
			continue
		}

		file := path.Clean(env[name+fileSuffix])
		content, isKnown := s.files[file]
		if !isKnown {
			return value{variable: name + fileSuffix, text: file, file: file, isUnknown: true}
		}
		return value{variable: name + fileSuffix, text: asShellReads(content), file: file}
	}
	return value{text: setting.Default}
}

func asShellReads(content string) string { return strings.TrimRight(content, "\n") }
