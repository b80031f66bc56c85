package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
)

func TestDatabaseTags(t *testing.T) {
	deployed := "sha256:" + strings.Repeat("a", 64)
	newer := "sha256:" + strings.Repeat("b", 64)
	response := func(digest, annotation string) string {
		return fmt.Sprintf(`{"Descriptor":{"digest":%q,"annotations":{%q:"x"}}}`, digest, annotation)
	}

	for _, test := range []struct {
		name, tag, writtenDigest string
		response                 any
		offline, advises         bool
	}{
		{name: "the tag has moved", tag: "postgres:17", response: response(newer, "other"), advises: true},
		{name: "the tag has not moved", tag: "postgres:17", response: response(deployed, "other")},
		{name: "offline", tag: "postgres:17", response: response(newer, "other"), offline: true},
		{name: "the registry is down", tag: "postgres:17", response: errdefs.ErrUnavailable},
		{name: "a substitute", tag: "postgres:17", response: response(newer, imagecheck.AnnotationCause)},
		{name: "the cluster's image", tag: "postgres:17", response: response(newer, project.AnnotationClusterImage)},
		{name: "a digest in the file", tag: "postgres:17", writtenDigest: "@" + deployed, response: response(newer, "other")},
		{name: "a cache", tag: "redis:8", response: response(newer, "other")},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld()
			w.web.Spec.TaskTemplate.ContainerSpec.Image = test.tag + "@" + deployed
			w.web.Spec.Labels = map[string]string{stackLabel: "shop", labelWrittenImage: test.tag + test.writtenDigest, project.LabelReader: project.ReaderCompose}
			w.paths["/distribution/"+test.tag+"/json"] = test.response

			got := summary(w.doctor(t, test.offline).Findings)

			if strings.Contains(got, "advice database-image $ skein deploy --resolve-image always shop") != test.advises {
				t.Errorf("findings:\n%s", got)
			}
		})
	}
}
