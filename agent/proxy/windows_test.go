package proxy

import (
	"bytes"
	"io"
	"net/http"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"skein/agent/proxy/unread"
)

// Go documents windows below 4 MiB, and replaces a value that it finds invalid without a word.
func TestAdvertisedWindows(t *testing.T) {
	r := newRig(t)
	r.service("web", "a.test:80", nil)

	conn, err := r.dial(t.Context(), "", ":80")
	r.must(err)
	defer conn.Close()
	r.must(conn.SetDeadline(time.Now().Add(patience)))

	_, err = io.WriteString(conn, http2.ClientPreface)
	r.must(err)
	framer := http2.NewFramer(conn, conn)
	r.must(framer.WriteSettings())

	var streams, ofStream, ofConnection uint32
	for ofConnection == 0 {
		frame, err := framer.ReadFrame()
		r.must(err)

		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				streams, _ = frame.Value(http2.SettingMaxConcurrentStreams)
				ofStream, _ = frame.Value(http2.SettingInitialWindowSize)
			}
		case *http2.WindowUpdateFrame:
			const initialWindow = 65535
			ofConnection = initialWindow + frame.Increment
		}
	}
	if streams != 250 || ofStream != 1<<20 || ofConnection != 32<<20 {
		t.Errorf("%d streams of %d bytes, and %d for the connection", streams, ofStream, ofConnection)
	}
}

func TestBudgetIsAQuarterOfTheMemory(t *testing.T) {
	const mib = 1 << 20
	tests := []struct {
		name             string
		available, total int64
		fit              int // bodies of 1 MiB
	}{
		{"a quarter", 400 * mib, 400 * mib, 100},
		{"unknown memory", 0, 0, 256},
		{"a tiny node", 60 * mib, 64 * mib, 32},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			budget := newUnreadBudget(Config{Memory: func() (available, total int64) { return test.available, test.total }})

			const sent = 300
			dropped := 0
			for range sent {
				conn := &unread.Conn{Budget: budget}
				conn.Open(http.NoBody, mib, func() { dropped++ })
				conn.Receive(mib)
			}
			if fit := sent - dropped; fit != test.fit {
				t.Errorf("%d bodies fit, want %d", fit, test.fit)
			}
		})
	}
}

func TestWaitingUploadAboveTheBudgetIsRefused(t *testing.T) {
	r := newRig(t)
	r.ports.unread = unread.NewBudget(5*unread.StreamWindow/2, unknownMemory)
	r.service("web", "a.test:80 max-concurrency=1 queue-timeout=50s buffer-uploads=off", nil)

	busy := make(chan struct{})
	proceed := make(chan struct{})
	r.task("web", "t1", 1, func(_ http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/slow" {
			close(busy)
			<-proceed
		}
		_, _ = io.Copy(io.Discard, req.Body)
	})

	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	r.client.Transport = &http.Transport{DialContext: r.dial, Protocols: &protocols}
	defer r.client.CloseIdleConnections()

	slow := r.post("http://a.test/slow")
	<-busy

	responses := make(chan string, 3)
	for range cap(responses) {
		go func() { responses <- r.ask("http://a.test/", bytes.NewReader(make([]byte, 2*unread.StreamWindow))) }()
	}
	r.want(<-responses, "503 "+errNotBuffered.text)

	// The others share its connection, and are larger than their windows.
	close(proceed)
	r.want(<-slow, "200 ")
	r.want(<-responses, "200 ")
	r.want(<-responses, "200 ")
}
