package main

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// cryptoSockets checks that AppArmor refuses AF_ALG where seccomp lets the call through, as it does for socketcall.
func cryptoSockets(g *guest) error {
	try := func(flag, want string) error {
		// With --init, this program is not process 1, which would take itself for the guest's init.
		out, err := g.sk(0, "run", "--rm", "--init", "--security-opt=seccomp=unconfined", flag, "-v", "/init:/probe:ro", "bb", "/probe", "crypto-socket")
		return errors.Join(err, expect("an AF_ALG socket with "+flag, out, want))
	}
	return errors.Join(
		try("--security-opt=apparmor=unconfined", "opened"),
		try("--security-opt=no-new-privileges", unix.EACCES.Error()),
	)
}

// printCryptoSocket runs in the container.
func printCryptoSocket() {
	if _, err := unix.Socket(unix.AF_ALG, unix.SOCK_SEQPACKET, 0); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("opened")
}
