package access

import (
	"io"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

func TestFilesNeedNoGrant(t *testing.T) {
	const files = `{"Source":"/srv","Files":[{}]}`
	for _, c := range []struct{ bind, grant, passedOn string }{
		{files, "", `"Type":"files"`},
		{files, "path:/srv", `"Type":"bind"`},
		{`{"Source":"/srv"}`, "", ""},
		{`{"Source":"/other","Files":[{}]}`, "", ""},
	} {
		r, _, err := check("deploy:shop", c.grant, "POST /skein/stacks/shop/apply", `{"Services":[{"Spec":`+spec("shop_web", hostMount)+`}],"Binds":[`+c.bind+`]}`)
		got, _ := io.ReadAll(r.Body)
		if errdefs.IsPermissionDenied(err) != (c.passedOn == "") || !strings.Contains(string(got), c.passedOn) {
			t.Errorf("%v: %v, %s", c, err, got)
		}
	}
}
