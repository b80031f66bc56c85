package deploy

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

func TestUnsetAsksOnlyForACredentialInUse(t *testing.T) {
	empty := []string{"URL of shop_web would get an empty value"}
	deployed := []project.Variable{
		{Name: "LEVEL", IfUnset: empty},
		{Name: "OLD_TOKEN", IsCredential: true},
		{Name: "TOKEN", IsCredential: true, IfUnset: empty},
	}
	for _, test := range []struct {
		name string
		want []string
	}{
		{"LEVEL", nil},
		{"OLD_TOKEN", nil},
		{"TOKEN", []string{"The Compose files still use the credential TOKEN: URL of shop_web would get an empty value."}},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := describeLosses(deployed, []string{test.name}); !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
