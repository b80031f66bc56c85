package logship

import (
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"skein/manager/api/remotelog"
)

// syslog writes the format of syslog(3), RFC 3164 or RFC 5424, with the fields that Docker fills.
func syslog(s source) protocol {
	facility, format, pid := remotelog.Facility(s.opts["syslog-facility"]), s.opts["syslog-format"], os.Getpid()
	return func(conn net.Conn, m message) error {
		if len(m.Text) == 0 {
			return nil
		}
		var header string
		switch t := m.Time.Local(); format {
		case "rfc5424":
			header = fmt.Sprintf("1 %s %s %s %d %[3]s -", t.Format(time.RFC3339), s.hostname, s.tag, pid)
		case "rfc5424micro":
			header = fmt.Sprintf("1 %s %s %s %d %[3]s -", t.Format("2006-01-02T15:04:05.000000Z07:00"), s.hostname, s.tag, pid)
		case "rfc3164":
			header = fmt.Sprintf("%s %s %s[%d]:", t.Format(time.Stamp), s.hostname, s.tag, pid)
		default:
			header = fmt.Sprintf("%s %s[%d]:", t.Format(time.Stamp), s.tag, pid)
		}
		line := fmt.Appendf(nil, "<%d>%s %s\n", facility<<3|m.severity(), header, m.Text)
		if s.addr.TLS && strings.HasPrefix(format, "rfc5424") { // RFC 5425
			line = fmt.Appendf(nil, "%d %s", len(line), line)
		}
		_, err := conn.Write(line)
		return err
	}
}
