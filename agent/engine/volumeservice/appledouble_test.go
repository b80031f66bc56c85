package volumeservice

import "testing"

func TestExtractWithAppleDouble(t *testing.T) {
	const (
		prepare  = `mkdir d; echo 1 >d/f; double() { printf '\000\005\026\007' >"$1"; }; `
		stripped = "drwxr-xr-x f=1"
	)
	for _, c := range []struct{ name, command, want string }{
		{"before the folder", "double ._d; tar c ._d d", stripped},
		{"after the folder", "double ._d; tar c ./d ./._d", stripped},
		{"deep folder", "double ._d; tar c $PWD/._d $PWD/d", stripped},
		{"those inside stay", "double ._d; : >d/._f; tar c ._d d", "drwxr-xr-x ._f= f=1"},
		{"data with such a name", "echo mine >._d; tar c ._d d", "drwxr-xr-x ._d=mine d/f=1"},
		{"of another file", "double ._e; tar c ._e d", "drwxr-xr-x ._e=" + appleDoubleMagic + " d/f=1"},
		{"no top folder", "double ._d; : >g; tar c ._d d g", "drwxr-xr-x ._d=" + appleDoubleMagic + " d/f=1 g="},
		{"of the current folder", "cd d; double ._.; tar c --no-recursion ._. . f", "drwxr-xr-x ._.=" + appleDoubleMagic + " f=1"},
		{"alone", "double ._d; tar c ._d", "drwxr-xr-x ._d=" + appleDoubleMagic},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := restored(t, archive(t, prepare+c.command))
			if err != nil || got != c.want {
				t.Errorf("got %q, %v, want %q", got, err, c.want)
			}
		})
	}
}
