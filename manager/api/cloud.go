package api

import "regexp"

// clouds whose registries take tokens that last for hours, and who can get one: the user name of a key of that cloud.
var clouds = []struct {
	name       string
	host, user *regexp.Regexp
}{
	{"aws", regexp.MustCompile(`^[0-9]{12}\.(dkr\.ecr(-fips)?\.[a-z0-9-]+\.amazonaws\.com(\.cn)?|dkr-ecr(-fips)?\.[a-z0-9-]+\.on\.(aws|amazonwebservices\.com\.cn))$`), regexp.MustCompile(`^AKIA[A-Z0-9]{12,28}$`)},
	{"google", regexp.MustCompile(`^(([a-z0-9-]+\.)?gcr\.io|[a-z0-9-]+-docker\.pkg\.dev)$`), regexp.MustCompile(`^_json_key(_base64)?$`)},
	{"azure", regexp.MustCompile(`^[a-z0-9-]+\.azurecr\.io$`), regexp.MustCompile(`^[0-9a-f-]{36}@[0-9A-Za-z.-]{3,100}$`)},
}

// CloudOf is the cloud whose registry host is: "aws", "google", "azure", or "" for all others.
func CloudOf(host string) string {
	for _, c := range clouds {
		if c.host.MatchString(host) {
			return c.name
		}
	}
	return ""
}

// IsCloudKey reports whether user names a key of the cloud whose registry host is: managers get tokens with it, the registry does not take it itself.
func IsCloudKey(host, user string) bool {
	for _, c := range clouds {
		if c.host.MatchString(host) {
			return c.user.MatchString(user)
		}
	}
	return false
}
