package access

import (
	"io"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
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

// settledPaths answers for a leader that has /ci/up at /srv/up. The leader that is asked about /older/up does not know the question.
func settledPaths(question []byte) (*api.FeatureReply, error) {
	if strings.Contains(string(question), "/older/up") {
		return nil, errdefs.ErrNotFound
	}
	return &api.FeatureReply{Json: []byte(`{"/ci/up":"/srv/up"}`)}, nil
}

func TestGrantsAreCheckedOnTheSettledPath(t *testing.T) {
	for _, test := range []struct{ name, source, granted, want string }{
		{name: "the settled path", source: "/ci/up", granted: "/srv/up", want: "/srv/up"},
		{name: "only the checkout", source: "/ci/up", granted: "/ci/up", want: "/srv/up"},
		{name: "an older leader", source: "/older/up", granted: "/older/up", want: "/older/up"},
		{name: "an older leader, another path", source: "/older/up", granted: "/srv/up", want: "/older/up"},
	} {
		t.Run(test.name, func(t *testing.T) {
			web := spec("shop_web", `"Mounts":[{"Type":"bind","Source":"`+test.source+`"}]`)
			body := `{"Services":[{"Spec":` + web + `}],"Binds":[{"Path":"./up","Relative":true,"Source":"` + test.source + `"}]}`
			r, _, err := check("deploy:shop", "path:"+test.granted, "POST /skein/stacks/shop/apply", body)

			if test.granted != test.want {
				if !errdefs.IsPermissionDenied(err) || !strings.Contains(err.Error(), "path:"+test.want) {
					t.Errorf("got %v, want a refusal with the grant for %s", err, test.want)
				}
				return
			}
			passedOn, _ := io.ReadAll(r.Body)
			if err != nil || strings.Count(string(passedOn), test.want) != 2 {
				t.Errorf("got %v, %s; want %s in the mount and the bind", err, passedOn, test.want)
			}
		})
	}
}
