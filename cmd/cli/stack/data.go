package stack

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// addData reads a secret or config. Call it after the services are added: one that none of them uses may be missing.
func (s *Stack) addData(to map[string]Data, section, key string, o types.FileObjectConfig) {
	d := Data{External: bool(o.External)}
	d.Name, d.Labels, d.Data = o.Name, s.labels(o.Labels), []byte(o.Content)
	if o.TemplateDriver != "" {
		d.Templating = &swarm.Driver{Name: o.TemplateDriver}
	}
	var err error
	switch {
	case d.External:
	case o.Driver != "":
		d.Driver = &swarm.Driver{Name: o.Driver, Options: o.DriverOpts}
	case o.File != "":
		d.Data, err = readData(o.File)
		if section == "secrets" {
			d.file = o.File
			s.secretFiles = append(s.secretFiles, o.File)
		}
	case o.Content == "" && o.Environment != "":
		err = fmt.Errorf("the variable %s is empty or not set", o.Environment)
	}
	if err == nil {
		to[key] = d
	} else if s.uses(d.Name) {
		s.refuse(err.Error(), section, key)
	} else {
		s.ignore("no service uses it, and "+err.Error(), section, key)
	}
}

// dropMissingSecretFiles lets a fresh clone deploy without the files of secrets that the stack has. It returns their keys.
func (s *Source) dropMissingSecretFiles(p *types.Project) (keys []string) {
	isMounted := map[string]bool{}
	for _, service := range s.app.services {
		for _, reference := range orZero(service.Spec.TaskTemplate.ContainerSpec).Secrets {
			isMounted[reference.SecretName] = true
		}
	}

	// A build cannot take its secret from the cluster.
	isForBuild := map[string]bool{}
	for _, service := range p.Services {
		for _, reference := range orZero(service.Build).Secrets {
			isForBuild[reference.Source] = true
		}
	}

	for key, secret := range sorted(p.Secrets) {
		_, err := os.Stat(secret.File)
		if secret.File != "" && errors.Is(err, fs.ErrNotExist) && isMounted[secret.Name] && !isForBuild[key] {
			secret.File = ""
			p.Secrets[key] = secret
			keys = append(keys, key)
		}
	}
	return keys
}

// maxData is more than managers take for a secret, a config or a spec.
const maxData = 2 << 20

func readData(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxData+1))
	if len(data) > maxData {
		return nil, fmt.Errorf("%s is too large: put it into the image or a volume", name)
	}
	if stackfile.IsLocked(string(data)) {
		return nil, fmt.Errorf("%s: %s", name, stackfile.LockedAdvice)
	}
	return data, err
}

// uses reports whether a service has a secret or config of the name.
func (s *Stack) uses(name string) bool {
	for _, spec := range s.Services {
		c := spec.TaskTemplate.ContainerSpec
		if slices.ContainsFunc(c.Secrets, func(r *swarm.SecretReference) bool { return r.SecretName == name }) ||
			slices.ContainsFunc(c.Configs, func(r *swarm.ConfigReference) bool { return r.ConfigName == name }) {
			return true
		}
	}
	return false
}

// attachSecret and attachConfig keep the order by name that docker stack deploy gives.
func attachSecret(c *swarm.ContainerSpec, name string, r types.FileReferenceConfig) {
	c.Secrets = append(c.Secrets, &swarm.SecretReference{SecretName: name, File: fileTarget(r)})
	slices.SortStableFunc(c.Secrets, func(a, b *swarm.SecretReference) int { return cmp.Compare(a.SecretName, b.SecretName) })
}

func attachConfig(c *swarm.ContainerSpec, name string, r types.FileReferenceConfig) {
	c.Configs = append(c.Configs, &swarm.ConfigReference{ConfigName: name, File: (*swarm.ConfigReferenceFileTarget)(fileTarget(r))})
	slices.SortStableFunc(c.Configs, func(a, b *swarm.ConfigReference) int { return cmp.Compare(a.ConfigName, b.ConfigName) })
}

func fileTarget(r types.FileReferenceConfig) *swarm.SecretReferenceFileTarget {
	t := &swarm.SecretReferenceFileTarget{Name: cmp.Or(r.Target, r.Source), UID: cmp.Or(r.UID, "0"), GID: cmp.Or(r.GID, "0"), Mode: 0o444}
	if r.Mode != nil {
		t.Mode = os.FileMode(*r.Mode)
	}
	return t
}

// hasSecretWith reports whether a service mounts a secret with this content.
func (s *Stack) hasSecretWith(spec *swarm.ServiceSpec, content string) bool {
	for _, secret := range s.Secrets {
		isMounted := variables.Feeds(project.Use{Kind: project.UseSecret, Object: secret.Name}, spec)
		if isMounted && strings.TrimSpace(string(secret.Data)) == content {
			return true
		}
	}
	return false
}
