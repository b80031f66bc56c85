package textfile

import (
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	for _, test := range []struct{ name, saved, want, wantErr string }{
		{name: "empty"},
		{name: "one byte", saved: "a", want: "a"},
		{name: "UTF-8", saved: "A=ä\n", want: "A=ä\n"},
		{name: "UTF-8 with a mark", saved: "\ufeffA=ä\n", want: "A=ä\n"},
		{name: "only a mark", saved: "\ufeff"},
		{name: "UTF-16 LE", saved: "\xff\xfeA\x00=\x00\xe4\x00\r\x00\n\x00", want: "A=ä\r\n"},
		{name: "UTF-16 BE", saved: "\xfe\xff\x00A\x00=\xd8\x3d\xde\x00", want: "A=😀"},
		{name: "UTF-16 that is cut off", saved: "\xff\xfeA\x00=", want: "A\ufffd"},
		{name: "UTF-16 without a mark stays", saved: "A\x00=\x00", want: "A\x00=\x00"},
		{name: "Latin-1 stays", saved: "A=p\xe4ss\n", want: "A=p\xe4ss\n"},
		{name: "Latin-1 after a mark stays", saved: "\ufeffA=p\xe4ss\n", want: "A=p\xe4ss\n"},
		{name: "line ends stay", saved: "A='a\r\nb\rc'\r\n", want: "A='a\r\nb\rc'\r\n"},
		{name: "a mark in the middle stays", saved: "A=\ufeff", want: "A=\ufeff"},
		{name: "too large", saved: strings.Repeat("a", maxBytes+1), wantErr: "a.env is larger than 64 MiB"},
	} {
		t.Run(test.name, func(t *testing.T) {
			text, err := Read("a.env", strings.NewReader(test.saved))

			var gotErr string
			if err != nil {
				gotErr = err.Error()
			}
			if string(text) != test.want || gotErr != test.wantErr {
				t.Errorf("got %.40q and %q, want %q and %q", text, gotErr, test.want, test.wantErr)
			}
		})
	}
}
