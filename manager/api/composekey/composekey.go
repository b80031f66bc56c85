// Package composekey gives the fields of a service's spec the names and units that they have in a Compose file.
package composekey

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// InContainer begins the paths of the fields of a service's container.
const InContainer = "TaskTemplate.ContainerSpec."

// spellings has the beginnings of paths that a Compose file spells differently. The first that fits counts.
var spellings = []struct{ path, key string }{
	{InContainer + "Args", "command"},
	{InContainer + "Command", "entrypoint"},
	{InContainer + "CapabilityAdd", "cap_add"},
	{InContainer + "CapabilityDrop", "cap_drop"},
	{InContainer + "Dir", "working_dir"},
	{InContainer + "DNSConfig.Nameservers", "dns"},
	{InContainer + "DNSConfig.Options", "dns_opt"},
	{InContainer + "DNSConfig.Search", "dns_search"},
	{InContainer + "Env", "environment"},
	{InContainer + "Groups", "group_add"},
	{InContainer + "Hosts", "extra_hosts"},
	{InContainer + "Labels.skein.run", "container options"},
	{InContainer + "Mounts", "volumes"},
	{InContainer + "OpenStdin", "stdin_open"},
	{InContainer + "Privileges", "security_opt"},
	{InContainer, ""},
	{"TaskTemplate.LogDriver.Name", "logging.driver"},
	{"TaskTemplate.LogDriver", "logging"},
	{"TaskTemplate.Resources.Limits.MemoryBytes", "resources.limits.memory"},
	{"TaskTemplate.Resources.Limits.NanoCPUs", "resources.limits.cpus"},
	{"TaskTemplate.Resources.Reservations.MemoryBytes", "resources.reservations.memory"},
	{"TaskTemplate.Resources.Reservations.NanoCPUs", "resources.reservations.cpus"},
	{"TaskTemplate.", ""},
	{"EndpointSpec.Mode", "endpoint_mode"},
	{"EndpointSpec.", ""},
	{"Mode.Replicated.", ""},
}

var (
	// usersKey finds the key of a map that the user has named, and that keeps its spelling.
	usersKey  = regexp.MustCompile(`(?:^|\.)(?:environment|Labels|Options|Sysctls)\.(.*)`)
	wordBreak = regexp.MustCompile(`([a-z])([A-Z])`)
)

// Of returns the path of a field as a Compose file has it, such as update_config.failure_action.
func Of(field string) string {
	for _, row := range spellings {
		if rest, fits := strings.CutPrefix(field, row.path); fits {
			field = row.key + rest
			break
		}
	}
	field = strings.Replace(field, "].BindOptions.CreateMountpoint", "].bind.create_host_path", 1)
	var verbatim string
	if match := usersKey.FindStringSubmatch(field); match != nil {
		verbatim = match[1]
	}
	field = strings.TrimSuffix(field, verbatim)
	return strings.ToLower(wordBreak.ReplaceAllString(field, "${1}_$2")) + verbatim
}

// Value gives memory and processors the units of a Compose file.
func Value(field, value string) string {
	const mebibyte, gibibyte = 1 << 20, 1 << 30
	number, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || !strings.HasPrefix(field, "TaskTemplate.Resources."):
	case strings.HasSuffix(field, ".NanoCPUs"):
		return fmt.Sprint(float64(number) / 1e9)
	case strings.HasSuffix(field, "Bytes") && number%gibibyte == 0:
		return fmt.Sprintf("%dG", number/gibibyte)
	case strings.HasSuffix(field, "Bytes") && number%mebibyte == 0:
		return fmt.Sprintf("%dM", number/mebibyte)
	}
	return value
}
