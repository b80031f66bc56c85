package nft

import "golang.org/x/sys/unix"

// MetadataTable is the table "skein_metadata" of a sandbox, for one family. It rejects what the sandbox sends to a cloud's metadata service.
func MetadataTable(v6family bool) *Table {
	const dnsPort = 53
	f := familyOf(v6family)

	output := &Chain{Name: "output", Type: "filter", Hook: unix.NF_INET_LOCAL_OUT, Priority: prioFilter, Rules: []Rule{
		// Google Cloud's resolver has the same address.
		f.rule(dstMetadata, proto(unix.IPPROTO_UDP), dport(dnsPort), accept),
		f.rule(dstMetadata, proto(unix.IPPROTO_TCP), dport(dnsPort), accept),

		f.rule(dstMetadata, proto(unix.IPPROTO_TCP), resetTCP),
		f.rule(dstMetadata, unreachable),
	}}
	return &Table{Family: f.proto, Name: "skein_metadata", Chains: []*Chain{output}}
}
