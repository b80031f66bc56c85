// Package s3test serves the part of the S3 protocol that backups use, on loopback, for tests. It checks every signature, keeps objects in memory,
// and fails when it is told to.
package s3test

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// What the server knows from its start.
const (
	KeyID  = "AKIDTEST"
	Secret = "secret/+ of a test"
	Name   = "backups" // of its bucket
	Region = "eu-test-1"
)

// page is how many objects a list has at most.
const page = 2

// Server is a service with one bucket.
type Server struct {
	URL string
	// Fail, if set, is asked before each request, and returns an error code such as SlowDown, "cut" to end the connection, or nothing.
	Fail func(r *http.Request) string
	// CutAfter ends each download after so many bytes; 0: none.
	CutAfter int
	// Versioning is the bucket's status, and LifecycleRules its rules in XML. They are only reported.
	Versioning, LifecycleRules string

	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]map[int][]byte // by key, which is also the ID
}

// Start serves until the test ends.
func Start(t testing.TB) *Server {
	s := &Server{objects: map[string][]byte{}, uploads: map[string]map[int][]byte{}}
	web := httptest.NewServer(s)
	t.Cleanup(web.Close)
	s.URL = web.URL
	return s
}

// Env is the environment of a program that uses the server, and no file of its user's.
func (s *Server) Env() []string {
	return []string{"AWS_ENDPOINT_URL=" + s.URL, "AWS_ACCESS_KEY_ID=" + KeyID, "AWS_SECRET_ACCESS_KEY=" + Secret,
		"AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null"}
}

// Put makes an object.
func (s *Server) Put(key string, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = content
}

// Keys lists the objects, sorted.
func (s *Server) Keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

// Object returns an object's content.
func (s *Server) Object(key string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[key]
}

// Uploads counts those that were begun, and neither completed nor aborted.
func (s *Server) Uploads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.uploads)
}

