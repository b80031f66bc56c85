package backup

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api/volume"
)

func TestTheLongestNameIsAFileName(t *testing.T) {
	for _, kind := range []Kind{Volume, Verified, Accepted} {
		long := Name{
			Kind: kind, Subject: strings.Repeat("v", 128), Host: strings.Repeat("h", 255), Time: time.Now(), Cluster: strings.Repeat("c", 25),
			Facts: Facts{"0a1b2c3d", 1 << 50, 10, 10_000}, Proof: volume.ProofChecked,
		}
		read, ok := ParseName(long.File())
		if len(long.File()) > maxFileName || !ok || read.File() != long.File() {
			t.Errorf("%s has %d bytes, and is read as %+v", long.File(), len(long.File()), read)
		}
	}
}
