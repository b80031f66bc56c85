package deploy

import (
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/client"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/stack"
	"skein/manager/api"
	"skein/manager/api/redact"
)

// readStackAhead fetches in one round trip what every deploy asks first.
func (r *run) readStackAhead(name string) {
	r.ConnectAhead(r.cmd, 2) // One for Docker's client, and one for check, plan and apply.
	r.ReadAhead(r.cmd, daemon.Reads(
		deploysPath+"?stack="+url.QueryEscape(name),
		servicesPath(client.Filters{}.Add("label", api.StackLabel+"="+name)),
		servicesPath(nil),
		"/skein/stacks/"+url.PathEscape(name),
		stackPath(name, "record?"+redact.Query),
	)...)
}

// lookUpAhead is stack.Options.LookUpAhead.
func (r *run) lookUpAhead(lookups stack.Lookups) {
	var reads []daemon.Read
	for _, name := range lookups.Secrets {
		reads = append(reads, daemon.Read{Path: secretPath(name)})
	}
	for _, name := range lookups.Configs {
		reads = append(reads, daemon.Read{Path: configPath(name)})
	}
	for image, auth := range lookups.Images {
		reads = append(reads, imageRead(image, auth))
	}
	for _, image := range lookups.LocalImages {
		reads = append(reads, daemon.Read{Path: localImagePath(image)})
	}

	if len(reads) > 1 {
		r.ReadAhead(r.cmd, reads...)
	}
}

func servicesPath(filters client.Filters) string {
	if len(filters) == 0 {
		return "/services"
	}
	text, _ := json.Marshal(filters) // strings always encode
	return "/services?filters=" + url.QueryEscape(string(text))
}

func secretPath(name string) string { return "/secrets/" + url.PathEscape(name) }

func configPath(name string) string { return "/configs/" + url.PathEscape(name) }

func localImagePath(image string) string {
	path := url.URL{Path: "/images/" + image + "/json"}
	return path.EscapedPath()
}

func imageRead(image, auth string) daemon.Read {
	path := url.URL{Path: "/distribution/" + image + "/json"}
	return daemon.Read{Path: path.EscapedPath(), Header: http.Header{registry.AuthHeader: {auth}}}
}
