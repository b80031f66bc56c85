package recent

import (
	"bytes"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"skein/manager/api/requestspb"
	"skein/manager/api/route"
)

// Request is a request whose response has ended.
type Request struct {
	Began    time.Time
	Duration time.Duration
	AtTask   time.Duration // the part of Duration from the start of its attempts to their end; 0 if no task was tried
	Status   int
	Method   string
	Host     string
	URL      *url.URL // only its path is read
	Client   netip.Addr
	TaskID   string
	Revision uint64 // of that task

	Cut requestspb.Cut // what the response was, if a drain has ended it

	BrokeOff bool // the task sent only a part of the body
	IsShed   bool // refused because of overload
	IsStream bool // open for as long as the client likes, so its duration is no load
	IsLogged bool // its route has an access log, so path and client need no mask
}

const (
	maxHost = 64
	maxPath = 104
	cutMark = "..."
)

// record has no pointer, so it keeps no request alive and costs the garbage collector nothing. Its texts are padded with zeros.
type record struct {
	mark
	page
	duration time.Duration
	atTask   time.Duration
	client   client
	method   [12]byte
	taskID   [26]byte
	status   uint16
	cut      uint8 // a requestspb.Cut
	brokeOff bool
	isShed   bool
	isStream bool
}

// mark is the place of a record in the node's sequence and in time.
type mark struct {
	sequence uint64
	ended    int64
}

// page is an address as one revision serves it. A sum of all revisions would not show which release has made it slow.
type page struct {
	address  address
	revision uint64 // 0: no task was tried
}

type address struct {
	host [maxHost]byte
	path [maxPath]byte
}

type client struct {
	addr [16]byte
	bits uint8 // of its network; 0: the address is whole
}

func (rec *record) fill(r *Request) {
	rec.ended = r.Began.UnixNano() + int64(r.Duration)
	rec.duration = r.Duration
	rec.atTask = r.AtTask
	rec.revision = r.Revision
	rec.status = uint16(r.Status)
	rec.cut = uint8(r.Cut)
	rec.brokeOff = r.BrokeOff
	rec.isShed = r.IsShed
	rec.isStream = r.IsStream
	setText(rec.method[:], r.Method)
	setText(rec.taskID[:], r.TaskID)
	setText(rec.address.host[:], r.Host)

	if r.IsLogged {
		setText(rec.address.path[:], r.URL.EscapedPath())
		rec.client.addr = r.Client.As16()
		return
	}

	// The longest pattern fits, so it is written in place.
	route.AppendPathPattern(rec.address.path[:0], r.URL.Path)
	rec.client = networkOf(r.Client)
}

func networkOf(addr netip.Addr) client {
	bits := 48
	if addr.Is4() {
		bits = 24
	}
	network := netip.PrefixFrom(addr, bits).Masked()
	return client{addr: network.Addr().As16(), bits: uint8(bits)}
}

func setText(field []byte, text string) {
	if copy(field, text) < len(text) {
		copy(field[len(field)-len(cutMark):], cutMark)
	}
}

// textOf returns valid UTF-8. Anything else in one visitor's request would make the whole reply fail to encode.
func textOf(field []byte) string {
	return strings.ToValidUTF8(string(bytes.TrimRight(field, "\x00")), "\uFFFD")
}

// String returns the host with the path.
func (p page) String() string { return textOf(p.address.host[:]) + textOf(p.address.path[:]) }

// String returns the address or the network.
func (c client) String() string {
	addr := netip.AddrFrom16(c.addr).Unmap()
	if c.bits == 0 {
		return addr.String()
	}
	return netip.PrefixFrom(addr, int(c.bits)).String()
}

func (rec *record) hasFailed() bool {
	return rec.brokeOff || route.Failed(int(rec.status), rec.duration)
}

func (rec *record) wasCut() bool { return requestspb.Cut(rec.cut) != requestspb.Cut_NOT_CUT }

func (rec *record) encode(serviceID string) *requestspb.Record {
	return &requestspb.Record{
		Ended:     rec.ended,
		Duration:  int64(rec.duration),
		Status:    uint32(rec.status),
		Shed:      rec.isShed,
		BrokeOff:  rec.brokeOff,
		Cut:       requestspb.Cut(rec.cut),
		Method:    textOf(rec.method[:]),
		Host:      textOf(rec.address.host[:]),
		Path:      textOf(rec.address.path[:]),
		Client:    rec.client.String(),
		ServiceId: serviceID,
		TaskId:    textOf(rec.taskID[:]),
	}
}
