package member

import (
	"testing"

	"skein/runtime/reason"
)

func TestSessionReason(t *testing.T) {
	tests := []struct {
		name string
		text string
		want reason.Code
	}{
		{
			name: "a manager takes the node's certificate for expired",
			text: `connection error: desc = "error reading server preface: remote error: tls: expired certificate"`,
			want: reason.CertificateExpired,
		},
		{
			name: "a manager refuses it for another reason",
			text: `connection error: desc = "error reading server preface: remote error: tls: bad certificate"`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := sessionReason(test.text).Code; got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
