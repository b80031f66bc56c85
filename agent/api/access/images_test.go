package access

import (
	"strings"
	"testing"
)

const pinnedBankImage = "x@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

// imageOwners is what the leader of these tests knows of images.
const imageOwners = `{"Images":{
	"bank-web": {"Stacks":["bank"], "Repositories":["bank-web"]},
	"` + pinnedBankImage + `": {"Stacks":["bank"], "Repositories":["bank-web"]},
	"bank-shared": {"Stacks":["bank"], "Repositories":["bank-shared"], "UsedBy":["shop"]},
	"0123abcd": {}
}}`

func TestImagesOfOtherStacks(t *testing.T) {
	const needsGrant = "--grant-add image-ro:bank-web"
	mounting := func(image string) string { return `"Image":"bb","Mounts":[{"Type":"image","Source":"` + image + `"}]` }

	cases := []struct {
		name, container, role, grant, refusal string
	}{
		{name: "an open image", container: `"Image":"bb"`},
		{name: "by name", container: `"Image":"bank-web"`, refusal: needsGrant},
		{name: "by digest", container: `"Image":"` + pinnedBankImage + `"`, refusal: needsGrant},
		{name: "mounted", container: mounting("bank-web"), refusal: needsGrant},
		{name: "mounted by a template", container: mounting("{{.Service.Labels.x}}"), refusal: "in lower case"},
		{name: "a short ID", container: `"Image":"0123abcd"`, refusal: "image ID"},
		{name: "a reader", container: `"Image":"bank-web"`, role: "read", refusal: needsGrant},
		{name: "a deployer of the owner", container: `"Image":"bank-web"`, role: "deploy:bank"},
		{name: "the grant", container: `"Image":"` + pinnedBankImage + `"`, grant: "image-ro:bank-web"},
		{name: "a grant for the name before the digest", container: `"Image":"` + pinnedBankImage + `"`, grant: "image-ro:x", refusal: needsGrant},
		{name: "in use by the stack", container: `"Image":"bank-shared"`},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			service := spec("shop_web", c.container)
			for line, body := range map[string]string{
				"POST /services/create":                    service,
				"POST /services/shop_web/update?version=5": service,
				"POST /skein/stacks/shop/apply":            `{"Services":[{"Spec":` + service + `}]}`,
			} {
				_, _, err := check("deploy:shop "+c.role, c.grant, line, body)
				if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("%s: got %v, want %q", line, err, c.refusal)
				}
			}
		})
	}
}
