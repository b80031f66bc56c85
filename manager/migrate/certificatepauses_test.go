package migrate

import (
	"cmp"
	"testing"

	"skein/manager/store/storetest"
)

func TestCertificatePauses(t *testing.T) {
	tests := []struct {
		name   string
		stored string
		want   string // "": it stays as it is
	}{
		{
			name:   "a pause of 0.12.0",
			stored: `{"Domain":true,"Failure":{"Count":3,"Reason":"rate limited","RetryAt":"2026-05-01T14:00:00Z","AccountVersion":7}}`,
			want: `{"Domain":true,"Failure":{"Count":3,"Reason":"rate limited","RetryAt":"2026-05-01T14:00:00Z","AccountVersion":7,
				"RefusedUntil":"2026-05-01T14:00:00Z"}}`,
		},
		{
			name:   "a pause that an admin has ended",
			stored: `{"Failure":{"Count":3,"RetryAt":"0001-01-01T00:00:00Z"}}`,
		},
		{
			name:   "a pause of today, which the CA has not asked for",
			stored: `{"Failure":{"Count":3,"RetryAt":"2026-05-01T14:00:00Z","AllowedFrom":"2026-05-01T13:00:00Z"}}`,
		},
		{
			name:   "no failure",
			stored: `{"Domain":true}`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			const id = "acme-hosts/shop.example.com"
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, id, test.stored)

			runTwice(t, s, certificatePauses)

			wantDocument(t, s, id, cmp.Or(test.want, test.stored))
		})
	}
}
