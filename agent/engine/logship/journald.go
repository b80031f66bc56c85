package logship

import (
	"encoding/binary"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// journald writes the journal's native protocol: a datagram of fields for each line.
func journald(s source) protocol {
	c := s.container
	fields := map[string]string{"CONTAINER_ID": c.ID[:12], "CONTAINER_ID_FULL": c.ID, "CONTAINER_NAME": c.Name, "CONTAINER_TAG": s.tag,
		"IMAGE_NAME": c.Config.Image, "SYSLOG_IDENTIFIER": s.tag}
	for k, v := range s.extra {
		if name := journalName(k); name != "" {
			fields[name] = v
		}
	}
	var common []byte
	for _, k := range slices.Sorted(maps.Keys(fields)) {
		common = appendField(common, k, fields[k])
	}
	return func(conn net.Conn, m message) error {
		b := appendField(nil, "MESSAGE", string(m.Text))
		b = appendField(b, "PRIORITY", strconv.Itoa(m.severity()))
		b = appendField(b, "SYSLOG_TIMESTAMP", m.Time.Format(time.RFC3339Nano))
		if m.part > 0 {
			b = appendField(b, "CONTAINER_PARTIAL_ID", m.partID)
			b = appendField(b, "CONTAINER_PARTIAL_ORDINAL", strconv.Itoa(m.part))
			b = appendField(b, "CONTAINER_PARTIAL_LAST", strconv.FormatBool(!m.more))
		}
		if m.more {
			b = appendField(b, "CONTAINER_PARTIAL_MESSAGE", "true")
		}
		_, err := conn.Write(append(b, common...))
		return err
	}
}

func appendField(b []byte, name, value string) []byte {
	b = append(b, name...)
	if strings.Contains(value, "\n") {
		b = binary.LittleEndian.AppendUint64(append(b, '\n'), uint64(len(value)))
	} else {
		b = append(b, '=')
	}
	return append(append(b, value...), '\n')
}

// journalName makes a field's name of a label's. Names that begin with _ are the journal's own.
func journalName(key string) string {
	return strings.TrimLeft(strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToUpper(key)), "_")
}
