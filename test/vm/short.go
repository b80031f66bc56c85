package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
)

// This file has both ends of HTTP without keep-alive. They do without net/http, whose work would take too long under emulation.

// shortServer closes each connection after one response, as gunicorn's default worker does.
func shortServer() error {
	listener, err := net.Listen("tcp4", ":80")
	if err != nil {
		return err
	}

	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			if _, err := conn.Read(make([]byte, 1024)); err == nil {
				_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n") // The client reports it.
			}
		}()
	}
}

// shortClient makes shortConnections requests, and prints how long they took.
func shortClient(target string) error {
	address, err := net.ResolveTCPAddr("tcp4", target)
	if err != nil {
		return err
	}

	const clients = 20
	began := time.Now()
	var all errgroup.Group
	for range clients {
		all.Go(func() error {
			for i := range shortConnections / clients {
				if err := shortRequest(address.String()); err != nil {
					return fmt.Errorf("after about %d connections: %w", i*clients, err)
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}

	fmt.Println(time.Since(began).Round(time.Second))
	return nil
}

func shortRequest(address string) error {
	deadline := time.Now().Add(10 * time.Second)
	dialer := net.Dialer{Deadline: deadline, KeepAlive: -1}
	conn, err := dialer.Dial("tcp4", address)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: short.test\r\nConnection: close\r\n\r\n"); err != nil {
		return err
	}
	response, err := io.ReadAll(conn)
	if err == nil && !bytes.HasPrefix(response, []byte("HTTP/1.1 200")) {
		return fmt.Errorf("got %q", response)
	}
	return err
}
