package whois

import (
	"testing"

	"skein/manager/api"
)

func TestTooOld(t *testing.T) {
	for _, test := range []struct {
		name, product string
		want          bool
	}{
		{name: "one of the first releases", product: Product("0.1.0-dev", "linux"), want: true},
		{name: "a minor version with one digit", product: Product("0.9.0", "darwin"), want: true},
		{name: "a fix of an old release", product: Product("0.14.7", "linux"), want: true},
		{name: "the previous release", product: Product(api.PreviousRelease, "linux")},
		{name: "its candidate", product: Product(api.PreviousRelease+"-rc1", "linux")},
		{name: "a later release", product: Product("1.0.0", "linux")},
		{name: "a build without a number", product: Product("dev", "linux")},
		{name: "Docker", product: "Docker/0.9.0 (linux)"},
		{name: "only a number", product: "0.9.0"},
		{name: "no header"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if _, got := TooOld(test.product); got != test.want {
				t.Errorf("got %v for %q", got, test.product)
			}
		})
	}
}
