package browser

import (
	"net"
	"net/http"
	"testing"

	"skein/manager/api/backup/destination/s3test"
	"skein/test/lib/lab"
)

// serveBucket serves an S3 bucket where the nodes reach it. It returns the environment that names it, as BUCKET, with its credentials.
func serveBucket(t *testing.T, l *lab.Lab) []string {
	listener, err := net.Listen("tcp", net.JoinHostPort(l.HostAddr().String(), "0"))
	if err != nil {
		t.Fatal(err)
	}

	bucket := s3test.Start(t)
	server := &http.Server{Handler: bucket, ReadHeaderTimeout: lab.Patience}
	go func() { _ = server.Serve(listener) }() // It ends with the test.
	t.Cleanup(func() { server.Close() })

	return append(bucket.Env(), "AWS_ENDPOINT_URL=http://"+listener.Addr().String(), "BUCKET=s3://"+s3test.Name+"/browser/")
}
