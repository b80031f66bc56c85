package logship

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"strconv"
	"time"

	"github.com/tinylib/msgp/msgp"
)

// maxAck bounds a collector's answer.
const maxAck = 256

// fluentd writes the forward protocol in message mode: [tag, time, record, options].
func fluentd(s source) protocol {
	ack, precise := s.opts.flag("fluentd-request-ack"), s.opts.flag("fluentd-sub-second-precision")
	return func(conn net.Conn, m message) error {
		fields := maps.Clone(s.extra)
		fields["container_id"], fields["container_name"], fields["source"], fields["log"] = s.container.ID, "/"+s.container.Name, m.Stream, string(m.Text)
		if m.part > 0 {
			fields["partial_message"], fields["partial_id"] = "true", m.partID
			fields["partial_ordinal"], fields["partial_last"] = strconv.Itoa(m.part), strconv.FormatBool(!m.more)
		}
		b := msgp.AppendString(msgp.AppendArrayHeader(nil, 4), s.tag)
		if precise { // EventTime: extension 0 of 8 bytes
			b = binary.BigEndian.AppendUint64(append(b, 0xd7, 0), uint64(m.Time.Unix())<<32|uint64(m.Time.Nanosecond()))
		} else {
			b = msgp.AppendUint64(b, uint64(m.Time.Unix()))
		}
		option := map[string]string{}
		if ack {
			option["chunk"] = rand.Text()[:24]
		}
		if _, err := conn.Write(msgp.AppendMapStrStr(msgp.AppendMapStrStr(b, fields), option)); err != nil || !ack {
			return err
		}
		if err := conn.SetReadDeadline(time.Now().Add(cmp.Or(s.opts.duration("fluentd-read-timeout"), ioTimeout))); err != nil {
			return err
		}
		return awaitAck(conn, option["chunk"])
	}
}

// awaitAck reads {"ack": chunk}.
func awaitAck(conn io.Reader, chunk string) error {
	buf := make([]byte, maxAck)
	for have := 0; have < len(buf); {
		n, err := conn.Read(buf[have:])
		if have += n; bytes.HasSuffix(buf[:have], []byte(chunk)) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("wait for fluentd's acknowledgement: %w", err)
		}
	}
	return errors.New("fluentd's answer is no acknowledgement")
}
