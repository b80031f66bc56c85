package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"skein/manager/api"

	"github.com/moby/sys/mount"
	"github.com/moby/sys/mountinfo"
)

// resolveTimeout bounds the look-up of a file server's name.
const resolveTimeout = 10 * time.Second

// Mounted reports whether the volume's data is elsewhere, and is mounted while containers run with it.
func (v Volume) Mounted() bool { return v.Driver != "" || v.Options[api.VolumeDevice] != "" }

// Mount mounts the data of a volume with a device or a plugin, unless it is mounted. Callers do not mount and unmount one volume at the same time.
func (s *Store) Mount(ctx context.Context, name string) error {
	v, err := s.Get(name)
	if err != nil || !v.Mounted() {
		return err
	}
	path := s.Path(name)
	if there, err := mountinfo.Mounted(path); err != nil || there {
		return err
	}
	if v.Driver != "" {
		if err := s.mountPlugin(ctx, v); err != nil {
			return fmt.Errorf("error while mounting volume '%s': %w", name, err)
		}
		return nil
	}
	device, flags, err := resolve(ctx, v.Options)
	if err == nil {
		err = mount.Mount(device, path, v.Options[api.VolumeType], flags)
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok { // the library's text has the options, and so the password
		err = fmt.Errorf("mount %s: %w", device, errno)
	}
	if err != nil {
		return fmt.Errorf("error while mounting volume '%s': failed to mount local volume %s: %w: check its options with \"docker volume inspect %s\"", path, name, err, name)
	}
	return nil
}

// Unmount undoes Mount. Containers that still run with the volume keep it.
func (s *Store) Unmount(name string) error {
	err := unmountData(filepath.Join(s.dir, name))
	if v, _ := s.Get(name); err == nil && v.Driver != "" {
		err = s.unmountPlugin(context.Background(), v)
	}
	if err != nil {
		return fmt.Errorf("unmount volume %s: %w", name, err)
	}
	return nil
}

// UnmountAll unmounts the data of all volumes under dir. Nothing may run with them.
func UnmountAll(dir string) error {
	found, err := filepath.Glob(filepath.Join(dir, "*", dataDir)) // those marked as removed begin with a dot, which * matches, too
	for _, data := range found {
		err = errors.Join(err, unmountData(filepath.Dir(data)))
	}
	return err
}

// unmountData makes sure that nothing is mounted on the data directory in dir: what is deleted there would be deleted on the device.
func unmountData(dir string) error {
	path := filepath.Join(dir, dataDir)
	for {
		there, err := mountinfo.Mounted(path)
		if errors.Is(err, fs.ErrNotExist) || err == nil && !there {
			return nil
		}
		if err == nil {
			err = mount.Unmount(path)
		}
		if err != nil {
			return err
		}
	}
}

// resolve puts addresses for the names of file servers, which the kernel does not look up.
func resolve(ctx context.Context, opts map[string]string) (device, flags string, err error) {
	device, flags = opts[api.VolumeDevice], opts[api.VolumeFlags]
	switch opts[api.VolumeType] {
	case "nfs", "nfs4", "cifs", "smb3":
	default:
		return device, flags, nil
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	list, addressed := strings.Split(flags, ","), false
	for i, o := range list {
		if key, host, _ := strings.Cut(o, "="); (key == "addr" || key == "ip") && host != "" {
			if host, err = address(ctx, host); err != nil {
				return "", "", err
			}
			list[i], addressed = key+"="+host, true
		}
	}
	if share, ok := strings.CutPrefix(device, "//"); ok && !addressed { // of CIFS: //SERVER/SHARE, where the name may be one that only the server knows
		host, path, _ := strings.Cut(share, "/")
		if host, err = address(ctx, host); err != nil {
			return "", "", err
		}
		device = "//" + host + "/" + path
	}
	return device, strings.Join(list, ","), nil
}

func address(ctx context.Context, host string) (string, error) {
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return host, nil
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return "", fmt.Errorf("error resolving passed in network volume address: %w", err)
	}
	return preferIPv4(found).String(), nil
}

// preferIPv4 chooses as docker does: many exports allow only IPv4 clients.
func preferIPv4(found []netip.Addr) netip.Addr {
	return found[max(0, slices.IndexFunc(found, func(a netip.Addr) bool { return a.Unmap().Is4() }))].Unmap()
}
