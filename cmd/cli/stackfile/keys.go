package stackfile

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"skein/manager/api/spelling"

	"github.com/compose-spec/compose-go/v2/schema"
)

// sources are the keys of a service that the fields of a spec come from.
var sources = []struct{ field, key string }{
	{"TaskTemplate.ContainerSpec.Image", "image"},
	{"TaskTemplate.ContainerSpec.Labels", "labels"},
	{"TaskTemplate.ContainerSpec.Env", "environment"},
	{"TaskTemplate.ContainerSpec.Mounts", "volumes"},
	{"TaskTemplate.ContainerSpec.Healthcheck", "healthcheck"},
	{"TaskTemplate.ContainerSpec.Hostname", "hostname"},
	{"TaskTemplate.ContainerSpec.Hosts", "extra_hosts"},
	{"TaskTemplate.ContainerSpec.Isolation", "isolation"},
	{"TaskTemplate.ContainerSpec.Sysctls", "sysctls"},
	{"TaskTemplate.ContainerSpec.Ulimits", "ulimits"},
	{"TaskTemplate.ContainerSpec.CapabilityAdd", "cap_add"},
	{"TaskTemplate.ContainerSpec.CapabilityDrop", "cap_drop"},
	{"TaskTemplate.ContainerSpec.StopSignal", "stop_signal"},
	{"TaskTemplate.ContainerSpec.Privileges.CredentialSpec", "credential_spec"},
	{"TaskTemplate.LogDriver", "logging"},
	{"TaskTemplate.Networks", "networks"},
	{"TaskTemplate.Placement", "deploy.placement"},
	{"TaskTemplate.Resources", "deploy.resources"},
	{"TaskTemplate.RestartPolicy", "deploy.restart_policy"},
	{"EndpointSpec.Ports", "ports"},
	{"EndpointSpec.Mode", "deploy.endpoint_mode"},
	{"UpdateConfig", "deploy.update_config"},
	{"RollbackConfig", "deploy.rollback_config"},
	{"Labels", "deploy.labels"},
}

// Refusal places an error about a service's spec at the key that the refused field comes from, or else at the service.
func Refusal(files []File, service string, err error) Note {
	text, path := strings.TrimPrefix(err.Error(), "invalid service spec: "), []string{"services", service}
	for _, s := range sources {
		if strings.HasPrefix(text, s.field) {
			path = append(path, strings.Split(s.key, ".")...)
			break
		}
	}
	return At(files, text, path...)
}

// Locate puts file and line before a loader's error, if its text names a key or a service, or is about a port.
func Locate(files []File, err error) error {
	if err == nil {
		return nil
	}
	alone := slices.ContainsFunc(files, func(f File) bool { return f.Alone })                                   // an error may quote any text of it
	if m := regexp.MustCompile(`failed to parse (.+?): `).FindStringSubmatch(err.Error()); m != nil && !alone { // of include or extends
		if st, _ := os.Stat(m[1]); st != nil && st.Mode().IsRegular() {
			if _, cause := Open(m[1]); cause != nil {
				return cause
			}
		}
	}
	if note, found := locateBadPort(files, err); found {
		return errors.New(note.String())
	}

	find := func(pattern string) []string {
		if m := regexp.MustCompile(pattern).FindStringSubmatch(err.Error()); m != nil {
			return strings.FieldsFunc(m[1], func(r rune) bool { return strings.ContainsRune(".[]", r) })
		}
		return nil
	}
	path := find(`(?:^|[ '])((?:services|networks|volumes|secrets|configs)[.\[][\w.\[\]-]+)`)
	if service := find(`service "([^"]+)"`); path == nil && service != nil {
		path = append([]string{"services"}, service...)
	}
	unknown, hint := find(`(?i)additional propert(?:y|ies) '([\w-]+)`), ""
	if unknown != nil {
		hint = keyHint(unknown[0])
	}
	if path = append(path, unknown...); len(path) == 0 {
		return err
	}
	n := At(files, "", path...)
	return fmt.Errorf("%s:%d: %s%s", n.file, n.line, strings.TrimPrefix(err.Error(), "validating "+n.file+": "), hint)
}

// keyHint names the key of Compose that is nearest to an unknown one. One that exists stands in the wrong place, and gets no hint.
func keyHint(key string) string {
	var keys []string
	for _, m := range regexp.MustCompile(`"([a-z_]+)": *\{`).FindAllStringSubmatch(schema.Schema, -1) {
		keys = append(keys, m[1])
	}
	if slices.Contains(keys, key) {
		return ""
	}
	return spelling.Hint(key, keys)
}
