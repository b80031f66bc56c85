package console

import (
	"io"
	"strings"
	"testing"
)

func TestOnlyAWholeStreamHasAReceipt(t *testing.T) {
	const stream = "\x01\x00\x00\x00\x00\x00\x00\x03\xff\x00w" + "\x02\x00\x00\x00\x00\x00\x00\x02no" + "r\x00\x00\x00\x00\x00\x00\x01w"

	var stdout, stderr strings.Builder
	receipt, err := Copy(&stdout, &stderr, strings.NewReader(stream))
	if err != nil || receipt != Whole || stdout.String() != "\xff\x00w" || stderr.String() != "no" {
		t.Errorf("got %q and %q with the receipt %q, %v", &stdout, &stderr, receipt, err)
	}

	for length := range len(stream) {
		if receipt, err := Copy(io.Discard, io.Discard, strings.NewReader(stream[:length])); err == nil || receipt != 0 {
			t.Errorf("cut after %d bytes: got the receipt %q, %v", length, receipt, err)
		}
	}
}