var status = map[string]int{"SlowDown": http.StatusServiceUnavailable, "NoSuchBucket": http.StatusNotFound, "NoSuchKey": http.StatusNotFound,
	"NoSuchUpload": http.StatusNotFound, "NoSuchLifecycleConfiguration": http.StatusNotFound, "BadDigest": http.StatusBadRequest, "InvalidRange": http.StatusRequestedRangeNotSatisfiable, "PreconditionFailed": http.StatusPreconditionFailed}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := s.serve(w, r)
	if err == nil {
		return
	}
	code := status[err.Error()]
	if code == 0 {
		code = http.StatusForbidden
	}
	answer(w, code, struct {
		XMLName       xml.Name `xml:"Error"`
		Code, Message string
	}{Code: err.Error(), Message: "says the test\u202e"})
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) error {
	if s.Fail != nil {
		switch code := s.Fail(r); code {
		case "":
		case "cut":
			panic(http.ErrAbortHandler)
		default:
			return errors.New(code)
		}
	}
	body, err := verify(r, KeyID, Secret)
	if err != nil {
		return err
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if strings.HasPrefix(r.Host, Name+".") {
		bucket, key = Name, r.URL.Path[1:]
	}
	if bucket != Name {
		return errors.New("NoSuchBucket")
	}
	q := r.URL.Query()
	if r.Method == http.MethodGet && key != "" {
		return s.get(w, r, key)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case key == "" && q.Has("location"):
		answer(w, http.StatusOK, struct {
			XMLName xml.Name `xml:"LocationConstraint"`
			Region  string   `xml:",chardata"`
		}{Region: Region})
	case key == "" && q.Has("versioning"):
		fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", s.Versioning)
	case key == "" && q.Has("lifecycle") && s.LifecycleRules == "":
		return errors.New("NoSuchLifecycleConfiguration")
	case key == "" && q.Has("lifecycle"):
		fmt.Fprintf(w, "<LifecycleConfiguration>%s</LifecycleConfiguration>", s.LifecycleRules)
	case key == "":
		s.list(w, q.Get("prefix"), q.Get("continuation-token"))
	case r.Method == http.MethodDelete && q.Has("uploadId"):
		delete(s.uploads, key)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case q.Has("uploads"):
		s.uploads[key] = map[int][]byte{}
		answer(w, http.StatusOK, struct {
			XMLName               xml.Name `xml:"InitiateMultipartUploadResult"`
			Bucket, Key, UploadId string
		}{Bucket: bucket, Key: key, UploadId: key})
	case s.uploads[key] == nil:
		return errors.New("NoSuchUpload")
	case r.Method == http.MethodPut:
		if digest := md5.Sum(body); r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(digest[:]) {
			return errors.New("BadDigest")
		}
		n, err := strconv.Atoi(q.Get("partNumber"))
		if err != nil {
			return err
		}
		s.uploads[key][n] = body
		w.Header().Set("Etag", etag(body))
	default:
		return s.complete(w, key, body)
	}
	return nil
}

func (s *Server) complete(w http.ResponseWriter, key string, body []byte) error {
	var req struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if err := xml.Unmarshal(body, &req); err != nil {
		return err
	}
	var whole []byte
	for i, p := range req.Part {
		part, ok := s.uploads[key][p.PartNumber]
		if !ok || p.PartNumber != i+1 || strings.Trim(p.ETag, `"`) != strings.Trim(etag(part), `"`) {
			return errors.New("InvalidPart")
		}
		whole = append(whole, part...)
	}
	delete(s.uploads, key)
	s.objects[key] = whole
	answer(w, http.StatusOK, struct {
		XMLName           xml.Name `xml:"CompleteMultipartUploadResult"`
		Bucket, Key, ETag string
	}{Bucket: Name, Key: key, ETag: etag(whole)})
	return nil
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, key string) error {
	content := s.Object(key)
	if content == nil {
		return errors.New("NoSuchKey")
	}
	w.Header().Set("Etag", etag(content))
	if want := r.Header.Get("If-Match"); want != "" && want != etag(content) {
		return errors.New("PreconditionFailed")
	}
	w.Header().Set("Last-Modified", "Tue, 22 Dec 2026 12:00:00 GMT")
	code := http.StatusOK
	if from, ok := strings.CutPrefix(r.Header.Get("Range"), "bytes="); ok {
		n, err := strconv.Atoi(strings.TrimSuffix(from, "-"))
		if err != nil || n >= len(content) {
			return errors.New("InvalidRange")
		}
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", n, len(content)-1, len(content)))
		content, code = content[n:], http.StatusPartialContent
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(content)))
	w.WriteHeader(code)
	if s.CutAfter > 0 && len(content) > s.CutAfter {
		_, _ = w.Write(content[:s.CutAfter])
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	_, err := w.Write(content)
	return err
}

// list answers with a page of the objects that begin with prefix and have no slash behind it.
func (s *Server) list(w http.ResponseWriter, prefix, after string) {
	type object struct {
		Key, LastModified, ETag string
		Size                    int
	}
	var out struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		Name, Prefix          string
		IsTruncated           bool
		NextContinuationToken string
		Contents              []object
	}
	out.Name, out.Prefix = Name, prefix
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		rest, ok := strings.CutPrefix(key, prefix)
		if !ok || strings.Contains(rest, "/") || key <= after {
			continue
		}
		if len(out.Contents) == page {
			out.IsTruncated, out.NextContinuationToken = true, out.Contents[page-1].Key
			break
		}
		out.Contents = append(out.Contents, object{key, "2026-12-22T12:00:00.000Z", etag(s.objects[key]), len(s.objects[key])})
	}
	answer(w, http.StatusOK, out)
}

func answer(w http.ResponseWriter, code int, body any) {
	b, err := xml.Marshal(body)
	if err != nil {
		panic(err)
	}
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(code)
	_, _ = w.Write(b)
}

func etag(b []byte) string {
	s := md5.Sum(b)
	return `"` + hex.EncodeToString(s[:]) + `"`
}
