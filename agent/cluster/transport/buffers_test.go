package transport

import (
	"testing"

	"google.golang.org/grpc/encoding"

	"skein/manager/api"
)

func TestMessageTakesAtMostTwiceItsLength(t *testing.T) {
	for _, size := range []int{1 << 10, 5 << 10, 33 << 10, 200 << 10, 600 << 10} {
		encoded, err := encoding.GetCodecV2("proto").Marshal(&api.Assignment{SpecJson: make([]byte, size)})
		if err != nil {
			t.Fatal(err)
		}
		if held := cap(encoded[0].ReadOnlyData()); held > 2*encoded.Len() {
			t.Errorf("a message of %d bytes holds a buffer of %d", encoded.Len(), held)
		}
		encoded.Free()
	}
}
