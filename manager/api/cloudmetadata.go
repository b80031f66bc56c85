package api

// The label of a service's containers that lets them call their machine's metadata service, and its one value.
const (
	LabelMetadata = "skein.cloud.metadata"
	MetadataAllow = "allow"
)
