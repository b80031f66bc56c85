package wg

import (
	"bytes"
	"net"
	"testing"

	"golang.org/x/net/ipv6"
	"golang.zx2c4.com/wireguard/conn"
)

func TestGather(t *testing.T) {
	sizes := []int{100, 100, 40, 100, 200, 200, 0}
	for range 130 {
		sizes = append(sizes, 1000)
	}
	var bufs [][]byte
	for i, n := range sizes {
		bufs = append(bufs, bytes.Repeat([]byte{byte(i)}, n))
	}
	for _, join := range []bool{false, true} {
		b := newBind(-1, 0, nil)
		msgs := *b.msgs.New().(*[]ipv6.Message)
		var batches [][][]byte
		for rest := bufs; len(rest) > 0; {
			k := min(len(rest), conn.IdealBatchSize)
			n := gather(msgs, rest[:k], &net.UDPAddr{}, join)
			for _, m := range msgs[:n] {
				batches = append(batches, append([][]byte(nil), m.Buffers...))
			}
			rest = rest[k:]
		}
		var got [][]byte
		for _, m := range batches {
			total := 0
			for i, p := range m {
				total += len(p)
				if i > 0 && (len(p) > len(m[0]) || len(m[i-1]) < len(m[0])) {
					t.Errorf("segments of %d after %d and first %d bytes", len(p), len(m[i-1]), len(m[0]))
				}
			}
			if len(m) > maxSegments || total > maxUDP || !join && len(m) > 1 {
				t.Errorf("%d segments, %d bytes", len(m), total)
			}
			got = append(got, m...)
		}
		if len(got) != len(bufs) {
			t.Fatalf("%d datagrams of %d", len(got), len(bufs))
		}
		for i := range got {
			if !bytes.Equal(got[i], bufs[i]) {
				t.Errorf("datagram %d differs", i)
			}
		}
		if join && len(batches) > 12 {
			t.Errorf("%d messages for %d datagrams", len(batches), len(bufs))
		}
	}
}
