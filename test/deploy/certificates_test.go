package deploy

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"testing"

	"skein/manager/feature/certificates/acmetest"
	"skein/test/lib/lab"
)

// TestCertificates has the manager order, and a worker answer the challenges.
func TestCertificates(t *testing.T) {
	const host = "acme.certificates.test"
	u := newLoneUser(t) // The CA gets an order for every route of the cluster, and an app whose order fails is degraded.
	ca, err := acmetest.Start(acmetest.Config{Listen: u.HostAddr(), Target: netip.MustParseAddr(u.Nodes[1].Address), HTTPPort: 80, TLSPort: 443, Only: host})
	if err != nil {
		t.Fatal(err)
	}
	defer ca.Close()
	u.write("root.pem", string(ca.Root))
	u.run("skein service create -d --name certified --replicas 0 -l skein.routes.0.port=80 -l skein.routes.0.host="+host+" $APP:v1", 0)
	defer u.try("skein certificate acme off; skein service rm certified")
	u.run("skein certificate ls -f name="+host, 0, "missing", "ACME is off")
	set := "skein certificate acme set --ca-root root.pem '" + ca.Directory + "'"
	u.run(set, 1, "--accept-terms")
	for _, challenge := range []string{"http-01", "tls-alpn-01"} {
		u.run(set+" --accept-terms --challenge "+challenge, 0, "Registered")
		u.await("skein certificate renew " + host)
		serial := u.run("skein certificate inspect -f {{.Serial}} "+host, 0)
		for _, n := range u.Nodes {
			u.eventually(n.Name+" serves the certificate", func() (bool, string) {
				conn, err := tls.DialWithDialer(&net.Dialer{Timeout: lab.Patience}, "tcp", n.Address+":443", &tls.Config{ServerName: host, RootCAs: ca.Issuers})
				if err != nil {
					return false, err.Error()
				}
				defer conn.Close()
				got := conn.ConnectionState().PeerCertificates[0].SerialNumber.Text(16)
				return got == serial, fmt.Sprintf("it has %s, want %s", got, serial)
			})
		}
	}
	u.run("skein decision ls -f object="+host, 0, "issued by")
}
