package machine

import (
	"context"
	"crypto/x509"
	_ "embed" // machine.sh
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
)

//go:embed machine.sh
var script string

// sshShell runs the verbs of machine.sh on a machine.
type sshShell struct{ remote.Machine }

func (s sshShell) run(ctx context.Context, stdin io.Reader, args ...string) (string, error) {
	return s.Run(ctx, stdin, append([]string{"sh", "-c", script, "skein-machine"}, args...)...)
}

// do runs a verb for its effect.
func (s sshShell) do(ctx context.Context, args ...string) error {
	_, err := s.run(ctx, nil, args...)
	return err
}

func (s sshShell) read(ctx context.Context, args ...string) (facts, error) {
	out, err := s.run(ctx, nil, args...)
	return parseFacts(out), err
}

func (s sshShell) keepLogin(ctx context.Context) (context.Context, error) { return s.KeepLogin(ctx) }

func (s sshShell) identify(ctx context.Context) (found identity, _ error) {
	f, err := s.read(ctx, "identity")
	if err != nil {
		return found, err
	}
	if f.is("running") {
		found, err = daemonAt(s.Machine).identify(ctx)
	}
	// A stopped daemon does not say which node it is. A worker's certificate does, but a manager's is encrypted.
	_, hasState := f["certificate"]
	if silent := err != nil || !f.is("running"); hasState && silent {
		found = identity{nodeID: certifiedNodeID(f.get("certificate"))}
		if found.nodeID == "" {
			return found, errors.Join(err, errDaemonSilent)
		}
		err = ctx.Err()
	} else if err != nil {
		err = fmt.Errorf("%w: %w", errNoSocket, err)
	}
	found.machineID = f.get("machine")
	return found, err
}

// certifiedNodeID reads a node's certificate in base64. It returns "" for anything else.
func certifiedNodeID(encoded string) string {
	der, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return ""
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return ""
	}
	return certificate.Subject.CommonName
}

func (s sshShell) facts(ctx context.Context) (facts, error) { return s.read(ctx, "facts") }

func (s sshShell) resolve(ctx context.Context) netip.Addr {
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", s.HostName(ctx)) // a jump host may know names that we do not
	if len(found) == 0 {
		return netip.Addr{}
	}
	return slices.MinFunc(found, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() }).Unmap()
}

func (s sshShell) probe(ctx context.Context, targets ...netip.AddrPort) (probeResults, error) {
	f, err := s.read(ctx, reachArguments(targets)...)
	return parseProbeResults(f, targets), err
}

func reachArguments(targets []netip.AddrPort) []string {
	args := []string{"reach"}
	for _, target := range targets {
		args = append(args, target.Addr().String(), fmt.Sprint(target.Port()))
	}
	return args
}

func parseProbeResults(f facts, targets []netip.AddrPort) probeResults {
	results := probeResults{}
	for _, target := range targets {
		pair := fmt.Sprintf("%s %d", target.Addr(), target.Port())
		if slices.Contains(f["open"], pair) {
			results[target] = open
		} else if slices.Contains(f["refused"], pair) {
			results[target] = refused
		}
	}
	return results
}

// Nothing listens before the first route, so a refusal is good, and silence is a firewall.
func (sshShell) silentWebPorts(ctx context.Context, at netip.Addr) (silent []string) {
	for _, port := range []string{"80", "443"} {
		conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(at.String(), port))
		if err == nil {
			conn.Close()
		} else if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
			silent = append(silent, port)
		}
	}
	return silent
}

func (s sshShell) install(ctx context.Context, file packageFile) error {
	return upgrade.Shell(s.Run).InstallFirst(ctx, upgrade.Package{Path: file.path, SHA256: file.sum}, file.format)
}

func (s sshShell) setFirewall(ctx context.Context, sources []string) error {
	return s.do(ctx, append([]string{"firewall"}, sources...)...)
}

func (s sshShell) beginTrial(ctx context.Context, sources []string) error {
	return s.do(ctx, append([]string{"begin_trial"}, sources...)...)
}

func (s sshShell) endTrial(ctx context.Context) error      { return s.do(ctx, "end_trial") }
func (s sshShell) installRestic(ctx context.Context) error { return s.do(ctx, "install_restic") }
func (s sshShell) start(ctx context.Context) error         { return s.do(ctx, "start") }
func (s sshShell) reboot(ctx context.Context) error        { return s.do(ctx, "reboot") }
func (s sshShell) uninstall(ctx context.Context) error     { return s.do(ctx, "uninstall") }
