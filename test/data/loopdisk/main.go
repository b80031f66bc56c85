// Command loopdisk is the tests' CSI driver. A disk is a file in a directory that all nodes see, and is attached to one node at a time as a
// loop device. A detach fences, as in a cloud: the device fails from then on, mounted or not. The nodes must share one kernel.
package main

import (
	"context"
	"flag"
	"log"
	"net"
	"os"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func main() {
	pool := flag.String("pool", "/pool", "directory of the disks")
	id := flag.String("node", os.Getenv("NODE"), "name of this node")
	flag.Parse()
	socket := strings.TrimPrefix(os.Getenv("CSI_ENDPOINT"), "unix://")
	_ = os.Remove(socket) // of an earlier run, if any
	l, err := net.Listen("unix", socket)
	if err != nil {
		log.Fatal(err)
	}
	d := &driver{pool: *pool, id: *id}
	server := grpc.NewServer(grpc.UnaryInterceptor(d.inTurn))
	csi.RegisterIdentityServer(server, d)
	csi.RegisterControllerServer(server, d)
	csi.RegisterNodeServer(server, d)
	log.Fatal(server.Serve(l))
}

type driver struct {
	csi.UnimplementedIdentityServer
	csi.UnimplementedControllerServer
	csi.UnimplementedNodeServer
	pool, id string
}

// inTurn has the drivers of all nodes do one thing at a time.
func (d *driver) inTurn(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	unlock, err := lock(d.pool)
	if err != nil {
		return nil, err
	}
	defer unlock()
	response, err := handle(ctx, request)
	log.Println(info.FullMethod, err)
	return response, err
}

// need refuses a request that lacks something.
func need(present ...bool) error {
	for _, is := range present {
		if !is {
			return status.Error(codes.InvalidArgument, "a required field is missing")
		}
	}
	return nil
}

func (*driver) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: "loopdisk.skein.test", VendorVersion: "1"}, nil
}

func (*driver) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{}, nil
}

func (*driver) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	return &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{
		{Type: &csi.PluginCapability_Service_{Service: &csi.PluginCapability_Service{Type: csi.PluginCapability_Service_CONTROLLER_SERVICE}}},
		{Type: &csi.PluginCapability_VolumeExpansion_{VolumeExpansion: &csi.PluginCapability_VolumeExpansion{Type: csi.PluginCapability_VolumeExpansion_ONLINE}}},
		{Type: &csi.PluginCapability_VolumeExpansion_{VolumeExpansion: &csi.PluginCapability_VolumeExpansion{Type: csi.PluginCapability_VolumeExpansion_OFFLINE}}}, // both, as real drivers do
	}}, nil
}
