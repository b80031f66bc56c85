package project

import "slices"

// RiskCode names the rule of the gate that has found a Risk. Package review has the rules. "--allow" takes a risk's Name, never its code.
type RiskCode string

// The risks that managers find.
const (
	RiskReplacedStorage   RiskCode = "replaced-storage"
	RiskRemovedData       RiskCode = "removed-data"
	RiskSplitFiles        RiskCode = "split-files"
	RiskDatabaseLogin     RiskCode = "database-login"
	RiskFailedInit        RiskCode = "failed-init"
	RiskLostHosts         RiskCode = "lost-hosts"
	RiskSharedVolume      RiskCode = "shared-volume"
	RiskSharedPath        RiskCode = "shared-path"
	RiskMissingFiles      RiskCode = "missing-files"
	RiskHidingUpload      RiskCode = "hiding-upload"
	RiskEmptyPath         RiskCode = "empty-path"
	RiskOldCode           RiskCode = "old-code"
	RiskUnknownVolume     RiskCode = "unknown-volume"
	RiskChangedDevice     RiskCode = "changed-device"
	RiskSplitVolume       RiskCode = "split-volume"
	RiskDistantReader     RiskCode = "distant-reader"
	RiskDeletedBackups    RiskCode = "deleted-backups"
	RiskShortKeep         RiskCode = "short-keep"
	RiskUnknownTarget     RiskCode = "unknown-target"
	RiskUncoveredData     RiskCode = "uncovered-data"
	RiskMovedTag          RiskCode = "moved-tag"
	RiskOthersEnvFile     RiskCode = "others-env-file"
	RiskOthersComposeFile RiskCode = "others-compose-file"
	RiskSharedCredential  RiskCode = "shared-credential"
	RiskFailedRelease     RiskCode = "failed-release"
	RiskOtherBuild        RiskCode = "other-build"
	RiskOthersRelease     RiskCode = "others-release"
	RiskBorrowedImage     RiskCode = "borrowed-image"
	RiskKeptSwitch        RiskCode = "kept-switch"
	RiskReplacedSecret    RiskCode = "replaced-secret"
	RiskRetiredSecret     RiskCode = "retired-secret"
	RiskOpenSuccessor     RiskCode = "open-successor"
	RiskOpenPreview       RiskCode = "open-preview"
	RiskOpenHandover      RiskCode = "open-handover"
	RiskOpenHost          RiskCode = "open-host"
	RiskOpenPort          RiskCode = "open-port"
	RiskPortBesideRoute   RiskCode = "port-beside-route"
	RiskPublicDatabase    RiskCode = "public-database"
	RiskHiddenApp         RiskCode = "hidden-app"
)

// The risks that only a client can see, in its files, its shell or its checkout.
const (
	RiskIgnoredFile    RiskCode = "ignored-file"
	RiskGitFails       RiskCode = "git-fails"
	RiskOtherProject   RiskCode = "other-project"
	RiskReplacedBuild  RiskCode = "replaced-build"
	RiskHiddenImage    RiskCode = "hidden-image"
	RiskRebuiltRelease RiskCode = "rebuilt-release"
	RiskLostCredential RiskCode = "lost-credential"
	RiskIgnoredKey     RiskCode = "ignored-key"
	RiskKeptNetwork    RiskCode = "kept-network"
	RiskWaitForNoJob   RiskCode = "wait-for-no-job"
	RiskCutCommand     RiskCode = "cut-command"
	RiskCutValue       RiskCode = "cut-value"
	RiskMisreadHeader  RiskCode = "misread-header"
	RiskMistakenName   RiskCode = "mistaken-name"
)

// RiskOtherData marks the notice of a rollback, or of one service's update, that gives a service other data than it uses now. It refuses
// nothing, and no rule has it: a client asks its user before it goes on.
const RiskOtherData RiskCode = "other-data"

// RiskOther stands for a risk of a client of another release, which has no code or an unknown one.
const RiskOther RiskCode = "other"

// ClientRisks lists the codes that a client sends in a Review.
var ClientRisks = []RiskCode{
	RiskIgnoredFile, RiskGitFails, RiskOtherProject, RiskReplacedBuild, RiskHiddenImage, RiskLostCredential, RiskIgnoredKey,
	RiskKeptNetwork, RiskWaitForNoJob, RiskCutCommand, RiskCutValue, RiskMisreadHeader, RiskMistakenName, RiskRebuiltRelease,
}

// OfClient returns the code under which managers judge a risk that a client has sent.
func (c RiskCode) OfClient() RiskCode {
	if slices.Contains(ClientRisks, c) {
		return c
	}
	return RiskOther
}
