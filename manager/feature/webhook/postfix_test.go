package webhook

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store/storetest"
)

const patience = 2 * time.Minute

// postfix is an instance with the files that Debian installs. It has an address and directories of its own, and delivers only to the files of
// ann and bob at mail.test.
type postfix struct{ dir, addr string }

func startPostfix(t *testing.T, settings ...string) postfix {
	const shared = "/usr/share/postfix/"
	if _, err := os.Stat(shared + "main.cf.debian"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and Debian's package postfix")
	}
	dir, err := os.MkdirTemp("", "postfix") // unlike t.TempDir, open to Postfix's user, and short enough for its sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	p := postfix{dir, fmt.Sprintf("127.25.%d.%d:2525", rand.N(256), 1+rand.N(254))}
	own := []string{"queue_directory=" + dir + "/queue", "data_directory=" + dir + "/data", "maillog_file=/dev/stdout", "inet_protocols=ipv4",
		"myhostname=mail.test", "mydestination=mail.test", "alias_maps=inline:{ann=" + dir + "/mail/ann,bob=" + dir + "/mail/bob}", "local_recipient_maps=$alias_maps",
		"default_transport=error", "relay_transport=error", "smtpd_peername_lookup=no"}
	setUp := exec.Command("sh", append([]string{"-ec", `
		chmod 755 .; mkdir -m 777 mail; mkdir etc queue
		cat ` + shared + `main.cf.debian ` + shared + `main.cf.tls >etc/main.cf
		cp ` + shared + `master.cf.dist etc/master.cf
		postconf -c etc -MX smtp/inet
		postconf -c etc -M "$0/inet=$0 inet n - n - - smtpd"
		postconf -c etc -F '*/*/chroot=n'
		postconf -c etc "$@"
		touch -d '1 minute ago' etc/*.cf # Postfix waits for new files to settle
		mkdir data; chown postfix data
		postfix -c "$PWD/etc" post-install create-missing`, p.addr}, append(own, settings...)...)...)
	setUp.Dir = dir
	if out, err := setUp.CombinedOutput(); err != nil {
		t.Fatalf("set up Postfix: %v: %s", err, out)
	}
	master := exec.Command("/usr/lib/postfix/sbin/master", "-c", dir+"/etc", "-d")
	master.Stdout, master.Stderr, master.WaitDelay = t.Output(), t.Output(), time.Second
	master.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL} // its children end with it
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = master.Process.Kill(), master.Wait() })
	await(t, "Postfix listens", func() bool {
		conn, err := net.Dial("tcp", p.addr)
		return err == nil && conn.Close() == nil
	})
	return p
}

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// mailbox waits for a text in a user's mail, and returns all of it.
func (p postfix) mailbox(t *testing.T, user, text string) (all string) {
	t.Helper()
	await(t, user+" has "+text, func() bool {
		b, _ := os.ReadFile(filepath.Join(p.dir, "mail", user))
		all = string(b)
		return strings.Contains(all, text)
	})
	return all
}

func TestPostfixAsInstalled(t *testing.T) {
	p := startPostfix(t)
	s := storetest.NewCluster(t, map[string]string{api.LabelOutboundAllow: "127.0.0.0/8"})
	m := Message{URL: "smtp://" + p.addr, Time: time.Now(),
		Mail: &Mail{From: "skein@shop.test", To: []string{"ann@mail.test", "left@mail.test", "bob@mail.test"}, Subject: "disk", Text: ".\nthe disk is full"}}
	storetest.Commit(t, s, Enqueue(m))
	if lost := drain(t, s, New(feature.Env{Store: s}).Lead, patience); !strings.Contains(lost, "the others got it, but not recipient left@mail.test: 550") {
		t.Errorf("decisions: %s", lost)
	}
	for _, user := range []string{"ann", "bob"} {
		if got := p.mailbox(t, user, "\n.\nthe disk is full"); !strings.Contains(got, "Received: from shop.test ") || !strings.Contains(got, "SMTPS id ") {
			t.Errorf("want a greeting as shop.test, and TLS:\n%s", got)
		}
	}

	m.URL, m.Mail.To = "smtp://me:secret@"+p.addr, []string{"ann@mail.test"}
	if err := Try(t.Context(), s, m); err == nil || !strings.Contains(err.Error(), "--ca-root") {
		t.Errorf("with a password, a certificate that the server made itself is not enough: %v", err)
	}
}

func TestPostfixThatWantsFullNamesAndTLS(t *testing.T) {
	p := startPostfix(t, "smtpd_helo_restrictions=reject_non_fqdn_helo_hostname,reject_invalid_helo_hostname", "smtpd_tls_security_level=encrypt")
	snakeoil, err := os.ReadFile("/etc/ssl/certs/ssl-cert-snakeoil.pem")
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(snakeoil)
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	for _, from := range []string{"skein@shop.test", "root@localhost"} {
		m := &Mail{From: from, To: []string{"ann@mail.test"}, Text: "sent by " + from, Root: string(snakeoil)}
		if err := sendAs(t, p.addr, "smtp://"+certificate.DNSNames[0], m); err != nil {
			t.Fatalf("from %s: %v", from, err)
		}
		p.mailbox(t, "ann", m.Text)
	}
}
