package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/soak/chaos/rules"
)

const (
	requestPause   = 400 * time.Millisecond // for each entrance of each node
	requestTimeout = 30 * time.Second
	// requestsForAllTasks is enough requests through one proxy to meet every task of the web service.
	requestsForAllTasks = 20
)

// entrance is a way for clients to reach a service on any node.
type entrance struct {
	service string
	url     string
}

var (
	shopRoute = entrance{webService, "http://shop.test/"}
	shopPort  = entrance{webService, "http://shop.test:8080/"}
	entrances = []entrance{shopRoute, shopPort, {canaryService, "http://blog.test/"}}
)

// send makes a request over a new connection to a node, whatever host the URL names.
func (run *rolloutRun) send(ctx context.Context, node *dev.Node, method, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		return ownPorts(slices.Index(run.Nodes, node)).DialContext(ctx, network, net.JoinHostPort(node.Address, port))
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: dial}
	return transport.RoundTrip(request)
}

// exchange returns the body of an answer. A status other than 200 is an error, which comes with the body.
func (run *rolloutRun) exchange(ctx context.Context, node *dev.Node, method, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := run.send(ctx, node, method, url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d", response.StatusCode)
	}
	return body, err
}

func (run *rolloutRun) visit(ctx context.Context, node *dev.Node, e entrance) rules.Request {
	request := rules.Request{Service: e.service, Entrance: e.url, Node: node.Name, Sent: time.Now()}
	body, err := run.exchange(ctx, node, http.MethodGet, e.url)
	malformed := json.Unmarshal(body, &request.Answer)
	if err != nil {
		request.Failure = shorten(err)
	} else if malformed != nil {
		request.Failure = malformed.Error()
	}
	return request
}

// startClients visits every entrance of every node, writes rows and watches the nodes, until stop is called.
// No request waits for the one before it, so one that hangs on a dead node does not hide what other visitors get meanwhile.
func (r *rolloutRound) startClients(ctx context.Context) (stop func()) {
	sending, stopSending := context.WithCancel(ctx)
	waiting, stopWaiting := context.WithCancel(ctx)
	var clients sync.WaitGroup
	repeat := func(step func()) {
		clients.Go(func() {
			for sending.Err() == nil {
				clients.Go(step)
				backoff.Sleep(sending, requestPause)
			}
		})
	}
	for _, node := range r.Nodes {
		for _, e := range entrances {
			repeat(func() {
				if r.isAway(node) {
					return
				}
				request := r.visit(waiting, node, e)
				r.record(func(seen *rules.Round) { seen.Requests = append(seen.Requests, request) })
			})
		}
	}
	repeat(func() { _ = r.insertRow(sending) }) // Only acknowledged rows are promised.
	clients.Go(func() { r.watchNodes(sending) })

	return func() {
		stopSending()
		if r.victim != nil {
			// After a fault single failures are not judged, so it is not worth waiting for the requests that it left hanging.
			stopWaiting()
		}
		clients.Wait()
		stopWaiting()
	}
}

// holdRequests opens long requests on the tasks of the web service. They last until ctx ends.
func (r *rolloutRound) holdRequests(ctx context.Context) error {
	for range requestsForAllTasks {
		err := eventually(ctx, patience, func() error {
			response, err := r.send(ctx, r.console, http.MethodGet, shopRoute.url+"hold")
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { _ = response.Body.Close() })
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("a long request got the status %d", response.StatusCode)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	r.note("%d long requests are open", requestsForAllTasks)
	return nil
}

// checkOutOfRotation returns an error unless other versions of the web service answer all new requests.
func (r *rolloutRound) checkOutOfRotation(ctx context.Context, version string) error {
	for range requestsForAllTasks {
		request := r.visit(ctx, r.console, shopRoute)
		if request.Failure != "" || request.Answer.Version == version {
			return fmt.Errorf("%s has not been replaced", version)
		}
	}
	return nil
}
