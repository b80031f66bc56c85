package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"skein/cmd/cli/upgrade/manifest"
)

// Package returns the path and the checksum of a file of the release. It gets one that is not here from the release's place.
func (r *Release) Package(ctx context.Context, arch, format string) (path, sum string, _ error) {
	f, err := r.file(arch, format)
	if err != nil {
		return "", "", err
	}
	err = r.verify(f)
	if place, _ := os.ReadFile(filepath.Join(r.dir, manifest.PlaceName)); err != nil && len(place) > 0 {
		from := strings.TrimSpace(string(place)) + "/" + f.Name
		if err := fetch(ctx, from, r.path(f)); err != nil {
			return "", "", fmt.Errorf("get %s: %w: run install.sh again, or name the release's directory", from, err)
		}
		err = r.verify(f)
	}
	return r.path(f), f.SHA256, err
}

func isURL(place string) bool {
	return strings.HasPrefix(place, "https://") || strings.HasPrefix(place, "http://")
}

// fetchManifest makes a directory stand for the release at a URL, as install.sh does.
func fetchManifest(ctx context.Context, url, dir string) error {
	url = strings.TrimSuffix(url, "/")
	if err := fetch(ctx, url+"/"+manifest.Name, filepath.Join(dir, manifest.Name)); err != nil {
		return fmt.Errorf("get %s/%s: %w: name the URL that install.sh takes", url, manifest.Name, err)
	}
	return os.WriteFile(filepath.Join(dir, manifest.PlaceName), []byte(url), 0o600)
}

// fetch may leave a part of the file, which its checksum gives away.
func fetch(ctx context.Context, from, to string) error {
	source, err := open(ctx, from)
	if err != nil {
		return err
	}
	defer source.Close()
	f, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, source)
	return errors.Join(err, f.Close())
}

func open(ctx context.Context, place string) (io.ReadCloser, error) {
	if !isURL(place) {
		return os.Open(place)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, place, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("the server answers with status %d", resp.StatusCode)
	}

	warnOfPlainHTTP(resp)
	return resp.Body, nil
}
