package forward

import (
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

// method is a unary method that only the leader answers.
type method struct {
	reply func() proto.Message
	again bool // it only reads or does the same when repeated: it may be sent again whatever happened
}

// message is the pointer to a reply.
type message[T any] interface {
	*T
	proto.Message
}

func read[T any, P message[T]]() method {
	return method{reply: func() proto.Message { return P(new(T)) }, again: true}
}

// idempotent is a write that changes nothing the second time.
func idempotent[T any, P message[T]]() method {
	return read[T, P]()
}

func write[T any, P message[T]]() method {
	return method{reply: func() proto.Message { return P(new(T)) }}
}

// methods lists them all. Not here: CA.GetRootCA and Membership.CheckLog, which each manager answers; the dispatcher's stream, which agents take to the leader
// themselves; Agent, which is about one node.
func methods() map[string]method {
	return map[string]method{
		api.CA_IssueCertificate_FullMethodName: idempotent[api.IssueReply](),
		api.CA_RenewCertificate_FullMethodName: idempotent[api.IssueReply](),

		api.Membership_Join_FullMethodName:  idempotent[api.MemberReply](),
		api.Membership_Leave_FullMethodName: idempotent[api.Empty](),

		api.Control_GetCluster_FullMethodName:    read[api.Object](),
		api.Control_UpdateCluster_FullMethodName: write[api.Empty](),
		api.Control_GetUnlockKey_FullMethodName:  read[api.UnlockKey](),
		api.Control_ListNodes_FullMethodName:     read[api.Objects](),
		api.Control_GetNode_FullMethodName:       read[api.Object](),
		api.Control_UpdateNode_FullMethodName:    write[api.Empty](),
		api.Control_RemoveNode_FullMethodName:    write[api.Empty](),
		api.Control_ListServices_FullMethodName:  read[api.Objects](),
		api.Control_GetService_FullMethodName:    read[api.Object](),
		api.Control_CreateService_FullMethodName: write[api.Created](),
		api.Control_UpdateService_FullMethodName: write[api.Updated](),
		api.Control_RemoveService_FullMethodName: write[api.Empty](),
		api.Control_ListTasks_FullMethodName:     read[api.Objects](),
		api.Control_GetTask_FullMethodName:       read[api.Object](),
		api.Control_ListNetworks_FullMethodName:  read[api.Objects](),
		api.Control_GetNetwork_FullMethodName:    read[api.Object](),
		api.Control_CreateNetwork_FullMethodName: write[api.Created](),
		api.Control_RemoveNetwork_FullMethodName: write[api.Empty](),
		api.Control_NetStatus_FullMethodName:     read[api.NetStatusReply](),
		api.Control_NetCheck_FullMethodName:      idempotent[api.NetCheckReply](),
		api.Control_Rebalance_FullMethodName:     idempotent[api.RebalanceReply](),
		api.Control_MoveVolumes_FullMethodName:   idempotent[api.VolumeMovePlan](),
		api.Control_Upgrade_FullMethodName:       idempotent[api.UpgradeStatus](),
		api.Control_ListRevisions_FullMethodName: read[api.Objects](),

		volumepb.Volumes_Report_FullMethodName:       idempotent[volumepb.Answer](),
		volumepb.Volumes_Replace_FullMethodName:      write[volumepb.Replaced](),
		volumepb.Volumes_Claim_FullMethodName:        idempotent[volumepb.Answer](),
		volumepb.Volumes_ResolveSeeds_FullMethodName: idempotent[volumepb.SeedResolution](),
		volumepb.ClusterVolumes_Use_FullMethodName:   idempotent[volumepb.UseAnswer](),
		volumepb.Standbys_Flush_FullMethodName:       idempotent[volumepb.Done](),
		volumepb.Leases_Renew_FullMethodName:         idempotent[volumepb.LeaseList](),

		api.Control_CreateJoinToken_FullMethodName: write[api.TokenInfo](),
		api.Control_ListJoinTokens_FullMethodName:  read[api.TokenInfos](),
		api.Control_RemoveJoinToken_FullMethodName: write[api.Empty](),

		api.Control_AddRegistryToken_FullMethodName:    write[api.Empty](),
		api.Control_ListRegistryTokens_FullMethodName:  read[api.RegistryTokens](),
		api.Control_RemoveRegistryToken_FullMethodName: write[api.Empty](),

		api.Control_ListNodeNetworks_FullMethodName: read[api.Objects](),
		api.Control_GetRegistryAuth_FullMethodName:  read[api.RegistryAuth](),
		api.Control_ListRegistries_FullMethodName:   read[api.Registries](),
		api.Control_SetRegistry_FullMethodName:      idempotent[api.Empty](),
		api.Control_RemoveRegistry_FullMethodName:   write[api.Empty](),
		api.Control_Attach_FullMethodName:           idempotent[api.AttachReply](),

		api.Control_ListDependencies_FullMethodName: read[api.Objects](),
		api.Control_GetDependency_FullMethodName:    read[api.Object](),
		api.Control_CreateDependency_FullMethodName: write[api.Created](),
		api.Control_UpdateDependency_FullMethodName: write[api.Empty](),
		api.Control_RemoveDependency_FullMethodName: write[api.Empty](),

		api.Users_ListUsers_FullMethodName:    read[api.AccessRecord](),
		api.Users_ChangeUser_FullMethodName:   write[api.Empty](),
		api.Users_RemoveUser_FullMethodName:   write[api.Empty](),
		api.Users_AddToken_FullMethodName:     write[api.AddTokenReply](),
		api.Users_RemoveToken_FullMethodName:  write[api.Empty](),
		api.Users_Authenticate_FullMethodName: read[api.User](),

		api.Features_Read_FullMethodName:  read[api.FeatureReply](),
		api.Features_Write_FullMethodName: write[api.FeatureReply](),

		api.Routes_FollowCertificates_FullMethodName: read[api.CertificateChanges](),
		api.Routes_ReportProxy_FullMethodName:        write[api.ProxyAdvice](),

		api.Images_SetImageName_FullMethodName:    idempotent[api.SetImageNameReply](),
		api.Images_GetImageName_FullMethodName:    read[api.ImageNameReply](),
		api.Images_ListImageNames_FullMethodName:  read[api.ImageNames](),
		api.Images_RemoveImageName_FullMethodName: write[api.Empty](),
		api.Images_ReportContent_FullMethodName:   idempotent[api.ContentReply](),
		api.Images_FindContent_FullMethodName:     idempotent[api.FindContentReply](),
		api.Images_MayHaveImage_FullMethodName:    read[api.Empty](),
		api.Images_PermitImage_FullMethodName:     idempotent[api.Empty](),
		api.Images_GetImagePolicy_FullMethodName:  read[api.Object](),
		api.Images_SetImagePolicy_FullMethodName:  idempotent[api.Empty](),
		api.Images_SyncImages_FullMethodName:      idempotent[api.SyncImagesReply](),
		api.Images_FindBaseImage_FullMethodName:   read[api.ImageNameReply](),
	}
}
