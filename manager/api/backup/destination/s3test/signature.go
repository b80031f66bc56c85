package s3test

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// The names of payload hashes that are none, see "Signature Version 4" in Amazon's S3 API reference.
const (
	unsigned = "UNSIGNED-PAYLOAD"
	chunked  = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
)

var errSignature = errors.New("SignatureDoesNotMatch")

// verify checks a request's signature, version 4, and returns its body, whose hashes or chunks are checked, too.
func verify(r *http.Request, id, secret string) ([]byte, error) {
	auth, ok := strings.CutPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 ")
	if !ok {
		return nil, errors.New("AccessDenied")
	}
	field := map[string]string{}
	for part := range strings.SplitSeq(auth, ",") {
		k, v, _ := strings.Cut(strings.TrimSpace(part), "=")
		field[k] = v
	}
	key, scope, _ := strings.Cut(field["Credential"], "/")
	if key != id {
		return nil, errors.New("InvalidAccessKeyId")
	}
	// Who does not know the region yet asks for it in the oldest one.
	if region := strings.Split(scope, "/")[1]; region != Region && !(region == "us-east-1" && r.URL.Query().Has("location")) {
		return nil, errors.New("AuthorizationHeaderMalformed")
	}
	var headers strings.Builder
	for name := range strings.SplitSeq(field["SignedHeaders"], ";") {
		v := r.Header.Get(name)
		switch name {
		case "host":
			v = r.Host
		case "content-length":
			v = strconv.FormatInt(r.ContentLength, 10)
		}
		fmt.Fprintf(&headers, "%s:%s\n", name, strings.TrimSpace(v))
	}
	payload := r.Header.Get("X-Amz-Content-Sha256")
	date := r.Header.Get("X-Amz-Date")
	request := strings.Join([]string{r.Method, escape(r.URL.Path, "/"), query(r.URL.Query()), headers.String(), field["SignedHeaders"], payload}, "\n")
	signing := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		signing = mac(signing, part)
	}
	want := hex.EncodeToString(mac(signing, strings.Join([]string{"AWS4-HMAC-SHA256", date, scope, sum([]byte(request))}, "\n")))
	if want != field["Signature"] {
		return nil, errSignature
	}
	if payload == chunked {
		return chunks(r.Body, signing, date, scope, want)
	}
	body, err := io.ReadAll(r.Body)
	if err == nil && payload != unsigned && payload != sum(body) {
		err = errSignature
	}
	return body, err
}

// chunks reads a body each of whose chunks is signed, over the signature before.
func chunks(r io.Reader, signing []byte, date, scope, before string) ([]byte, error) {
	in := bufio.NewReader(r)
	var body bytes.Buffer
	for {
		head, err := in.ReadString('\n')
		if err != nil {
			return nil, err
		}
		size, signature, _ := strings.Cut(strings.TrimSpace(head), ";chunk-signature=")
		n, err := strconv.ParseInt(size, 16, 32)
		if err != nil {
			return nil, err
		}
		chunk := make([]byte, n+2) // and the end of the line
		if _, err := io.ReadFull(in, chunk); err != nil {
			return nil, err
		}
		chunk = chunk[:n]
		text := strings.Join([]string{"AWS4-HMAC-SHA256-PAYLOAD", date, scope, before, sum(nil), sum(chunk)}, "\n")
		if before = hex.EncodeToString(mac(signing, text)); before != signature {
			return nil, errSignature
		}
		if n == 0 {
			return body.Bytes(), nil
		}
		body.Write(chunk)
	}
}

func query(q url.Values) string {
	var out []string
	for k, vs := range q {
		for _, v := range vs {
			out = append(out, escape(k, "")+"="+escape(v, ""))
		}
	}
	slices.Sort(out)
	return strings.Join(out, "&")
}

// escape leaves letters, digits, -_.~ and what else is named.
func escape(s, also string) string {
	var out strings.Builder
	for _, c := range []byte(s) {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("-_.~"+also, c) >= 0 {
			out.WriteByte(c)
		} else {
			fmt.Fprintf(&out, "%%%02X", c)
		}
	}
	return out.String()
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func sum(b []byte) string {
	s := sha256.Sum256(b)
	return hex.EncodeToString(s[:])
}
