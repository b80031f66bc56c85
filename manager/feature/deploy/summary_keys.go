package deploy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// inContainer begins the paths of the fields of a service's container.
const inContainer = "TaskTemplate.ContainerSpec."

// composeKeys has the beginnings of paths that a Compose file spells differently. The first that fits counts.
var composeKeys = []struct{ path, key string }{
	{inContainer + "Args", "command"},
	{inContainer + "Command", "entrypoint"},
	{inContainer + "CapabilityAdd", "cap_add"},
	{inContainer + "CapabilityDrop", "cap_drop"},
	{inContainer + "Dir", "working_dir"},
	{inContainer + "DNSConfig.Nameservers", "dns"},
	{inContainer + "DNSConfig.Options", "dns_opt"},
	{inContainer + "DNSConfig.Search", "dns_search"},
	{inContainer + "Env", "environment"},
	{inContainer + "Groups", "group_add"},
	{inContainer + "Hosts", "extra_hosts"},
	{inContainer + "Labels.skein.run", "container options"},
	{inContainer + "Mounts", "volumes"},
	{inContainer + "OpenStdin", "stdin_open"},
	{inContainer + "Privileges", "security_opt"},
	{inContainer, ""},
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

// composeKey returns the path of a field as a Compose file has it, such as update_config.failure_action.
func composeKey(field string) string {
	for _, row := range composeKeys {
		if rest, fits := strings.CutPrefix(field, row.path); fits {
			field = row.key + rest
			break
		}
	}
	var verbatim string
	if match := usersKey.FindStringSubmatch(field); match != nil {
		verbatim = match[1]
	}
	field = strings.TrimSuffix(field, verbatim)
	return strings.ToLower(wordBreak.ReplaceAllString(field, "${1}_$2")) + verbatim
}

// composeValue gives memory and processors the units of a Compose file.
func composeValue(field, value string) string {
	const mebibyte = 1 << 20
	number, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || !strings.HasPrefix(field, "TaskTemplate.Resources."):
	case strings.HasSuffix(field, ".NanoCPUs"):
		return fmt.Sprint(float64(number) / 1e9)
	case strings.HasSuffix(field, "Bytes") && number%mebibyte == 0:
		return fmt.Sprintf("%dM", number/mebibyte)
	}
	return value
}
