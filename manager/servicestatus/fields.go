package servicestatus

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/lineage"
)

// This file takes a spec apart into the fields that an update can set independently of each other.

// portField begins the name of each published port's field.
const portField = "Ports."

// taskFields has what the tasks of a spec are made of, by names such as "Image" and "Env.PORT". A field that is not set has the zero value.
type taskFields map[string]fieldValue

// fieldValue is only for comparing.
type fieldValue struct {
	text   string
	digest string // of an image, if it is pinned
}

// equals takes a tag without a digest for the same image as that tag with any digest. Clients differ in whether they resolve tags.
func (v fieldValue) equals(other fieldValue) bool {
	sameDigest := v.digest == other.digest || v.digest == "" || other.digest == ""
	return v.text == other.text && sameDigest
}

// differing returns the names of the fields that have another value in other, sorted.
func (f taskFields) differing(other taskFields) []string {
	all := maps.Clone(f)
	maps.Copy(all, other)

	names := slices.Sorted(maps.Keys(all))
	return slices.DeleteFunc(names, func(name string) bool { return f[name].equals(other[name]) })
}

// taskFieldsOf reads the task template and the endpoint of a stored spec.
func taskFieldsOf(specJSON []byte) taskFields {
	spec := lineage.DecodeSpec(specJSON)
	fields := taskFields{}
	if placement := spec.TaskTemplate.Placement; placement != nil {
		fields.addConstraints(placement.Constraints)
	}

	// The labels hold the versions of secrets, and a rotation is nobody's edit.
	spec.Labels = nil

	// Clients differ in the defaults that they spell out. A fingerprint is the spec with all of them, and without constraints.
	full := lineage.DecodeSpec([]byte(lineage.FactsOf(spec).Fingerprint))
	fields.addEndpoint(*full.EndpointSpec)
	fields.addContainer(*full.TaskTemplate.ContainerSpec)

	task := full.TaskTemplate
	for _, network := range task.Networks {
		fields.add("Networks."+network.Target, network)
	}

	task.Networks = nil
	task.ContainerSpec = nil
	task.ForceUpdate = 0           // A restart asks for new tasks, and any later rollout gives it those.
	task.Placement.Platforms = nil // They come and go with the image's digest.
	fields.addLeaves("", task)
	return fields
}

func (f taskFields) addConstraints(constraints []string) {
	for _, constraint := range constraints {
		// A node's attribute can equal one value only, but differ from many.
		constraint = strings.ReplaceAll(constraint, " ", "")
		attribute, _, _ := strings.Cut(constraint, "==")
		f.add("Constraints."+attribute, constraint)
	}
}

func (f taskFields) addEndpoint(endpoint swarm.EndpointSpec) {
	f.add("EndpointMode", endpoint.Mode)

	for _, port := range endpoint.Ports {
		number := port.PublishedPort
		if number == 0 {
			number = port.TargetPort // The cluster chooses the published one.
		}
		f.add(fmt.Sprintf("%s%d/%s", portField, number, port.Protocol), port)
	}
}

func (f taskFields) addContainer(c swarm.ContainerSpec) {
	f["Image"] = imageValue(c.Image)
	c.Image = ""

	for _, variable := range c.Env {
		name, _, _ := strings.Cut(variable, "=")
		f.add("Env."+name, variable)
	}
	c.Env = nil

	for _, m := range c.Mounts {
		f.addMount(m)
	}
	c.Mounts = nil

	for _, secret := range c.Secrets {
		f.add("Secrets."+valueOrZero(secret.File).Name, secret)
	}
	c.Secrets = nil

	for _, config := range c.Configs {
		f.add("Configs."+valueOrZero(config.File).Name, config)
	}
	c.Configs = nil

	for _, line := range c.Hosts {
		address, names, _ := strings.Cut(line, " ")
		for name := range strings.FieldsSeq(names) {
			f.add("Hosts."+name, address)
		}
	}
	c.Hosts = nil

	for _, limit := range c.Ulimits {
		f.add("Ulimits."+limit.Name, limit)
	}
	c.Ulimits = nil

	takeSet(f, "Groups", &c.Groups)
	takeSet(f, "CapabilityAdd", &c.CapabilityAdd)
	takeSet(f, "CapabilityDrop", &c.CapabilityDrop)
	takeSet(f, "DNSConfig.Nameservers", &c.DNSConfig.Nameservers)
	takeSet(f, "DNSConfig.Search", &c.DNSConfig.Search)
	takeSet(f, "DNSConfig.Options", &c.DNSConfig.Options)

	f.addLeaves("", c)
}

func (f taskFields) addMount(m mount.Mount) {
	var image fieldValue
	if m.Type == mount.TypeImage {
		image = imageValue(m.Source)
		m.Source = image.text
	}
	f["Mounts."+m.Target] = fieldValue{text: jsonText(m), digest: image.digest}
}

// takeSet makes a field of each member of a list, and empties the list.
func takeSet[T any](f taskFields, name string, members *[]T) {
	for _, member := range *members {
		f.add(fmt.Sprint(name, ".", member), true)
	}
	*members = nil
}

// addLeaves adds the fields of a struct or map, to any depth. A list, such as the command, is one field.
func (f taskFields) addLeaves(path string, value any) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal([]byte(jsonText(value)), &object); err != nil {
		f.add(path, value) // It is no object.
		return
	}

	for key, member := range object {
		f.addLeaves(strings.TrimPrefix(path+"."+key, "."), member)
	}
}

// add appends, since a list may have a key twice: a host with two addresses, for example.
func (f taskFields) add(name string, value any) {
	f[name] = fieldValue{text: f[name].text + jsonText(value)}
}

// imageValue gives all spellings of a name one text.
func imageValue(image string) fieldValue {
	name, digest, _ := strings.Cut(image, "@")
	if parsed, err := reference.ParseNormalizedNamed(name); err == nil {
		name = reference.TagNameOnly(parsed).String()
	}
	return fieldValue{text: name, digest: digest}
}

func jsonText(value any) string {
	text, _ := json.Marshal(value) // All of it was decoded from JSON.
	return string(text)
}

func valueOrZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
