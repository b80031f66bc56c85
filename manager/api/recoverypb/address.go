package recoverypb

import "google.golang.org/grpc/metadata"

// AddressHeader of a session is the address that the node advertises. The leader needs it before the hello, to tell a clone from the original.
const AddressHeader = "skein-address"

// maxAddress is more than any host:port takes.
const maxAddress = 128

// AddressOf reads the header; empty: the node's version sends none.
func AddressOf(md metadata.MD) string {
	values := md.Get(AddressHeader)
	if len(values) == 0 || len(values[0]) > maxAddress {
		return ""
	}
	return values[0]
}
