package stack

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/preview"
)

// withNetworks opens a file whose service app has the given keys, and may join the external networks proxy and "true".
func withNetworks(t *testing.T, keys string) *Source {
	inDir(t, "a.yml", `{services: {app: {image: a, `+keys+`}}, networks: {proxy: {external: true}, "true": {external: true}}}`)
	return must(Open(Input{Files: []string{"a.yml"}}))
}

func TestAliasAdvice(t *testing.T) {
	for _, c := range []struct{ name, keys, want string }{
		{name: "a list", keys: "container_name: cloud, networks: [default, proxy]", want: "networks: {default: {}, proxy: {aliases: [cloud]}}"},
		{name: "other aliases", keys: "container_name: cloud, networks: {proxy: {aliases: [files]}}", want: "app.networks.proxy: aliases: [files, cloud]"},
		{name: "the alias is there", keys: "container_name: cloud, networks: {proxy: {aliases: [Cloud]}}"},
		{name: "the service's name", keys: "container_name: app, networks: [proxy]"},
		{name: "its full name", keys: "container_name: shop_app, networks: [proxy]"},
		{name: "only own networks", keys: "container_name: cloud"},
		{name: "no container_name", keys: "networks: [proxy]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			stack := must(withNetworks(t, c.keys).ReadCompose(t.Context(), "shop"))
			if c.want == "" {
				if len(stack.aliasAdvice) > 0 {
					t.Errorf("needless advice: %v", stack.aliasAdvice)
				}
				return
			}

			d := &Deployment{cluster: testCluster(), stack: stack, Options: Options{Name: "shop", Brief: true}}
			contains(t, fmt.Sprint(stack.aliasAdvice)+d.describeIgnored(), c.want, "!no action")
		})
	}
}

func TestAliasAdviceCanBePasted(t *testing.T) {
	for _, name := range []string{"cloud", "123", "null", "1.5", "ab: c, #d", "ab$$c"} {
		t.Run(name, func(t *testing.T) {
			key := fmt.Sprintf("container_name: %q, ", name)
			before := must(withNetworks(t, key+`networks: [proxy, "true"]`).ReadCompose(t.Context(), "shop"))
			_, line, _ := strings.Cut(before.aliasAdvice["app"], "services.app: ")

			after := must(withNetworks(t, key+line).ReadCompose(t.Context(), "shop"))
			networks := after.Services["app"].TaskTemplate.Networks
			if len(networks) != 2 || len(after.aliasAdvice) > 0 {
				t.Fatalf("%s gives %v and %v", line, networks, after.aliasAdvice)
			}
			for _, n := range networks {
				if !slices.Contains(n.Aliases, strings.ReplaceAll(name, "$$", "$")) {
					t.Errorf("%s gives %v", line, n)
				}
			}
		})
	}
}

func TestPreviewsGetNoAliasAdvice(t *testing.T) {
	source := withNetworks(t, "container_name: cloud, networks: [proxy]")
	source.preview = &previewer{Preview: preview.Preview{}}
	if stack := must(source.ReadCompose(t.Context(), "shop")); len(stack.aliasAdvice) > 0 {
		t.Errorf("needless advice: %v", stack.aliasAdvice)
	}
}
