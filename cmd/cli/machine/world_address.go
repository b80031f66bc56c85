package machine

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/netip"

	"skein/manager/api/checkup"
)

func (d httpDaemon) lostAddress(ctx context.Context) (*checkup.LostAddress, error) {
	var report checkup.Report
	err := d.get(ctx, checkup.Path, &report)
	if err != nil || report.Member == nil {
		return nil, err
	}
	return report.Member.LostAddress, nil
}

func (s sshShell) advertise(ctx context.Context, address netip.Addr) error {
	f, err := s.read(ctx, "read_config")
	if err != nil {
		return err
	}
	config, err := base64.StdEncoding.DecodeString(f.get("config"))
	if err == nil {
		config, err = withAdvertisedAddress(config, address)
	}
	if err != nil {
		return fmt.Errorf("read /etc/skein/daemon.json: %w", err)
	}
	_, err = s.run(ctx, bytes.NewReader(config), "reconfigure", fmt.Sprint(len(config)))
	return err
}

// withAdvertisedAddress changes one key of a daemon's configuration, which may be empty.
func withAdvertisedAddress(config []byte, address netip.Addr) ([]byte, error) {
	var present map[string]json.RawMessage
	if len(bytes.TrimSpace(config)) > 0 {
		if err := json.Unmarshal(config, &present); err != nil {
			return nil, err
		}
	}
	changed := map[string]any{}
	for key, value := range present {
		changed[key] = value
	}
	changed["advertise-addr"] = address
	config, err := json.MarshalIndent(changed, "", "  ")
	return append(config, '\n'), err
}
