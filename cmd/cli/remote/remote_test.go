package remote

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"root@a": "root@a", "alias": "alias", "ssh://ann@a:2222/run/x.sock": "ann@a:2222", "ann@[2001:db8::1]:22": "ann@[2001:db8::1]:22", "[2001:db8::1]": "[2001:db8::1]",
		"": "", "-oProxyCommand=x": "", "ann@-x": "", "ann:secret@a": "", "a b": "", "a?b": "",
	} {
		m, err := Parse(text)
		if (err != nil) != (want == "") || m.String() != want {
			t.Errorf("%q is %q, %v; want %q", text, m, err, want)
		}
	}
}
