package deploy

import (
	"strings"
	"testing"

	"skein/manager/feature/deploy/drive"
)

var frontDigest = "@sha256:" + strings.Repeat("a", 64)

func TestSameApartFromTagAndLabels(t *testing.T) {
	container := func(fields string) []option { return []option{with(`"TaskTemplate":{"ContainerSpec":{%s}}`, fields)} }

	for _, tt := range []struct {
		name       string
		both, next []option
		want       bool
	}{
		{name: "another tag", want: true},
		{name: "another repository", next: container(`"Image":"other:1` + frontDigest + `"`), want: true},
		{name: "a container label", next: container(`"Labels":{"commit":"2"}`), want: true},
		{name: "a service label", next: []option{with(`"Labels":{"commit":"2"}`)}, want: true},
		{name: "a tmpfs", both: container(`"Mounts":[{"Type":"tmpfs","Target":"/tmp"}]`), want: true},
		{name: "another digest", next: container(`"Image":"front:1@sha256:` + strings.Repeat("b", 64) + `"`)},
		{name: "no digest", both: container(`"Image":"front:1"`)},
		{name: "a variable", next: container(`"Env":["COMMIT=2"]`)},
		{name: "a config", next: container(`"Configs":[{"ConfigID":"c2","ConfigName":"nginx"}]`)},
		{name: "a label that is a setting", next: container(`"Labels":{"skein.cloud.metadata":"allow"}`)},
		{name: "a route", next: []option{secondHost}},
		{name: "a bind mount", both: container(`"Mounts":[{"Type":"bind","Source":"/srv","Target":"/srv"}]`)},
		{name: "a volume", both: container(`"Mounts":[{"Type":"volume","Source":"code","Target":"/srv"}]`)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := routedWeb("front:1"+frontDigest, tt.both...)
			after := routedWeb("front:2"+frontDigest, append(tt.both, tt.next...)...)

			if got := drive.SameApartFromTagAndLabels(&before.Spec, &after.Spec); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
