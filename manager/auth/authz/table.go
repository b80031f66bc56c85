package authz

import (
	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/logspb"
	"skein/manager/api/recoverypb"
	"skein/manager/api/requestspb"
	"skein/manager/api/usagepb"
	"skein/manager/api/volumepb"
)

// who is the set of callers a method is open to.
type who uint8

const (
	anyone    who = iota + 1 // without a certificate
	certified                // managers by their certificate alone: the store here may be older than they are
	nodes                    // every node of the cluster
	managers                 // managers, by certificate and store
)

// rule says who may call a method, and for which node a request speaks, if it must be the caller's own.
type rule struct {
	who       who
	speaksFor func(req any) string
}

// rules is the whole table. A method that is not here is denied to everybody; a test compares it with the services' descriptors.
func rules() map[string]rule {
	t := map[string]rule{
		// Joining: the token and the digest are the proof.
		api.CA_GetRootCA_FullMethodName:        {who: anyone},
		api.CA_IssueCertificate_FullMethodName: {who: anyone},

		// The node is taken from the caller, the request does not name one.
		api.CA_RenewCertificate_FullMethodName: {who: nodes},
		api.Dispatcher_Session_FullMethodName:  {who: nodes},
		api.Agent_TasksEnded_FullMethodName:    {who: nodes},
		api.Membership_Join_FullMethodName:     {who: managers, speaksFor: nodeOf},
		api.Membership_CheckLog_FullMethodName: {who: managers},
		api.Membership_Leave_FullMethodName:    {who: managers, speaksFor: nodeOf},
		api.Agent_TaskLogs_FullMethodName:      {who: managers},
		api.Agent_Ping_FullMethodName:          {who: managers},
		api.Agent_CheckNetworks_FullMethodName: {who: managers},
		api.Agent_PullImage_FullMethodName:     {who: managers},
		api.Agent_SendVolume_FullMethodName:    {who: managers},
		api.Agent_ReceiveVolume_FullMethodName: {who: managers},
		// The request carries a signature of the cluster's root: the manager may be one that this node has never heard of.
		api.Agent_FollowManagers_FullMethodName: {who: certified},
		recoverypb.Node_Announce_FullMethodName: {who: certified},
		recoverypb.Node_GiveWay_FullMethodName:  {who: managers},
		recoverypb.Leader_Report_FullMethodName: {who: nodes},

		usagepb.Usage_Sample_FullMethodName: {who: managers},
		logspb.Logs_Search_FullMethodName:   {who: managers},

		requestspb.Requests_Recent_FullMethodName: {who: managers},

		// A node says what it has and asks for what its tasks need; whether it may have an image is the handler's business.
		api.Images_SetImageName_FullMethodName:  {who: nodes, speaksFor: nodeOf},
		api.Images_ReportContent_FullMethodName: {who: nodes, speaksFor: nodeOf},
		api.Images_FindContent_FullMethodName:   {who: nodes, speaksFor: nodeOf},
		api.Images_SyncImages_FullMethodName:    {who: nodes, speaksFor: nodeOf},
		api.Images_MayHaveImage_FullMethodName:  {who: nodes}, // of another one, to which it is to send the image

		// A node says which data it has, and asks for its own tasks.
		volumepb.Volumes_Report_FullMethodName:          {who: nodes, speaksFor: nodeOf},
		volumepb.Volumes_Replace_FullMethodName:         {who: nodes, speaksFor: nodeOf},
		volumepb.Volumes_Claim_FullMethodName:           {who: nodes, speaksFor: nodeOf},
		volumepb.NodeVolumes_Refresh_FullMethodName:     {who: managers},
		volumepb.NodeVolumes_InspectPath_FullMethodName: {who: managers},

		volumepb.NodeVolumes_FindAddedFiles_FullMethodName: {who: managers},
		volumepb.NodeVolumes_Remove_FullMethodName:         {who: managers},

		volumepb.Volumes_ResolveSeeds_FullMethodName: {who: nodes, speaksFor: nodeOf},

		volumepb.ClusterVolumes_Use_FullMethodName: {who: nodes, speaksFor: nodeOf},
		volumepb.NodeDrivers_Call_FullMethodName:   {who: managers},
		volumepb.NodeDrivers_Vacate_FullMethodName: {who: managers},
		volumepb.NodeDrivers_Clear_FullMethodName:  {who: managers},

		volumepb.Leases_Renew_FullMethodName:       {who: nodes, speaksFor: nodeOf},
		volumepb.NodeLeases_Witness_FullMethodName: {who: nodes, speaksFor: nodeOf},
		volumepb.NodeLeases_Notify_FullMethodName:  {who: managers},
		volumepb.NodeLeases_Fence_FullMethodName:   {who: managers},
		volumepb.NodeLeases_Silence_FullMethodName: {who: managers},

		volumepb.NodeStandbys_Receive_FullMethodName: {who: nodes}, // the handler wants the id of a round that a manager has announced
		volumepb.NodeStandbys_Expect_FullMethodName:  {who: managers},
		volumepb.NodeStandbys_Send_FullMethodName:    {who: managers},
		volumepb.NodeStandbys_Seal_FullMethodName:    {who: managers},
		volumepb.NodeStandbys_Promote_FullMethodName: {who: managers},
		volumepb.NodeStandbys_Count_FullMethodName:   {who: managers},
		volumepb.NodeStandbys_Drop_FullMethodName:    {who: managers},
		volumepb.NodeStandbys_Release_FullMethodName: {who: managers},
		volumepb.NodeStandbys_Keep_FullMethodName:    {who: managers},
		volumepb.Standbys_Flush_FullMethodName:       {who: nodes, speaksFor: nodeOf},

		// A node that answers for routes gets all their certificates; whether it does is the handler's business.
		api.Routes_FollowCertificates_FullMethodName: {who: nodes, speaksFor: nodeOf},
		api.Routes_ReportProxy_FullMethodName:        {who: nodes, speaksFor: nodeOf},

		// Each may ask what concerns its own networks: somebody who looks for a fault sits at the node that has it. The handler answers a worker
		// of itself only.
		api.Control_NetStatus_FullMethodName: {who: nodes},
		api.Control_NetCheck_FullMethodName:  {who: nodes},

		// A node asks for its own containers; which networks it may see is the handler's business.
		api.Control_ListNodeNetworks_FullMethodName: {who: nodes, speaksFor: nodeOf},
		api.Control_GetRegistryAuth_FullMethodName:  {who: nodes, speaksFor: nodeOf}, // the handler looks for a task that needs it
		api.Control_Attach_FullMethodName:           {who: nodes, speaksFor: nodeOf},
	}
	for _, m := range backuppb.NodeBackups_ServiceDesc.Methods {
		t["/"+backuppb.NodeBackups_ServiceDesc.ServiceName+"/"+m.MethodName] = rule{who: managers}
	}
	for _, s := range backuppb.NodeBackups_ServiceDesc.Streams {
		t["/"+backuppb.NodeBackups_ServiceDesc.ServiceName+"/"+s.StreamName] = rule{who: managers}
	}
	// Users reach Control through a manager's socket; the manager is the caller.
	for _, m := range []string{
		api.Control_GetCluster_FullMethodName, api.Control_UpdateCluster_FullMethodName, api.Control_GetUnlockKey_FullMethodName,
		api.Control_ListNodes_FullMethodName, api.Control_GetNode_FullMethodName,
		api.Control_UpdateNode_FullMethodName, api.Control_RemoveNode_FullMethodName,
		api.Control_ListServices_FullMethodName, api.Control_GetService_FullMethodName,
		api.Control_CreateService_FullMethodName, api.Control_UpdateService_FullMethodName, api.Control_RemoveService_FullMethodName,
		api.Control_ListTasks_FullMethodName, api.Control_GetTask_FullMethodName,
		api.Control_ListNetworks_FullMethodName, api.Control_GetNetwork_FullMethodName,
		api.Control_CreateNetwork_FullMethodName, api.Control_RemoveNetwork_FullMethodName,
		api.Control_ListRevisions_FullMethodName,
		api.Control_CreateJoinToken_FullMethodName, api.Control_ListJoinTokens_FullMethodName, api.Control_RemoveJoinToken_FullMethodName,
		api.Control_AddRegistryToken_FullMethodName, api.Control_ListRegistryTokens_FullMethodName, api.Control_RemoveRegistryToken_FullMethodName,
		api.Control_Rebalance_FullMethodName, api.Control_Upgrade_FullMethodName, api.Control_MoveVolumes_FullMethodName,
		api.Control_SetRegistry_FullMethodName, api.Control_ListRegistries_FullMethodName, api.Control_RemoveRegistry_FullMethodName,
		api.Control_ListDependencies_FullMethodName, api.Control_GetDependency_FullMethodName, api.Control_CreateDependency_FullMethodName,
		api.Control_UpdateDependency_FullMethodName, api.Control_RemoveDependency_FullMethodName,
		api.Images_GetImageName_FullMethodName, api.Images_ListImageNames_FullMethodName, api.Images_RemoveImageName_FullMethodName,
		api.Images_PermitImage_FullMethodName, api.Images_GetImagePolicy_FullMethodName, api.Images_SetImagePolicy_FullMethodName, api.Images_FindBaseImage_FullMethodName,
		api.Users_ListUsers_FullMethodName, api.Users_ChangeUser_FullMethodName, api.Users_RemoveUser_FullMethodName,
		api.Users_AddToken_FullMethodName, api.Users_RemoveToken_FullMethodName, api.Users_Authenticate_FullMethodName,
		api.Features_Read_FullMethodName, api.Features_Write_FullMethodName,
	} {
		t[m] = rule{who: managers}
	}
	return t
}

// nodeOf is the node for which requests speak that say so in their node_id.
func nodeOf(req any) string {
	if r, ok := req.(interface{ GetNodeId() string }); ok {
		return r.GetNodeId()
	}
	return ""
}
