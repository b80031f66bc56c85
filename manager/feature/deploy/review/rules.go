package review

import "skein/manager/api/project"

var (
	withFiles  = []project.Intent{project.IntentDeploy, project.IntentStackDeploy}
	onlyDeploy = []project.Intent{project.IntentDeploy}

	withFilesOrVariables = []project.Intent{project.IntentDeploy, project.IntentStackDeploy, project.IntentVariables}
)

// Rules are all refusals of a plan that --allow can lift. The table in docs/reference/deploy.md is made from them.
var Rules = []Rule{
	{
		Code: project.RiskReplacedStorage, For: withFiles, Check: (*Change).replacedStorageRisks,
		Refuses: "would [show other files at a path with written ones](volumes.md#changes-that-leave-files-behind), also after `stack rm`",
		Name:    "the volume or path with the data. For a first mount, `SERVICE:PATH`",
		Unless:  "an anonymous volume [gets a name](volumes.md#naming-an-anonymous-volume), you have filled the new place, as by a restore, the bind is the whole project, or `x-skein.binds` calls it `files`",
	},
	{
		Code: project.RiskRemovedData, For: withFiles, Check: (*Change).removedDataRisks,
		Refuses: "removes a service that has written data, or renames it after `stack rm`",
		Name:    "the service",
		Unless:  "another service mounts that data. A database's files need one that has them as its data directory",
	},
	{
		Code: project.RiskSplitFiles, For: withFiles, Check: (*Change).splitFilesRisks,
		Refuses: "first adds replicas to a service that has [written files to an anonymous volume](volumes.md#a-second-replica)",
		Name:    "the service",
		Unless:  "a named volume or a folder is mounted inside it",
	},
	{
		Code: project.RiskDatabaseLogin, For: withFilesOrVariables, Check: (*Change).databaseLoginRisks,
		Refuses: "[changes the user, database or password](variables.md#a-databases-login) of a database that keeps its data",
		Name:    "the service",
		Unless:  "the running database accepts the new login",
	},
	{
		Code: project.RiskFailedInit, For: withFiles, Check: (*Change).failedInitRisks,
		Refuses: "runs a database on what its [failed first start](volumes.md#a-failed-init-script) has left",
		Name:    "the volume or path",
		Unless:  "you have reset or restored it, or allowed it before",
	},
	{
		Code: project.RiskLostHosts, For: withFiles, Check: (*Change).lostHostRisks,
		Refuses: "takes all hosts from a stack",
		Name:    "the first of these hosts",
		Unless:  "a route for `*` or a wildcard covers one, or no deploy has succeeded and nothing runs there",
	},
	{
		Code: project.RiskSharedVolume, For: withFiles, Check: (*Change).sharedVolumeRisks,
		Refuses: "first writes to a volume that another stack declares",
		Name:    "the volume",
		Unless:  "the file calls it `external`",
	},
	{
		Code: project.RiskSharedPath, For: withFiles, Check: (*Change).sharedFolderRisks,
		Refuses: "first writes to a path of the nodes that another stack writes to",
		Name:    "the path",
		Unless:  "its constraints keep it off that node",
	},
	{
		Code: project.RiskMissingFiles, For: withFiles, When: BeforeBuilds, Check: onNodes(project.RiskMissingFiles),
		Refuses: "first binds a path of the project that has files and [is not uploaded](compose.md#files-of-the-project)",
		Name:    "the path, such as `./dist`",
		Unless:  "the nodes of its tasks have those files there or have reported data there, it is a database's directory, or `x-skein.binds` decides",
	},
	{
		Code: project.RiskHidingUpload, For: withFiles, When: BeforeBuilds, Check: onNodes(project.RiskHidingUpload),
		Refuses: "adds `:ro` to a bind, or first has files at a read-only one, while the nodes have other files there that they have not reported",
		Name:    "the path",
		Unless:  "a service still writes there, or `x-skein.binds` decides",
	},
	{
		Code: project.RiskEmptyPath, For: withFiles, When: BeforeBuilds, Check: onNodes(project.RiskEmptyPath),
		Refuses: "puts an empty path of the nodes in the place of uploaded files, or of a read-only path that has files",
		Name:    "the path",
	},
	{
		Code: project.RiskOldCode, For: withFiles, When: BeforeBuilds, Check: onNodes(project.RiskOldCode),
		Refuses: "would keep old code, since a folder [has grown too large](compose.md#a-folder-that-is-too-large) or [cannot be read](compose.md#a-folder-that-cannot-be-read), or `.` [stays on an earlier release](compose.md#deploying-from-another-checkout)",
		Name:    "the path",
	},
	{
		Code: project.RiskUnknownVolume, For: withFiles, Check: (*Change).unknownVolumeRisks,
		Refuses: "first mounts an `external` volume that no node has",
		Name:    "the volume",
		Unless:  "another service mounts it, the name is a template, or a node has not listed its volumes yet",
	},
	{
		Code: project.RiskChangedDevice, For: withFiles, Check: (*Change).changedDeviceRisks,
		Refuses: "changes the `device` of a volume with `o: bind`, or gives it a relative one",
		Name:    "the volume",
		Unless:  "the device is absolute, and the volume gets a new name and has no written data",
	},
	{
		Code: project.RiskSplitVolume, For: withFiles, Check: (*Change).splitVolumeRisks,
		Refuses: "begins to put services that share a local volume or a project folder on different nodes",
		Name:    "the volume or path",
		Unless:  "they have the label `skein.volume.home`",
	},
	{
		Code: project.RiskDistantReader, For: withFiles, Check: (*Change).distantReaderRisks,
		Refuses: "first reads another stack's local volume on a node that does not have it",
		Name:    "the volume",
		Unless:  "the reader has the label `skein.volume.home`",
	},
	{
		Code: project.RiskDeletedBackups, For: withFiles, Check: ofBackups(project.RiskDeletedBackups),
		Refuses: "lowers `keep`, so that backups would be deleted",
		Name:    "a volume of those backups",
		Unless:  "the target does not answer",
	},
	{
		Code: project.RiskShortKeep, For: withFiles, Check: ofBackups(project.RiskShortKeep),
		Refuses: "sets a `keep` that is shorter than the time between two backups",
		Name:    "the stack or volume with the setting",
	},
	{
		Code: project.RiskUnknownTarget, For: withFiles, Check: ofBackups(project.RiskUnknownTarget),
		Refuses: "names a backup target that does not exist",
		Name:    "the target",
	},
	{
		Code: project.RiskUncoveredData, For: withFiles, Check: (*Change).uncoveredDataRisks,
		Refuses: "adds data that the file's `backup` [cannot cover](backups.md#limits), or adds `backup` to a stack with such data",
		Name:    "the volume or path",
		Unless:  "the volume has `backup: off`",
	},
	{
		Code: project.RiskMovedTag, For: withFiles, Check: (*Change).movedTagRisks,
		Refuses: "follows a [moved tag](compose.md#tags-that-move) without a digit, such as `latest`, for a service with written data",
		Name:    "`IMAGE@DIGEST`, with 12 digits of the new digest",
		Unless:  "the service has a `pull_policy`, you pass `--resolve-image`, or the image is the project's or the cluster's own",
	},
	{
		Code: project.RiskOthersEnvFile, For: withFiles, When: BeforePlan, Check: (*Change).envFileRisks,
		Refuses: "first reads [the env file of another stack](#another-stacks-env-file) of its project",
		Name:    "the file",
		Unless:  "one of the conditions there holds",
	},
	{
		Code: project.RiskOthersComposeFile, For: withFiles, When: BeforePlan, Check: (*Change).composeFileRisks,
		Refuses: "names no stack, and first reads [a Compose file that another stack remembers](#another-stacks-env-file)",
		Name:    "the file",
		Unless:  "you name the stack, or it is new",
	},
	{
		Code: project.RiskSharedCredential, For: withFiles, Check: (*Change).sharedCredentialRisks,
		Refuses: "gives a stack a new [credential that another stack of its project has](#another-stacks-credentials), for something outside the stack",
		Name:    "the variable, the key of the `env_file` or the secret",
		Unless:  "the two stacks have shared that name before, or the value is committed",
	},
	{
		Code: project.RiskFailedRelease, For: withFiles, Check: (*Change).failedReleaseRisks,
		Refuses: "promotes from a stack whose [latest deploy has failed or was rolled back](build.md#when-a-promotion-is-refused)",
		Name:    "that deploy, such as `staging.7`",
		Unless:  "your checkout is at the commit of the promoted images, without the edits that have failed",
	},
	{
		Code: project.RiskOtherBuild, For: withFiles, Check: (*Change).otherBuildRisks,
		Refuses: "promotes an image that was [built with other arguments, another target or other platforms](build.md#when-a-promotion-is-refused)",
		Name:    "the argument, `SERVICE.target` or `SERVICE.platforms`",
		Unless:  "the stack runs that image already, and asks for the same as at its promotion",
	},
	{
		Code: project.RiskOthersRelease, For: withFiles, Check: (*Change).otherProjectRisks,
		Refuses: "promotes the images of another Compose project",
		Name:    "the other stack",
		Unless:  "the last promotion was allowed for the same two projects",
	},
	{
		Code: project.RiskIgnoredFile, For: withFiles, Check: ofClient(project.RiskIgnoredFile),
		Refuses: "adds a Compose file that Git ignores, such as `compose.override.yaml`",
		Name:    "the file",
		Unless:  "`-f` names it",
	},
	{
		Code: project.RiskGitFails, For: withFiles, Check: ofClient(project.RiskGitFails),
		Refuses: "needs an answer of Git, and [Git fails](#when-git-fails)",
		Name:    "`git`",
	},
	{
		Code: project.RiskOtherProject, For: withFiles, Check: ofClient(project.RiskOtherProject),
		Refuses: "replaces the stack by [another project's files](#another-projects-files)",
		Name:    "the stack",
	},
	{
		Code: project.RiskBorrowedImage, For: withFiles, Check: (*Change).borrowedImageRisks,
		Refuses: "gives a service the `STACK-SERVICE` image that [another copy of the app builds](compose.md#images-of-a-second-stack)",
		Name:    "the image, without its tag",
		Unless:  "the file's `name` is that stack's",
	},
	{
		Code: project.RiskReplacedBuild, For: withFiles, Check: ofClient(project.RiskReplacedBuild),
		Refuses: "builds nothing, and would replace the stack's own build by another that the cluster has under the file's name",
		Name:    "the image, without its tag",
		Unless:  "the image comes from its registry",
	},
	{
		Code: project.RiskHiddenImage, For: withFiles, Check: ofClient(project.RiskHiddenImage),
		Refuses: "takes a name with a slash from the cluster without building it, while [its registry has another image](build.md#when-the-cluster-and-a-registry-have-the-same-tag)",
		Name:    "`IMAGE@DIGEST`, with 12 digits of the registry's digest",
		Unless:  "the registry does not respond in 5 seconds, or the service has `pull_policy: missing`, as databases do",
	},
	{
		Code: project.RiskRebuiltRelease, For: withFiles, Check: ofClient(project.RiskRebuiltRelease),
		Refuses: "builds a service for the first time, under a name with a slash whose [tag its registry has](build.md#build-or-pull)",
		Name:    "the image",
		Unless:  "the service has a `pull_policy`, the tag is `latest`, or the registry does not respond in 5 seconds",
	},
	{
		Code: project.RiskKeptSwitch, For: withFiles, Check: (*Change).keptSwitchRisks,
		Refuses: "runs a hook with a `1` or `true` that is [kept from an earlier shell](variables.md#values-for-one-deploy)",
		Name:    "the variable",
		Unless:  "the hook has run with the kept value before",
	},
	{
		Code: project.RiskLostCredential, For: withFiles, Check: ofClient(project.RiskLostCredential),
		Refuses: "[would lose or replace a deployed credential](variables.md#credentials), or ignore the shell's value for an image",
		Name:    "the variable",
		Unless:  "you have changed it in the file or shell that it was deployed from",
	},
	{
		Code: project.RiskReplacedSecret, For: withFiles, Check: (*Change).replacedSecretRisks,
		Refuses: "[would replace a deployed secret](variables.md#credentials) with the content of another file",
		Name:    "the secret",
		Unless:  "you have changed the file that it was deployed from",
	},
	{
		Code: project.RiskRetiredSecret, For: withFiles, Check: (*Change).retiredSecretRisks,
		Refuses: "brings back a secret's content that was rotated away before the secret was removed",
		Name:    "the secret",
		Unless:  "you pass `--restore-secret`",
	},
	{
		Code: project.RiskIgnoredKey, For: withFiles, Check: ofClient(project.RiskIgnoredKey),
		Refuses: "has `volumes_from`, `pre_start` or `network_mode: service:…`, which are [ignored](compose.md#differences-from-compose-up), in a new service or in the place of a mount",
		Name:    "`SERVICE.KEY`",
	},
	{
		Code: project.RiskOpenHandover, For: withFiles, WarnsOthers: true, Check: (*Change).openHandoverRisks,
		Refuses: "moves a protected path to a service that `depends_on` or a hook updates later, so that it is open in between",
		Name:    "the host",
		Unless:  "both services have the route for one deploy",
	},
	{
		Code: project.RiskOpenSuccessor, For: withFiles, WarnsOthers: true, Check: (*Change).openSuccessorRisks,
		Refuses: "adds an open route while a protected one goes away",
		Name:    "the new host",
		Unless:  "the route says `password: off` or `allow: off`",
	},
	{
		Code: project.RiskOpenPreview, For: withFiles, OfPreviews: true, Check: (*Change).openPreviewRisks,
		Refuses: "gives a preview a new open route, although production protects that service",
		Name:    "production's host",
		Unless:  "the route says `password: off` or `allow: off`",
	},
	{
		Code: project.RiskOpenHost, For: withFiles, Check: (*Change).openHostRisks,
		Refuses: "adds a host under which a protected path of the same service and port is open",
		Name:    "the new host",
	},
	{
		Code: project.RiskOpenPort, For: withFiles, Check: (*Change).openPortRisks,
		Refuses: "adds a public port that leads past a route's password or allowlist",
		Name:    "the published port, or else the container's",
		Unless:  "the port has a loopback or private address, or that port of the container was public before",
	},
	{
		Code: project.RiskPortBesideRoute, For: onlyDeploy, Check: (*Change).portBesideRouteRisks,
		Refuses: "adds a public port to a service without a route, [in a stack that has one](../concepts/networking.md#ports-beside-a-route)",
		Name:    "the published port, or else the container's. For a range, its first port",
		Unless:  "the file gives it an address, such as `127.0.0.1` or `0.0.0.0`, it was public before, or the command is `stack deploy`",
	},
	{
		Code: project.RiskPublicDatabase, For: onlyDeploy, Check: (*Change).publicDatabaseRisks,
		Refuses: "leaves a [database's port](../concepts/networking.md#database-ports-are-private) public",
		Name:    "the published port, or else the container's",
		Unless:  "the file gives it an address, such as `127.0.0.1` or `0.0.0.0`, the command is `stack deploy`, or [0.16.0 did not list the port](networking.md#private-ports)",
	},
	{
		Code: project.RiskKeptNetwork, For: withFiles, Check: ofClient(project.RiskKeptNetwork),
		Refuses: "makes an existing network `internal` or `encrypted`, which it cannot become",
		Name:    "the network",
		Unless:  "the network gets a new name",
	},
	{
		Code: project.RiskHiddenApp, For: withFiles, Check: (*Change).hiddenAppRisks,
		Refuses: "adds an app, or labels for a proxy to one, that its [proxy would not find](compose.md#proxies-that-use-dockersock)",
		Name:    "the service",
		Unless:  "it has a route or a published port",
	},
	{
		Code: project.RiskWaitForNoJob, For: withFiles, Check: ofClient(project.RiskWaitForNoJob),
		Refuses: "first waits with `service_completed_successfully` for a service that is global, or is deployed already and is always restarted",
		Name:    "`SERVICE.depends_on`",
	},
	{
		Code: project.RiskCutCommand, For: withFiles, Check: ofClient(project.RiskCutCommand),
		Refuses: "writes a `command` or `entrypoint` that is cut off at a shell operator",
		Name:    "`SERVICE.KEY`",
	},
	{
		Code: project.RiskCutValue, For: withFiles, Check: ofClient(project.RiskCutValue),
		Refuses: "uses a value of an env file that is [cut at a `$`](compose.md#a--in-an-env-file)",
		Name:    "the key",
		Unless:  "the cut value is the deployed one",
	},
	{
		Code: project.RiskMisreadHeader, For: withFiles, Check: ofClient(project.RiskMisreadHeader),
		Refuses: "writes a response header that [would be misread](routes.md#response-headers)",
		Name:    "the header",
	},
	{
		Code: project.RiskMistakenName, For: withFiles, Check: ofClient(project.RiskMistakenName),
		Refuses: "creates a second copy of the project that is named like a subcommand or a service, as `skein deploy status` would",
		Name:    "the new stack",
	},
	{
		Code: project.RiskOther, For: withFiles, Check: ofClient(project.RiskOther),
		Refuses: "has a risk that a client of another release has found",
		Name:    "what that client names",
	},
}
