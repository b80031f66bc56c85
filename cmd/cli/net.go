package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/containerd/errdefs/pkg/errhttp"
	"github.com/moby/moby/api/types/common"
	"github.com/spf13/cobra"

	"skein/manager/api/account"
	"skein/runtime/errkind"
)

// maxAnswer bounds what a daemon may send to our own verbs.
const maxAnswer = 64 << 20

// netCommand is `skein net`: what the cluster's networks should be, and what the nodes made of it.
func (a *app) netCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "net", Short: "Compare the networks of the cluster with what its nodes applied"}
	cmd.AddCommand(a.netStatusCommand(), a.netCheckCommand())
	return cmd
}

// get asks the daemon for one of our own paths, which docker's client does not know.
func (a *app) get(cmd *cobra.Command, path string, into any) error {
	return a.ask(cmd, http.MethodGet, path, nil, into)
}

// ask sends body, if any, as JSON to one of our own paths, and reads the answer into into, if that is not nil.
func (a *app) ask(cmd *cobra.Command, method, path string, body, into any) error {
	answer, err := a.request(cmd, method, path, nil, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	if into == nil {
		return nil
	}
	return json.NewDecoder(io.LimitReader(answer, maxAnswer)).Decode(into)
}

// input marks the errors of what a request sends, which are not the daemon's.
type input struct{ io.Reader }

type inputError struct{ error }

func (i input) Read(p []byte) (int, error) {
	n, err := i.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = inputError{err}
	}
	return n, err
}

// request sends body, if any, to one of our own paths, and returns the answer to read. A reader's content is sent as it is, all else as JSON.
func (a *app) request(cmd *cobra.Command, method, path string, header http.Header, body any) (io.ReadCloser, error) {
	if err := a.initDocker(cmd); err != nil {
		return nil, err
	}
	client := a.docker.Client()
	hc := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return client.Dialer()(ctx) },
	}}
	said, raw := body.(io.Reader)
	if raw {
		said = input{said}
	}
	kind := "application/octet-stream"
	if !raw {
		kind = "application/json"
	}
	if body != nil && !raw {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		said = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(cmd.Context(), method, "http://skein"+path, said)
	if err != nil {
		return nil, err
	}
	for k, v := range header {
		req.Header[k] = v
	}
	req.Header.Set("Content-Type", kind)
	if token, ok := a.userToken(); ok {
		req.Header.Set(account.TokenHeader, token)
	}
	resp, err := hc.Do(req)
	var unread inputError
	if errors.As(err, &unread) {
		return nil, unread.error
	}
	if ended := cmd.Context().Err(); err != nil && ended != nil {
		return nil, ended // by a signal
	}
	if err != nil {
		return nil, errors.New(cannotConnect(client.DaemonHost(), err.Error()))
	}
	if resp.StatusCode >= 200 && resp.StatusCode <= 299 || resp.StatusCode == http.StatusSwitchingProtocols {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	var e common.ErrorResponse
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&e); err != nil || e.Message == "" {
		return nil, fmt.Errorf("the daemon at %s answered %s", client.DaemonHost(), resp.Status)
	}
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		return nil, errkind.Denied("Error response from daemon: %s", e.Message)
	}
	return nil, errkind.New(errhttp.ToNative(resp.StatusCode), "Error response from daemon: %s", e.Message)
}
