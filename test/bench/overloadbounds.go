package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"skein/test/lib/overload"
)

const (
	crowdClients = 10_000

	// memoryAllowance is the benchmark's own: the manual bounds connections and bodies, not their sum in bytes.
	memoryAllowance = 256 << 20
	// serviceDiskBound is the manual's, for the uploads of one service.
	serviceDiskBound = 2 << 30

	largeUploads    = 10
	largeUploadSize = 256 << 20
)

// overloadBounds plays one case at a time, because each takes the whole machine.
func (b *bench) overloadBounds(ctx context.Context) error {
	browsers := b.crowdBrowsers()

	other := b.newSite("other", overload.Gunicorn, 1)
	throughOne := b.newSite("crowd", overload.Gunicorn, 1)
	throughThree := b.newSite("crowd", overload.Gunicorn, 3)
	buffered := b.newSite("large-uploads", overload.Gunicorn, 1)
	buffered.BufferUploads = true

	return whileDeployed(ctx, []overload.Site{other, throughOne, throughThree, buffered}, func() error {
		// All cases are compared with this, since a daemon keeps freed memory for a while.
		_, idleMemory := memory(b.Nodes[0].PID)

		for _, c := range []struct {
			name string
			play func() []figure
		}{
			{buffered.Name, func() []figure { return b.playLargeUploads(ctx, buffered) }},
			{throughThree.Name, func() []figure { return playCrowd(ctx, throughThree, browsers) }},
			{throughOne.Name, func() []figure { return playCrowd(ctx, throughOne, browsers) }},
		} {
			before := readMachineTime()
			printFigures(c.name, b.withSideEffects(ctx, other, idleMemory, c.play))
			printMachineLoad(before)
		}
		return nil
	})
}

// withSideEffects adds what play does to the first node's daemon, and to another site.
func (b *bench) withSideEffects(ctx context.Context, other overload.Site, idleMemory int64, play func() []figure) []figure {
	finish := other.StartVisitors(ctx, overload.Steady(0.5), overload.Patience)
	stopWatching := watchPeak(ctx, func() int64 {
		_, private := memory(b.Nodes[0].PID)
		return private
	})

	figures := play()
	peak := stopWatching()

	return append(figures, noFailures("another app", finish(0)), figure{
		text:  fmt.Sprintf("the daemon's private memory: %s, from %s", mib(peak), mib(idleMemory)),
		goal:  "at most " + mib(memoryAllowance) + " more",
		isMet: peak > 0 && peak-idleMemory <= memoryAllowance,
	})
}

func watchPeak(ctx context.Context, read func() int64) (stop func() int64) {
	ctx, cancel := context.WithCancel(ctx)
	result := make(chan int64)
	go func() {
		peak := read()
		for overload.Sleep(ctx, 200*time.Millisecond) == nil {
			peak = max(peak, read())
		}
		result <- peak
	}()

	return func() int64 {
		cancel()
		return <-result
	}
}

// crowdBrowsers returns one for each source, since a node limits the connections of one address.
func (b *bench) crowdBrowsers() []*http.Client {
	var browsers []*http.Client
	for _, source := range b.sites.Sources {
		// They stay, so that each tells which status it got.
		browsers = append(browsers, overload.NewBrowser(30*time.Second, &net.TCPAddr{IP: source}))
	}
	return browsers
}

func playCrowd(ctx context.Context, site overload.Site, browsers []*http.Client) []figure {
	visits := make(overload.Visits, crowdClients)
	start := make(chan struct{})
	var running sync.WaitGroup
	for i := range visits {
		running.Go(func() {
			<-start
			visits[i] = site.Get(ctx, browsers[i%len(browsers)], i, "/")
		})
	}
	close(start)
	running.Wait()

	withStatus := visits.Count(overload.Visit.IsServed) + visits.Count(overload.Visit.IsShed)
	return []figure{{describeVisits(visits), "200, or 503 with Retry-After", withStatus == len(visits)}}
}

func (b *bench) playLargeUploads(ctx context.Context, site overload.Site) []figure {
	tooLarge := site.Upload(ctx, 0, serviceDiskBound+1, func(io.Writer) {})

	stopWatching := watchPeak(ctx, b.bufferedBytes)
	uploads := uploadTogether(ctx, site)
	peak := stopWatching()

	_ = overload.Sleep(ctx, time.Second) // a response may arrive before its request's file is closed
	left := b.bufferedBytes()

	served := uploads.Count(overload.Visit.IsServed)
	shed := uploads.Count(overload.Visit.IsShed)
	return []figure{
		{"one above the bound: " + overload.Visits{tooLarge}.String(), "413", tooLarge.Status == http.StatusRequestEntityTooLarge},
		{"together above it: " + uploads.String(), "200, or 503 with Retry-After", shed > 0 && served+shed == len(uploads)},
		{
			text:  fmt.Sprintf("disk: %s, and %s afterwards", mib(peak), mib(left)),
			goal:  "at most " + mib(serviceDiskBound) + ", and nothing",
			isMet: peak > 0 && peak <= serviceDiskBound && left == 0,
		},
	}
}

// uploadTogether holds the end of each body back until the others have got as far or have failed, so that all need room at once.
func uploadTogether(ctx context.Context, site overload.Site) overload.Visits {
	chunk := make([]byte, 1<<20)
	uploads := make(overload.Visits, largeUploads)

	var running, sending sync.WaitGroup
	sending.Add(len(uploads))
	for i := range uploads {
		running.Go(func() {
			hasSent := sync.OnceFunc(sending.Done)
			defer hasSent()

			uploads[i] = site.Upload(ctx, i, largeUploadSize, func(body io.Writer) {
				for left := largeUploadSize / len(chunk); left > 0; left-- {
					if left == 1 {
						hasSent()
						sending.Wait()
					}
					if _, err := body.Write(chunk); err != nil {
						return
					}
				}
			})
		})
	}
	running.Wait()
	return uploads
}

// bufferedBytes asks the kernel for the bodies on the first node's disk. They have no names, so only the daemon's descriptors show them.
func (b *bench) bufferedBytes() int64 {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", b.Nodes[0].PID))

	var total int64
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // descriptors come and go
		if !strings.HasPrefix(filepath.Base(target), "body-") {
			continue
		}
		if info, err := os.Stat(descriptor); err == nil {
			total += info.Size()
		}
	}
	return total
}
